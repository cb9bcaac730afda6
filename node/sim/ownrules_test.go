package sim

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// withOwnRule refuses transactions with the text "bad", and panics for the text "panic".
func withOwnRule(cfg *node.Config) {
	cfg.CheckTransaction = func(tx chain.Transaction, _ uint64) error {
		switch tx.Data {
		case "bad":
			return errors.New("a bad text")
		case "panic":
			panic("a bug")
		}
		return nil
	}
}

// softFork starts a plain node 0, two nodes with a rule, and a plain node 3 that cannot reach the first.
func softFork(t *testing.T) *Sim {
	s := topology{nodes: 4, reaches: func(low, high int) bool { return high-low < 3 }}.start(t, 1)
	for _, n := range s.Nodes[1:3] {
		s.Leave(n)
		n.configure = withOwnRule
		s.Restart(n)
	}
	time.Sleep(30 * time.Second)
	return s
}

func blames(n *Node) bool {
	return slices.ContainsFunc(n.Network().EventCounts(), func(e reputation.EventCount) bool {
		return e.Event == reputation.EventPenalized || e.Event == reputation.EventPaused
	})
}

func TestNodesWithARuleKeepTheirChainBesideMoreWork(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := softFork(t)
		plain, ruled := s.Nodes[0], s.Nodes[1:3]
		s.mineWith(plain, []*chain.Transaction{s.sign(unsignedRecord(1, "bad"))})
		bad := plain.Ledger().Tip().Tip.Hash
		time.Sleep(time.Second)
		if !blames(ruled[0]) {
			t.Error("the sender of the block has no penalty")
		}
		for range 20 {
			s.Mine(plain, 0)
		}
		for _, miner := range slices.Repeat(ruled, 2) {
			own := s.Mine(miner, 0)
			time.Sleep(time.Minute)
			for _, n := range s.Nodes[1:] {
				if n.Ledger().Tip().Tip.Hash != own.Hash || must(n.Ledger().Has(bad)) || n.Network().Sync().MustCatchUp() {
					t.Fatalf("%s is at height %d instead of %d, with %+v", n, n.Ledger().Tip().Tip.Height, own.Height, n.Network().Sync())
				}
			}
			must(miner.Network().Unban(plain.id)) // so that it meets the heavier chain again
			s.Leave(miner)
			s.Restart(miner)
		}
	})
}

func TestLooseTransactionsAndPanicsOfARuleBlameNoPeer(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := softFork(t)
		var txs []*chain.Transaction
		for key, text := range []string{"panic", "bad", "good"} {
			txs = append(txs, s.sign(unsignedRecord(uint64(key), text)))
		}
		must(0, errors.Join(s.Nodes[0].Node.SubmitTransactions(t.Context(), txs...)...))
		time.Sleep(time.Minute)
		s.mineWith(s.Nodes[0], txs[:1])
		time.Sleep(time.Minute)
		for _, n := range s.Nodes[1:] {
			if blames(n) || n.Ledger().Tip().Tip.Height > 0 || !slices.Equal(n.Ledger().Pool().IDs(), []chain.Hash{txs[2].ID()}) {
				t.Errorf("%s is at height %d with %d transactions, after %+v", n, n.Ledger().Tip().Tip.Height, n.Ledger().Pool().Len(), n.Network().EventCounts())
			}
		}
	})
}

func TestChainThatMakesARulePanicHidesNoLighterOne(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := softFork(t)
		late := s.Nodes[2]
		s.Leave(late)
		s.mineWith(s.Nodes[0], []*chain.Transaction{s.sign(unsignedRecord(1, "panic"))})
		for range 40 {
			s.Mine(s.Nodes[0], 0)
		}
		for range 20 {
			s.Mine(s.Nodes[1], 0)
		}
		time.Sleep(time.Minute)
		s.Restart(late)
		s.await("the lighter chain", time.Minute, func() bool {
			return late.Ledger().Tip().Tip.Height == 20 && !late.Network().Sync().MustCatchUp()
		})
		if blames(late) {
			t.Errorf("it blames a peer: %+v", late.Network().EventCounts())
		}
	})
}

func TestNodeWhoseRulePanicsIsBehindUntilItHasAsMuchWork(t *testing.T) {
	tier.Need(t, tier.Slow)
	synctest.Test(t, func(t *testing.T) {
		s := newMinedChain(&witness{T: t}, 2)
		plain, n := s.Nodes[0], s.Nodes[1]
		n.configure = func(cfg *node.Config) {
			withOwnRule(cfg)
			cfg.Mine = true // It has no hash power, but says whether it would use some.
			cfg.MineEmpty = true
		}
		s.start(plain)
		s.Mine(plain, 0)
		s.mineWith(plain, []*chain.Transaction{s.sign(unsignedRecord(1, "panic"))})
		for range 3 {
			s.Mine(plain, 0)
		}
		s.start(n)
		s.awaitCause(n, condition.RulePanicked)
		requireFault := func() {
			t.Helper()
			const want = "this program's rule CheckTransaction has panicked at block 2 of a chain with more work"
			code, why := n.Node.Behind(t.Context())
			if notSynced, _ := n.Node.NotSynced(); code != "rule_panicked" || why != want || notSynced != code {
				t.Fatalf("at height %d, the node is behind with %q (%s), and not synced with %q", n.Ledger().Tip().Tip.Height, code, why, notSynced)
			}
		}
		paused := 0
		for range 120 { // Sync tries the block again several times.
			time.Sleep(time.Second)
			requireFault()
			if !n.Node.Miner().State().Mining {
				paused++
			}
		}
		if paused > 12 {
			t.Errorf("the miner is paused in %d of 120 seconds", paused)
		}
		if err := n.Node.SubmitTransaction(t.Context(), s.sign(unsignedRecord(2, "good"))); err != nil {
			t.Errorf("the node refuses a transaction: %v", err)
		}

		s.Leave(plain) // The work stays proved without the peer.
		for range 4 {
			requireFault()
			s.Mine(n, 0)
		}
		if slices.ContainsFunc(n.Node.Checks(), func(c node.Check) bool { return c.Code == "rule_panicked" }) {
			t.Error("the fault outlasts a chain with as much work")
		}
	})
}
