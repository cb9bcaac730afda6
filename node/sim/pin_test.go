package sim

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// pinScene has two nodes on two branches from the genesis, of which the rival's has more work.
type pinScene struct {
	*Sim
	honest, rival *Node
	pin           chain.Hash // the tip of the honest node, which runs with this pin
}

// withBranches runs a test with a rival whose branch is longer, and with one whose branch is shorter but heavier.
func withBranches(t *testing.T, bad []Behaviour, test func(*testing.T, *pinScene)) {
	tier.Need(t, tier.Simulation)
	for name, rivalBlocks := range map[string]int{"longer": 12, "shorter but heavier": 6} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := Config{Nodes: 2, Seed: 1, Chain: ToyChain(10), Knows: func(int) []int { return nil }, Bad: bad}
				cfg.Chain.RetargetWindow = 10
				s := &pinScene{Sim: New(t, cfg)}
				s.honest, s.rival = s.Nodes[0], s.Nodes[1]
				s.Partition([]int{0}, []int{1})
				s.grow(s.rival, rivalBlocks, 5*time.Second) // Quick blocks raise the difficulty.
				s.grow(s.honest, 9, 20*time.Second)
				ours, theirs := s.honest.Ledger().Tip(), s.rival.Ledger().Tip()
				if !theirs.Head().Better(ours.Head()) {
					t.Fatalf("the rival has work %s, and the honest node %s", theirs.Work, ours.Work)
				}
				s.pin = ours.Tip.Hash
				s.restartPinned(s.honest, s.pin, s.rival)
				s.Heal()
				test(t, s)
				s.requireNoBlameAmongNodes()
				s.CheckAll()
			})
		})
	}
}

func (s *pinScene) grow(n *Node, blocks int, pause time.Duration) {
	for range blocks {
		time.Sleep(pause)
		s.Mine(n, 1)
	}
}

// restartPinned starts a node with a pin, or with none if that is zero.
func (s *pinScene) restartPinned(n *Node, pin chain.Hash, knows ...*Node) {
	if n.Node != nil {
		s.Leave(n)
	}
	n.configure = func(cfg *node.Config) {
		cfg.Trust = pin
		cfg.Unpin = pin == chain.Hash{}
	}
	n.entries = addrsOf(knows)
	for _, b := range s.Bad {
		n.entries = append(n.entries, b.Addr())
	}
	s.Restart(n)
}

// isolate lets only a node and the rival reach each other.
func (s *pinScene) isolate(n *Node) { s.Partition([]int{n.Index, s.rival.Index}) }

func (s *pinScene) requireWaiting(n *Node, height uint64) {
	s.t.Helper()
	code, why := n.Node.NotSynced()
	if got := n.Ledger().Tip().Tip.Height; got != height || code != "pin_missing" || !strings.Contains(why, "check the hash") {
		s.t.Fatalf("%s: want it to wait at height %d, got height %d, %s: %s", n, height, got, code, why)
	}
}

// requireOnPinnedBranch checks that a node reaches the honest one, and follows its next block.
func (s *pinScene) requireOnPinnedBranch(n *Node) {
	s.t.Helper()
	s.await("the pinned block", 3*time.Minute, func() bool { return n.Ledger().Tip().Tip.Hash == s.pin })
	s.grow(s.honest, 1, 20*time.Second)
	s.requireSameTip(n, s.honest)
}

func (s *pinScene) requireNoBlameAmongNodes() {
	s.t.Helper()
	for _, n := range s.Running() {
		for _, p := range n.Network().Peers() {
			isNode := slices.ContainsFunc(s.Nodes, func(other *Node) bool { return other.id == p.ID })
			isPenalized := slices.ContainsFunc(p.Events, func(e reputation.PeerEvent) bool { return e.Event == reputation.EventPenalized })
			if isNode && isPenalized {
				s.t.Errorf("%s has penalized an honest peer: %+v", n, p.Events)
			}
		}
		for _, other := range s.Nodes {
			if n.hasBanned(other.id) {
				s.t.Errorf("%s has banned %s", n, other)
			}
		}
	}
}

func TestPinnedNodeStaysReadyBesideAGrowingRival(t *testing.T) {
	withBranches(t, nil, func(t *testing.T, s *pinScene) {
		s.await("a connection", time.Minute, func() bool { return len(s.honest.Network().Nodes()) == 1 })
		s.grow(s.rival, 1, 5*time.Second)
		for range 9 {
			s.Mine(s.rival, 1)
			for range 100 {
				time.Sleep(100 * time.Millisecond)
				if code, why := s.honest.Node.NotSynced(); code != "" {
					t.Fatalf("the pinned node is not synced: %s", why)
				}
			}
		}
		if s.honest.Ledger().Tip().Tip.Hash != s.pin || len(s.honest.Network().Nodes()) != 1 {
			t.Error("the node has left its pinned block or its peer")
		}
	})
}

func TestNewPinnedNodeWaitsForThePinnedBranch(t *testing.T) {
	withBranches(t, nil, func(_ *testing.T, s *pinScene) {
		n := s.addNode()
		s.isolate(n)
		s.restartPinned(n, s.pin, s.rival, s.honest)
		s.grow(s.rival, 2, 20*time.Second)
		s.requireWaiting(n, 0)
		s.Heal()
		s.requireOnPinnedBranch(n)
	})
}

func TestNodeOnTheWrongBranchReachesThePinByItself(t *testing.T) {
	withBranches(t, nil, func(_ *testing.T, s *pinScene) {
		n := s.addNode()
		s.isolate(n)
		s.restartPinned(n, chain.Hash{}, s.rival)
		s.requireSameTip(n, s.rival)
		s.restartPinned(n, s.pin, s.rival, s.honest)
		s.Heal()
		s.requireOnPinnedBranch(n)
	})
}

func TestPinHoldsUntilItIsRemoved(t *testing.T) {
	withBranches(t, nil, func(t *testing.T, s *pinScene) {
		for _, newBlocks := range []int{1, 1, 0} { // The node has stored none of the rival's blocks, then some, and then all.
			s.restartPinned(s.honest, s.pin, s.rival)
			s.grow(s.rival, newBlocks, 10*time.Second)
			time.Sleep(10 * time.Second)
			if tip := s.honest.Ledger().Tip().Tip; tip.Hash != s.pin {
				t.Fatalf("want the pinned block, got block %d %s", tip.Height, tip.Hash)
			}
			s.restartPinned(s.honest, chain.Hash{}, s.rival)
			s.requireSameTip(s.honest, s.rival)
		}
	})
}

func TestPeersThatLieAboutTheirTipDoNotKeepANodeFromItsPin(t *testing.T) {
	withBranches(t, []Behaviour{FalseWork(), EndlessHeaders(), Withheld()}, func(t *testing.T, s *pinScene) {
		n := s.addNode()
		s.restartPinned(n, s.pin, s.rival, s.honest)
		s.requireOnPinnedBranch(n)
		s.await("a synced node", time.Minute, func() bool { code, _ := n.Node.NotSynced(); return code == "" })
	})
}

// strand returns a node on the rival's branch that lacks its pin, and reaches nobody.
func (s *pinScene) strand() *Node {
	n := s.addNode()
	s.isolate(n)
	s.restartPinned(n, chain.Hash{}, s.rival)
	s.requireSameTip(n, s.rival)
	s.Leave(s.rival)
	s.restartPinned(n, s.pin)
	return n
}

func TestNodeThatLacksItsPinStillServesANewNode(t *testing.T) {
	withBranches(t, nil, func(_ *testing.T, s *pinScene) {
		stranded, newcomer := s.strand(), s.addNode()
		s.Partition([]int{stranded.Index, newcomer.Index})
		s.restartPinned(newcomer, chain.Hash{}, stranded)
		s.requireSameTip(newcomer, stranded)
	})
}

func TestNodeThatLacksItsPinDoesNotPullTheOnlyHolderOffIt(t *testing.T) {
	withBranches(t, nil, func(_ *testing.T, s *pinScene) {
		stranded := s.strand()
		s.restartPinned(s.honest, chain.Hash{}, stranded)
		s.Heal()
		s.requireOnPinnedBranch(stranded)
	})
}

func TestNodeWithAMistypedPinStillServesALighterPeer(t *testing.T) {
	withBranches(t, nil, func(_ *testing.T, s *pinScene) {
		stranded := s.strand()
		s.restartPinned(stranded, chain.Hash{1})
		s.restartPinned(s.honest, chain.Hash{}, stranded)
		s.Heal()
		s.requireSameTip(s.honest, stranded)
	})
}
