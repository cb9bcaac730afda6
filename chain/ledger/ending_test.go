package ledger_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// endingWorld has drawn the chain g─a─b─c─d. In a, alice votes to end the ledger, and b is its last block. In c, she
// pays bob, which must leave no trace.
type endingWorld struct {
	*world
	late *chain.Transaction // the payment
}

func newEndingWorld(t *testing.T, disk vfs.FS) endingWorld {
	w := newValidated(t, disk)
	late := w.pay("alice", "bob", 1, 7)
	vote := w.order("alice", 0, chain.ProposeOrder(ending.Address, 1))
	w.draw("g─a─b─c─d", map[string][]*chain.Transaction{"a": {vote}, "c": {late}})
	return endingWorld{w, late}
}

func (w endingWorld) must(errs ...error) {
	w.t.Helper()
	if err := errors.Join(errs...); err != nil {
		w.t.Fatal(err)
	}
}

func (w endingWorld) decideLast() error {
	return w.finalize(1, "b", w.rules.Params.Validators, chain.Validators{addressOf(w.rules, "alice"): 1, ending.Address: 1})
}

// endAsEarlierRelease makes the last decision, but keeps the blocks above it. Meanwhile, it hides the end behind a
// recovery that is not stored.
func (w endingWorld) endAsEarlierRelease(blocks ...string) {
	w.t.Helper()
	w.rules.Recoveries = map[chain.Hash]chain.Recovery{{1}: {Seq: 99}}
	w.must(w.gossip(blocks...), w.decideLast())
	w.rules.Recoveries = nil
}

// recovery lets carol go on after block c.
func (w endingWorld) recovery() chain.Recovery {
	return chain.Recovery{Block: w.blocks["c"].Hash, Height: 3, Seq: 2, Validators: chain.Validators{addressOf(w.rules, "carol"): 1}}
}

func (w endingWorld) requireEnded() {
	w.t.Helper()
	w.requireBest("g a b")
	b := w.blocks["b"]
	if last := ending.LastBlock(w.ledger); last == nil || *last != (ending.Block{Height: 2, Hash: b.Hash, Timestamp: b.Timestamp}) {
		w.t.Fatalf("want b as the last block, got %+v", last)
	}
	bob, err := w.ledger.Account(addressOf(w.rules, "bob"))
	status, statusErr := w.ledger.Transactions().Status(w.late.ID())
	w.must(err, statusErr)
	if bob.Balance != 0 || status.State == ledger.TxPending || status.State == ledger.TxIncluded {
		w.t.Errorf("the payment above the end is %s, and bob has %d", status.State, bob.Balance)
	}
	w.requirePoolOnDisk(0)
}

func TestLastDecisionDropsEverythingAboveIt(t *testing.T) {
	w := newEndingWorld(t, vfs.NewMem())
	w.must(w.gossip("a", "b", "c"))
	w.mustSubmit(w.pay("alice", "bob", 2, 1), w.pay("alice", "bob", 9, 1))
	w.must(w.decideLast())
	w.requireEnded()

	_, synced := w.fetch("c", "d")
	_, _, made := w.ledger.Template(addressOf(w.rules, "miner"), "")
	for way, err := range map[string]error{"gossip": w.gossip("d"), "sync": synced, "a template": made} {
		if !errors.Is(err, ending.ErrEnded) || !errors.Is(err, chain.ErrPolicy) {
			t.Errorf("%s: want a refusal for which nobody is to blame, got %v", way, err)
		}
	}
	w.ledger.PauseWrites("the disk is full") // That must not make the refusal look temporary.
	err := w.submit(chain.Source{Origin: chain.FromAPI}, w.late)
	if rule, ok := errors.AsType[*chain.RuleError](err); !ok || rule.Rule != chain.RuleWriter || !errors.Is(err, ending.ErrEnded) {
		t.Errorf("want a refusal by the rule writer, got %v", err)
	}
	w.requireEnded()
}

func TestBlocksStayEmptyOnlyWhileTheBallotHasPassed(t *testing.T) {
	w := newEndingWorld(t, vfs.NewMem())
	w.draw("g─x─y", nil)
	w.must(w.gossip("a"))
	w.mustSubmit(w.late)
	count := func() int {
		b, _, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
		w.must(err)
		return len(b.Transactions)
	}
	if got := count(); got != 0 {
		t.Errorf("want an empty block after the ballot, got %d transactions", got)
	}
	_, err := w.fetch("x", "y")
	w.must(err)
	if got := count(); got != 2 {
		t.Errorf("want the vote and the payment after a reorg, got %d transactions", got)
	}
}

func TestUpgradeDropsTheBlocksAboveTheEnd(t *testing.T) {
	w := newEndingWorld(t, vfs.NewMem())
	names := []string{"a", "b", "c", "d"}
	for i := range 1100 { // more than one batch reverts
		w.grow(fmt.Sprint(i), names[len(names)-1])
		names = append(names, fmt.Sprint(i))
	}
	w.now = w.now.AddDate(1, 0, 0)
	w.endAsEarlierRelease(names...)
	w.reopen(mempool.Config{})
	w.requireEnded()
}

func TestEndSurvivesACrashAfterEachCommit(t *testing.T) {
	for _, isUpgrade := range []bool{false, true} {
		disk := vfs.NewCrashableMem()
		w := newEndingWorld(t, disk)
		var crashes []vfs.FS
		crash := func() { crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{})) }
		if isUpgrade {
			w.endAsEarlierRelease("a", "b", "c", "d")
			w.stored = crash
			w.reopen(mempool.Config{})
		} else {
			w.must(w.gossip("a", "b", "c", "d"))
			w.stored = crash
			w.must(w.decideLast())
		}
		w.stored = nil
		if len(crashes) == 0 {
			t.Fatal("nothing was committed")
		}
		for _, disk := range crashes {
			w.must(w.store.Close())
			w.restart(disk)
			w.requireEnded()
		}
	}
}

func TestImportStopsAtTheEnd(t *testing.T) {
	old := newEndingWorld(t, vfs.NewMem())
	old.endAsEarlierRelease("a", "b", "c", "d")
	w := newEndingWorld(t, vfs.NewMem())
	for _, added := range []uint64{2, 0} {
		result, err := w.importAll(old.export())
		if err != nil || result.Added != added || result.MissingFinal.Height > 0 {
			t.Fatalf("want %d blocks, got %+v, %v", added, result, err)
		}
		w.requireEnded()
	}
}

func TestRecoveryContinuesAnEndedLedger(t *testing.T) {
	for _, stored := range [][]string{{"a", "b"}, {"a", "b", "c", "d"}} {
		w := newEndingWorld(t, vfs.NewMem())
		w.must(w.gossip(stored...), w.decideLast())
		w.requireEnded()
		w.must(w.ledger.Finality().Recover(w.recovery()))
		if ending.Holds(w.ledger) {
			t.Fatalf("with the blocks %s, the ledger still counts as ended", stored)
		}
		_, err := w.fetch("c", "d")
		w.must(err, w.ledger.Finality().Finalize(chain.Handover{Recovery: new(w.recovery())}))
		w.reopen(mempool.Config{})
		w.requireBest("g a b c d")
		w.mustSubmit(w.pay("alice", "bob", 2, 1))
	}
}

func TestImportPassesTheEndOnlyWithATrustedRecovery(t *testing.T) {
	original := newEndingWorld(t, vfs.NewMem())
	carol := original.recovery().Validators
	original.must(original.gossip("a", "b", "c", "d"), original.decideLast(), original.ledger.Finality().Recover(original.recovery()),
		original.finalize(3, "d", carol, carol))
	trusted := original.export()
	untrusted := trusted
	untrusted.recoveries = nil

	w := newEndingWorld(t, vfs.NewMem())
	if _, err := w.importAll(untrusted); !errors.Is(err, ledger.ErrUntrustedRecovery) {
		t.Fatalf("want a stop at the recovery, got %v", err)
	}
	w.requireEnded()
	for _, w := range []endingWorld{w, newEndingWorld(t, vfs.NewMem())} {
		w.requireImport(trusted, original.world)
		if ending.Holds(w.ledger) {
			t.Error("the ledger counts as ended after the recovery")
		}
	}
}

func TestRecoveryDecidesWhetherTheBallotEndsTheLedger(t *testing.T) {
	for _, validators := range [][]chain.Address{{}, {ending.Address}} {
		w := newEndingWorld(t, vfs.NewMem())
		w.must(w.gossip("a", "b", "c"))
		r := chain.Recovery{Block: w.blocks["b"].Hash, Height: 2, Seq: 1, Validators: chain.Validators{}}
		for _, a := range append(validators, addressOf(w.rules, "carol")) {
			r.Validators[a] = 1
		}
		w.must(w.ledger.Finality().Recover(r))
		if slices.Contains(validators, ending.Address) {
			w.requireEnded()
		} else if ending.Holds(w.ledger) {
			t.Error("the ledger has ended, although the recovery leaves the keyless validator out")
		}
	}
}
