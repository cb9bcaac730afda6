package sim

import (
	"crypto/ed25519"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// A bad peer embeds the parts of a real node, so it becomes honest if the network begins to call a method that the
// peer does not override. The simulations of attacks would still pass then. These tests show that the peers misbehave.

// newPair connects a bad peer and a node that does not mine.
func newPair(t *testing.T, behaviour Behaviour) (*Sim, *Node, *Bad) {
	s := New(t, Config{Nodes: 1, Seed: 1, Latencies: simnet.OneLAN(), Bad: []Behaviour{behaviour}})
	n, b := s.Nodes[0], s.Bad[0]
	s.await("the connection", 10*time.Second, func() bool { return slices.Contains(n.Network().Nodes(), b.id) })
	return s, n, b
}

// headOf returns what a peer has claimed in its last status, or zero for an unknown peer.
func (n *Node) headOf(id peer.ID) chain.Head {
	for _, p := range n.Network().Peers() {
		if p.ID == id {
			return p.Head
		}
	}
	return chain.Head{}
}

func TestCensorRepeatsARecordWithoutKeepingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, n, b := newPair(t, Censors(0, 0))
		time.Sleep(3 * time.Second) // They open their streams for transactions.
		id := s.Record(0)
		isCopy := func(m p2p.MessageCount) bool {
			return m.Topic == "transactions" && m.Outcome == "duplicate" && m.Count > 0
		}
		s.await("the censor's copy of the record", time.Second, func() bool { return slices.ContainsFunc(n.Network().MessageCounts(), isCopy) })
		time.Sleep(time.Minute) // The censor also pulls the node's pool.
		if b.ledger.Pool().Has(id) {
			t.Error("the censor has accepted the record")
		}
	})
}

func TestEclipsingPeerStaysAtGenesis(t *testing.T) {
	for _, behaviour := range []Behaviour{Eclipse(), SilentStreams()} {
		t.Run(behaviour.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, n, b := newPair(t, behaviour)
				s.Mine(n, 1000)
				time.Sleep(30 * time.Second)
				if stored, claimed := b.ledger.Tip().Tip.Height, n.headOf(b.id); stored > 0 || claimed.Tip.Hash != s.rules.Genesis().Hash {
					t.Errorf("want a peer at the genesis, got one that has %d blocks and claims %+v", stored, claimed)
				}
			})
		})
	}
}

func TestEquivocatorClaimsBothOfItsTips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		behaviour := Equivocators(0)
		behaviour.Run = nil // A later block would settle the tie.
		s, n, b := newPair(t, behaviour)
		one, two := seal(b.header("one")), seal(b.header("two"))
		b.equivocate(t.Context(), b.ledger.Tip(), one, two)
		claimed := map[chain.Hash]bool{}
		s.await("a status with each tip", time.Minute, func() bool {
			b.shown.Tip() // Otherwise an even number of calls between two statuses would show the same tip in both.
			b.net.RefreshStatuses()
			claimed[n.headOf(b.id).Tip.Hash] = true
			return claimed[one.Hash] && claimed[two.Hash]
		})
	})
}

func TestLiarContradictsItselfHoweverAVoteArrives(t *testing.T) {
	for name, add := range map[string]func(p2p.Finality, peer.ID, []byte) error{
		"as usual":         p2p.Finality.AddVote,
		"as a missed vote": p2p.Finality.AddMissedVote,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var votes p2p.Finality
				behaviour := LyingValidators()
				behaviour.Finality = func(b *Bad) p2p.Finality {
					votes = LyingValidators().Finality(b)
					return votes
				}
				cfg := scheduleConfig(time.Second)
				cfg.Nodes = 1
				cfg.HashPower = nil // Without blocks, the liar hears no other vote for one.
				cfg.Bad = []Behaviour{behaviour}
				s := New(t, cfg)
				n, liar := s.Nodes[0], s.Bad[0].address
				time.Sleep(5 * time.Second)
				if evidence := n.evidenceAgainst(liar); evidence != nil {
					t.Fatalf("want no lie before the vote, got %+v", evidence)
				}

				key, absent, err := identity(cfg.Seed, 1)
				validators := s.rules.Params.Validators.Hash()
				vote := chain.NewVote(chain.Address(absent.String()), 1, 0, chain.Notarize, chain.Candidate{Block: chain.Hash{1}, Height: 1, Next: validators})
				vote.Sign(s.rules.Genesis().Hash, validators, must(must(key, err).Raw())[:ed25519.SeedSize])
				if err := add(votes, n.id, vote.Canonical()); err != nil {
					t.Fatal(err)
				}
				s.await("evidence against the liar", 5*time.Second, func() bool { return n.evidenceAgainst(liar) != nil })
			})
		})
	}
}

func TestFaultyValidatorVotesAsItIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newMixedLedger(t, slotRules, 4, 1, false, nil)
		n, v := l.Nodes[0], l.faulty[0]
		setVoting := func(name string) {
			all := votings()
			v.voting.Store(&all[slices.IndexFunc(all, func(one voting) bool { return one.name == name })])
		}
		answerLines := func() (lines int) {
			must(0, n.Network().AskFinality(t.Context(), v.id, finality.Request{Seq: 1}, func([]byte) error {
				lines++
				return nil
			}))
			return lines
		}
		if answerLines() == 0 {
			t.Error("want an answer from an honest validator, got none")
		}
		setVoting("silent")
		if lines := answerLines(); lines > 0 {
			t.Errorf("want no answer from a silent validator, got %d lines", lines)
		}
		setVoting("equivocating")
		l.Record(0)
		l.await("evidence of the equivocation", 10*time.Second, func() bool { return n.evidenceAgainst(v.address) != nil })
	})
}

// watchedPool counts the requests for transactions that it lacks.
type watchedPool struct {
	p2p.Pool
	inVain *atomic.Int64
}

// RawTransactions implements p2p.Pool.
func (p watchedPool) RawTransactions(ids []chain.Hash) [][]byte {
	found := p.Pool.RawTransactions(ids)
	if len(found) < len(ids) {
		p.inVain.Add(1)
	}
	return found
}

func TestFaultyValidatorsClaimsReachTheNodes(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		var inVain atomic.Int64
		l := newMixedLedger(t, slotRules, 4, 1, false, func(cfg *Config) {
			pool := cfg.Bad[0].Pool
			cfg.Bad[0].Pool = func(b *Bad) p2p.Pool { return watchedPool{pool(b), &inVain} }
		})
		n, v := l.Nodes[0], l.faulty[0]

		// The nodes of a resting ledger do not ask for a pool that its owner's pulses call empty.
		stop := l.misbehave(l.lying("mempool-ids")...)
		time.Sleep(30 * time.Second)
		inVain.Store(0)
		time.Sleep(15 * time.Second)
		stop()
		if inVain.Load() == 0 {
			t.Error("want the nodes to keep asking for transactions that do not exist, got no request")
		}

		defer l.misbehave(l.lying("more-work")...)()
		l.await("a claim of more work", 5*time.Second, func() bool { return n.headOf(v.id).Work.Cmp(n.Ledger().Tip().Work.Add(500)) > 0 })
	})
}
