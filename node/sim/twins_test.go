package sim

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// twins is a ledger on which some keys run on two nodes each. Both nodes run the shipped code, and together they
// act as one validator that equivocates and forgets its votes. There are four validators at first, and a fifth
// is voted in and out.
type twins struct {
	*Sim
	doubled int
	mode    rulesMode
	honest  []*Node
	final   map[uint64]chain.Hash // by height, at any honest node
}

const twinKeys = 5

// newTwins gives each node a signer that takes signTime, unless that is 0.
func newTwins(t *testing.T, seed uint64, doubled int, mode rulesMode, signTime time.Duration, paces paces) *twins {
	cfg := quickConfig(twinKeys - 1)
	mode.qualify(&cfg)
	cfg.Seed, cfg.Nodes, cfg.Log = seed, 0, slog.LevelError+1
	s := New(t, cfg)
	for i := range twinKeys + doubled {
		s.Nodes = append(s.Nodes, must(newNode(s, i%twinKeys, s.addMachine(DSL50(i)))))
	}
	for i, n := range s.Nodes {
		n.configure = func(c *node.Config) {
			makeQuiet(c)
			c.Pace = paces.of(i)
		}
		if signTime > 0 {
			n.useDevice(signTime)
		}
		n.entries = addrsOf(slices.DeleteFunc(slices.Clone(s.Nodes), func(o *Node) bool { return o.id == n.id }))
	}
	w := &twins{Sim: s, doubled: doubled, mode: mode, honest: s.Nodes[doubled:twinKeys], final: map[uint64]chain.Hash{}}
	if mode == pairRules {
		s.start(s.Nodes[:twinKeys]...)
		time.Sleep(12 * time.Second)
		s.adopt(s.Nodes[0])
		paces.spendBurst(s, s.Nodes[:twinKeys-1])
	}
	w.split()
	s.start(slices.DeleteFunc(slices.Clone(s.Nodes), func(n *Node) bool { return n.Node != nil })...)
	return w
}

// split partitions the network at random, with the two nodes of a key on different sides.
func (w *twins) split() {
	var side []int
	for i := range twinKeys {
		if i < w.doubled || w.rng.IntN(2) == 0 {
			side = append(side, i)
		}
	}
	w.Partition(side)
	for _, n := range w.Nodes {
		n.Machine.ResetConnections()
	}
}

// toggleFifth lets a node vote the fifth validator in if it is out, and out if it is in.
func (w *twins) toggleFifth(n *Node) {
	fifth := w.Nodes[twinKeys-1].address()
	order := chain.Transaction{
		To: chain.SystemAddress, Data: chain.ProposeOrder(fifth, 1-n.Ledger().Final().Validators[fifth]),
		Nonce: must(n.Ledger().Account(n.address())).NextNonce,
	}
	_ = n.Node.SubmitTransaction(w.t.Context(), w.rules.Sign(order, n.seed())) // the node may have no vote, or have cast it
}

// hasForked reports whether two blocks of one height have been final at honest nodes.
func (w *twins) hasForked() bool {
	for _, n := range w.honest {
		for height := range n.Ledger().Final().Height + 1 {
			hash := must(n.Node.Store().HashAt(height))
			if other, known := w.final[height]; known && other != hash {
				return true
			}
			w.final[height] = hash
		}
	}
	return false
}

// play records on all nodes during twelve partitions, or until the final chain forks.
func (w *twins) play() (forked bool) {
	for step := range 12 {
		for i, n := range w.Nodes {
			w.Record(i)
			if step%3 == 0 {
				w.toggleFifth(n)
			}
			if w.mode == adopting && step >= 4 && !hasPairs(n) {
				_ = n.Node.SubmitTransaction(w.t.Context(), w.adoptionOrder(n)) // The node may be no validator.
			}
			time.Sleep(time.Duration(w.rng.IntN(2000)) * time.Millisecond)
		}
		if w.hasForked() {
			return true
		}
		w.split()
	}
	return false
}

func TestTwinsOfOneKeyCannotFork(t *testing.T) {
	testTwinsOfOneKey(t, tier.Size[uint64](2, 20, 100), slotRules, 0, noPace)
}

func TestTwinsCannotForkUnderRulesTwo(t *testing.T) {
	for _, mode := range []rulesMode{adopting, pairRules}[:tier.Size(1, 2, 2)] {
		t.Run(string(mode), func(t *testing.T) { testTwinsOfOneKey(t, tier.Size[uint64](1, 10, 100), mode, 0, noPace) })
	}
}

func TestTwinsWithSlowSignersCannotFork(t *testing.T) {
	for _, mode := range []rulesMode{pairRules, slotRules}[:tier.Size(1, 2, 2)] {
		t.Run(string(mode), func(t *testing.T) { testTwinsOfOneKey(t, tier.Size[uint64](1, 3, 50), mode, hsmDelay, noPace) })
	}
}

func testTwinsOfOneKey(t *testing.T, seeds uint64, mode rulesMode, signTime time.Duration, paces paces) {
	tier.Need(t, tier.Simulation)
	handovers := 0
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTwins(t, seed, 1, mode, signTime, paces)
				if w.play() {
					t.Fatal("two blocks of one height are final")
				}
				w.Leave(w.Nodes[0])
				w.Leave(w.Nodes[twinKeys])
				w.Heal()
				first := w.honest[0]
				w.awaitReceipt(first, w.Record(first.Index), 3*time.Minute)
				if w.hasForked() {
					t.Fatal("two blocks of one height are final after the partitions")
				}
				if hasPairs(first) != (mode != slotRules) {
					t.Errorf("the ledger ends under rules %d", first.Ledger().RulesVersion())
				}
				handovers += len(must(first.Node.Store().Finality().Handovers(0, 100)))
			})
		})
	}
	if handovers == 0 {
		t.Error("the validators never changed")
	}
}

func TestTwinsOfTwoKeysFork(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for seed := range uint64(20) {
		forked := false
		synctest.Test(t, func(t *testing.T) { forked = newTwins(t, seed, 2, slotRules, 0, noPace).play() })
		if forked {
			return
		}
	}
	t.Error("half of the validators have twins, but the test sees no fork")
}
