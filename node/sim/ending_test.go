package sim

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// This file tests that the validators agree on the end of a ledger. ending_archive_test.go has what comes afterwards.

func hasEnded(n *Node) bool { return ending.Holds(n.Ledger()) }

// hasPassed reports whether the vote to end has passed at a node's tip.
func hasPassed(n *Node) bool {
	_, validators, err := n.Ledger().Finality().Validators()
	return err == nil && ending.HasEnded(validators)
}

// ballotOrder signs a ballot with the nonce that a node expects from the voter.
func (s *Sim) ballotOrder(voter, at *Node, b chain.Ballot) *chain.Transaction {
	order := chain.Transaction{To: chain.SystemAddress, Data: chain.ProposeOrder(b.Validator, b.Power)}
	order.Nonce = must(at.Ledger().Account(voter.address())).NextNonce
	return s.rules.Sign(order, voter.seed())
}

// cast submits the ballot of a voter to a node.
func (s *Sim) cast(voter, at *Node, b chain.Ballot) (chain.Hash, error) {
	order := s.ballotOrder(voter, at, b)
	return order.ID(), at.Node.SubmitTransaction(s.t.Context(), order)
}

// castFinally lets each voter cast a ballot at its own node, and waits until that is final there.
func (s *Sim) castFinally(b chain.Ballot, voters ...*Node) {
	s.t.Helper()
	for _, n := range voters {
		s.awaitReceipt(n, must(s.cast(n, n, b)), time.Minute)
	}
}

func endBallot(n *Node) chain.Ballot { return must(ending.Ballot(n.Ledger().Final().Validators)) }

// voteToEnd is what an operator does who does not look first. The vote may be there already, or come too late.
func (s *Sim) voteToEnd(voters ...*Node) {
	for _, n := range voters {
		if must(n.Ledger().Account(n.address())).Pending == 0 {
			_, _ = s.cast(n, n, endBallot(n))
		}
	}
}

// recordUnlessEnded submits a record to a node, which may refuse it only because the ledger has ended.
func (s *Sim) recordUnlessEnded(n *Node) {
	s.t.Helper()
	err := n.Node.SubmitTransaction(s.t.Context(), s.sign(unsignedRecord(s.rng.Uint64(), "load")))
	if err != nil && !errors.Is(err, ending.ErrEnded) {
		s.t.Fatalf("%s: %v", n, err)
	}
}

// loadUntil records at the running nodes until a condition holds.
func (s *Sim) loadUntil(what string, ok func() bool) {
	s.t.Helper()
	s.await(what, 3*time.Minute, func() bool {
		running := s.Running()
		s.recordUnlessEnded(running[s.rng.IntN(len(running))])
		return ok()
	})
}

// requireEnd requires that nodes end with the same empty block, that nothing waits there, and that every transaction
// of the ledger has a receipt with a certificate at each of them.
func (s *Sim) requireEnd(nodes ...*Node) ending.Block {
	s.t.Helper()
	s.await("the end", 3*time.Minute, each(nodes, hasEnded))
	synctest.Wait()
	last := *ending.LastBlock(nodes[0].Ledger())
	for _, n := range nodes {
		tip := n.Ledger().Tip().Tip
		if *ending.LastBlock(n.Ledger()) != last || tip.Hash != last.Hash || n.Ledger().Pool().Len() > 0 {
			s.t.Fatalf("%s: want block %d as the last one and the tip, and an empty pool; got %+v, the tip %d and %d transactions",
				n, last.Height, ending.LastBlock(n.Ledger()), tip.Height, n.Ledger().Pool().Len())
		}
		if tip.TxCount > 0 {
			s.t.Fatalf("%s: the last block has %d transactions, which can get no receipts", n, tip.TxCount)
		}
	}
	s.requireAllReceipts(nodes)
	return last
}

// requireAllReceipts asks the nodes in turn.
func (s *Sim) requireAllReceipts(nodes []*Node) {
	s.t.Helper()
	var recoveries []chain.Hash
	for _, r := range nodes[0].Node.Rules().Recoveries {
		recoveries = append(recoveries, r.Hash())
	}
	for i, h := range nodes[0].headers() {
		if h.TxCount == 0 {
			continue
		}
		n := nodes[i%len(nodes)]
		id := must(n.Node.Store().Block(h.Hash)).Transactions[0].ID() // The others have the same certificate.
		r, err := n.Ledger().Receipt(id)
		if err == nil {
			err = s.rules.VerifyFinality(r, recoveries...)
		}
		if err != nil {
			s.t.Fatalf("%s has no certified receipt for block %d: %v", n, h.Height, err)
		}
	}
}

// requireGoingOn requires that a new record becomes final at the running nodes, and that none counts the ledger as ended.
func (s *Sim) requireGoingOn() {
	s.t.Helper()
	s.requireGoingOnAt(s.Running())
}

// requireGoingOnAt is requireGoingOn for some of the running nodes.
func (s *Sim) requireGoingOnAt(running []*Node) {
	s.t.Helper()
	id := s.Record(running[0].Index)
	for _, n := range running {
		s.await(fmt.Sprint("a final record at ", n), 2*time.Minute, func() bool {
			at, err := n.Node.Store().Transaction(id)
			return err == nil && n.Ledger().Final().Height > at.Height
		})
		if hasEnded(n) {
			s.t.Fatalf("%s counts the ledger as ended", n)
		}
	}
}

// forEachEnding runs a test under both versions of the rules, with more seeds in the longer tiers.
func forEachEnding(t *testing.T, seeds uint64, test func(t *testing.T, mode rulesMode, seed uint64)) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{slotRules, pairRules} {
		for seed := range seeds {
			t.Run(fmt.Sprint(mode, "/", seed+1), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, mode, seed+1) })
			})
		}
	}
}

func newEndingLedger(t *testing.T, mode rulesMode, seed uint64, configure func(int, *node.Config)) *Sim {
	cfg := quickConfig(4)
	cfg.Seed = seed
	return newResting(t, mode, cfg, configure)
}

func TestLedgerEndsDespiteCrashesAndPartitions(t *testing.T) {
	forEachEnding(t, tier.Size[uint64](1, 15, 100), func(t *testing.T, mode rulesMode, seed uint64) {
		s := newEndingLedger(t, mode, seed, nil)
		for step := 0; step < 12 && !each(s.Nodes, hasEnded)(); step++ {
			n := s.Nodes[s.rng.IntN(4)]
			s.voteToEnd(s.Nodes[step%4])
			for range s.rng.IntN(8) {
				s.recordUnlessEnded(s.Nodes[s.rng.IntN(4)])
				time.Sleep(time.Duration(s.rng.IntN(100)) * milli)
			}
			switch s.rng.IntN(4) {
			case 0:
				s.Crash(n)
				s.Restart(n)
			case 1:
				s.Partition(s.rng.Perm(4)[:1+s.rng.IntN(2)])
			case 2:
				time.Sleep(11 * time.Second) // The blocks behind a partition become late.
				s.Heal()
			}
		}
		s.Heal()
		s.requireEnd(s.Nodes...)
		s.requireInnocent(nil)
	})
}

// A validator that the quorum needs loses its power just before its first sync after the deciding vote, then before its
// second one, and so on.
func TestLedgerEndsDespiteACrashAtEachWrite(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{pairRules, slotRules}[:tier.Size(1, 2, 2)] {
		crashes := 0
		for write, hasCrashed := int64(1), true; hasCrashed; write++ {
			synctest.Test(t, func(t *testing.T) { hasCrashed = crashWhileEnding(t, mode, write) })
			crashes++
		}
		t.Logf("%s: %d runs", mode, crashes)
		if crashes < 5 {
			t.Errorf("%s: want a sync for the vote, the blocks, the votes on them and the decision, got %d", mode, crashes-1)
		}
	}
}

func crashWhileEnding(t *testing.T, mode rulesMode, write int64) (hasCrashed bool) {
	var left atomic.Int64 // syncs until the crash
	var crash func()
	s := newResting(t, mode, quickConfig(2), func(i int, c *node.Config) {
		if i > 0 {
			return
		}
		c.FS = errorfs.Wrap(c.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			isSync := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
			if isSync && left.Add(-1) == 0 {
				crash()
			}
			return nil
		}))
	})
	victim := s.Nodes[0]
	disks := make(chan *vfs.MemFS, 1)
	crash = func() {
		victim.Machine.PowerOff()
		disks <- victim.disk.CrashClone(vfs.CrashCloneCfg{})
	}
	s.castFinally(endBallot(victim), victim)
	synctest.Wait()
	left.Store(write)
	s.Record(1)
	s.voteToEnd(s.Nodes[1])
	s.await("the end or the crash", time.Minute, func() bool { return hasEnded(victim) || len(disks) > 0 })
	time.Sleep(time.Second) // for the marker
	left.Store(-1)
	if hasCrashed = len(disks) > 0; hasCrashed {
		s.Crash(victim)
		victim.disk = <-disks
		victim.follower = newFollower() // It has seen what the node did without power.
		s.Restart(victim)
	}
	last := s.requireEnd(s.Nodes...)
	time.Sleep(time.Second)
	victim.requireMarker(&last)
	s.CheckAll()
	return hasCrashed
}

func TestTwinsCannotSplitTheEnd(t *testing.T) {
	forEachEnding(t, tier.Size[uint64](1, 10, 100), func(t *testing.T, mode rulesMode, seed uint64) {
		w := newTwins(t, seed, 1, mode, 0, noPace)
		twin := w.Nodes[twinKeys]
		for range 8 {
			for _, n := range w.Nodes {
				w.recordUnlessEnded(n)
				if n == twin { // One twin votes for the end, and the other takes the vote back.
					_, _ = w.cast(n, n, ballot.ValidatorPlaceholder(n.address()))
				} else if w.rng.IntN(3) == 0 {
					w.voteToEnd(n)
				}
				time.Sleep(time.Duration(w.rng.IntN(1000)) * milli)
			}
			if w.hasForked() {
				t.Fatal("two blocks of one height are final")
			}
			w.split()
		}
		w.Leave(w.Nodes[0])
		w.Leave(twin)
		w.Heal()
		w.await("the end", 3*time.Minute, func() bool {
			w.voteToEnd(w.honest...)
			return each(w.honest, hasEnded)()
		})
		w.requireEnd(w.honest...)
	})
}

// fillTurn makes a block with transactions if the first member may now, also after the validators have changed.
func (c cartel) fillTurn(txs func() []*chain.Transaction) {
	me, l := c.members[0], c.ledger()
	state := l.Tip()
	at, validators, err := l.Finality().Validators()
	if err != nil || at != state.Tip.Cursor() {
		return
	}
	slot, _ := c.cfg.Chain.NextSlot(validators, me.address(), max(state.Tip.Timestamp, nowMS()-100))
	for _, timestamp := range []uint64{max(nowMS(), state.Tip.Timestamp+1), slot} {
		h := state.NextHeader(me.address(), "", timestamp)
		if timestamp > nowMS()+c.cfg.Chain.MaxAheadMS() || c.rules.VerifySchedule(l.RulesVersion(), validators, &h) != nil {
			continue
		}
		txs := txs()
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Sign(me.seed())
		c.gossip(me, []*chain.Block{chain.NewBlock(h, txs)})
		return
	}
}

func TestFaultyProducerCannotFillTheLastBlock(t *testing.T) {
	var filled atomic.Int64 // of its blocks after the ballot had passed
	forEachEnding(t, tier.Size[uint64](2, 20, 100), func(t *testing.T, mode rulesMode, seed uint64) {
		s := newEndingLedger(t, mode, seed, func(i int, c *node.Config) { c.Mine = i < 3 })
		faulty := s.Nodes[3]
		stop := s.abuse(s.Nodes[3:], func(c cartel) {
			before, isPassed := faulty.Ledger().Tip().Tip.Hash, hasPassed(faulty)
			c.fillTurn(func() []*chain.Transaction { return c.own(1) })
			if tip := faulty.Ledger().Tip().Tip; isPassed && tip.Hash != before && tip.Miner == faulty.address() {
				filled.Add(1)
			}
		})
		defer stop()
		s.castFinally(endBallot(faulty), s.Nodes[:2]...)
		// The honest producers are away after the deciding vote, so the first blocks that follow are the faulty one's.
		for _, n := range s.Nodes[:3] {
			s.restartWith(n, func(c *node.Config) { c.Mine = false })
		}
		s.awaitNewFinal(time.Minute, s.Nodes...)
		s.includeAt(faulty, s.ballotOrder(s.Nodes[2], faulty, endBallot(faulty)))
		time.Sleep(5 * time.Second)
		for _, n := range s.Nodes[:3] {
			s.restartWith(n, func(c *node.Config) { c.Mine = true })
		}
		s.requireEnd(s.Nodes...)
	})
	if filled.Load() == 0 {
		t.Error("the faulty producer has never made a block after the ballot")
	}
}

// includeAt lets a producer put a transaction into a block of its own, whatever the policy says.
func (s *Sim) includeAt(producer *Node, tx *chain.Transaction) {
	s.t.Helper()
	c := cartel{s, []*Node{producer}, s.t.Context()}
	s.await("a turn", time.Minute, func() bool {
		c.fillTurn(func() []*chain.Transaction { return []*chain.Transaction{tx} })
		_, err := producer.Node.Store().Transaction(tx.ID())
		return err == nil
	})
}

func TestDecidingVoteCountsOnlyOnTheFinalChain(t *testing.T) {
	forEachEnding(t, tier.Size[uint64](1, 5, 20), func(t *testing.T, mode rulesMode, seed uint64) {
		s := newEndingLedger(t, mode, seed, nil)
		first, third := s.Nodes[0], s.Nodes[2]
		end := endBallot(first)
		s.castFinally(end, s.Nodes[:2]...)
		s.requireGoingOn() // Two of four are too few.

		s.Partition([]int{third.Index})
		vote := must(s.cast(third, third, end))
		s.await("the ballot on a branch", time.Minute, func() bool { return hasPassed(third) })
		held := s.Record(third.Index)
		s.castFinally(ballot.ValidatorPlaceholder(first.address()), first)
		s.Heal()
		s.awaitReceipt(first, vote, 2*time.Minute)
		s.awaitReceipt(first, held, 2*time.Minute)
		s.requireGoingOn()

		s.voteToEnd(s.Nodes[3])
		s.loadUntil("the end", each(s.Nodes, hasEnded))
		s.requireEnd(s.Nodes...)
		s.requireInnocent([]chain.Hash{vote, held})
	})
}

func TestChangeOfValidatorsDiscardsVotesToEnd(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newResting(t, pairRules, faultyLedger{powers: []uint64{5, 3, 1, 1}}.config(1), nil)
		s.cfg.Validators = 4 // so that awaitReceipt waits for a certificate
		heavy, light := s.Nodes[:2], s.Nodes[2:]
		s.castFinally(endBallot(light[0]), light...)

		s.castFinally(chain.Ballot{Validator: ending.Address, Power: 1}, heavy...) // far too little to end it
		s.requireGoingOn()
		if f := s.Nodes[0].finality(); !slices.ContainsFunc(f.Validators, func(v node.Validator) bool { return v.Address == ending.Address && v.Missing != "" }) {
			t.Errorf("want the keyless validator named as one that cannot vote, got %+v", f.Validators)
		}
		s.castFinally(endBallot(heavy[0]), heavy[0], light[0]) // 6 of 11, and the first votes are gone
		s.requireGoingOn()
		s.voteToEnd(heavy[1])
		s.requireEnd(s.Nodes...)
		s.CheckAll()
	})
}

func TestMinedChainWithValidatorsEnds(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 4, Validators: 3, Seed: 1, HashPower: EqualPower(1), Chain: chainEvery(2 * time.Second)})
		s.awaitNewFinal(time.Minute, s.Nodes...)
		s.voteToEnd(s.Nodes[:3]...)
		s.await("the end", 10*time.Minute, each(s.Nodes, hasEnded))
		s.requireEnd(s.Nodes...)
		s.requireInnocent(nil)
	})
}

func TestStallAfterTheBallotIsAnOrdinaryOne(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, remedy := range []string{"the quorum returns", "a recovery"} {
		synctest.Test(t, func(t *testing.T) {
			s := newEndingLedger(t, pairRules, 1, nil)
			left := s.Nodes[:2]
			s.castFinally(endBallot(left[0]), left...)
			s.Leave(s.Nodes[2])
			s.Leave(s.Nodes[3])
			must(s.cast(s.Nodes[2], left[0], endBallot(left[0])))
			time.Sleep(5 * time.Second)
			if !hasPassed(left[0]) || hasEnded(left[0]) {
				t.Fatal("want a ballot that has passed, but is not final")
			}
			if remedy == "the quorum returns" {
				s.Restart(s.Nodes[2])
				s.requireEnd(s.Running()...)
				return
			}
			s.recoverAt(left[0], left...)
			s.requireGoingOn()
		})
	}
}

// recoverAt lets some validators go on after the tip of a node. It restarts the running nodes with the recovery.
func (s *Sim) recoverAt(maker *Node, validators ...*Node) chain.Recovery {
	tip := maker.Ledger().Tip().Tip
	r := chain.Recovery{Block: tip.Hash, Height: tip.Height, Seq: maker.Ledger().Final().Seq + 1, Validators: chain.Validators{}}
	for _, n := range validators {
		r.Validators[n.address()] = 1
	}
	running := s.Running()
	for _, n := range running {
		s.Leave(n)
		n.edit(func(d *node.Directory) error { return d.Recover(r) })
		n.requireMarker(nil)
	}
	s.Restart(running...)
	return r
}
