package ledger_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// cutPower starts the ledger again with what its disk has synced.
func (w *world) cutPower(disk *vfs.MemFS) {
	afterPowerCut := disk.CrashClone(vfs.CrashCloneCfg{})
	_ = w.store.Close() // restart would leave it open
	w.restart(afterPowerCut)
}

func TestTransactionIsPublishedBeforeItsSyncAndAnsweredAfterIt(t *testing.T) {
	for _, isAnswered := range []bool{false, true} {
		disk := vfs.NewCrashableMem()
		w := newWorldOn(t, disk)
		ready, waiting := w.pay("alice", "bob", 0, 1), w.pay("alice", "bob", 2, 1)
		var published []*chain.Transaction
		publish := func(tx *chain.Transaction) {
			published = append(published, tx)
			if !isAnswered {
				disk = disk.CrashClone(vfs.CrashCloneCfg{})
			}
		}
		errs := w.ledger.Transactions().Submit("", publish, []*chain.Transaction{ready, waiting})
		if err := errors.Join(errs...); err != nil || len(published) != 1 || published[0] != ready {
			t.Fatalf("want only the first published, got %v, %v", published, err)
		}
		w.cutPower(disk)
		if got := w.ledger.Pool().Len(); got != map[bool]int{true: 2}[isAnswered] {
			t.Fatalf("answered %t: the power cut has left %d transactions", isAnswered, got)
		}
		w.extend(published...) // A peer has it.
		if err := w.submit(fromAPI, ready); err == nil || len(w.mineTemplate()) > 0 {
			t.Errorf("answered %t: the client's repeat is a new transaction: %v", isAnswered, err)
		}
	}
}

// newResting returns a world of newAdopted whose tip is the final end of a pair.
func newResting(t *testing.T, disk vfs.FS) *world {
	w := newAdoptedOn(t, disk)
	w.blocks["closing"] = w.signed("closing", "order", 1)
	w.connect(w.blocks["closing"])
	validators := w.rules.Params.Validators
	c := w.certificate(1, "closing", validators, validators)
	vote := chain.NewVote(addressOf(w.rules, "ann"), 1, 0, chain.Finalize, c.Candidate())
	vote.Sign(w.rules.Genesis().Hash, validators.Hash(), key("ann"))
	c.Signatures[vote.From] = vote.Signature
	if err := w.ledger.Finality().Finalize(chain.Handover{Certificate: c}); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestOwnPairTakesThePlaceOfTheRow(t *testing.T) {
	for _, isReverted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewCrashableMem()
			w := newResting(t, disk)
			tx, answer := w.pay("alice", "bob", 0, 1), make(chan []error, 1)
			go func() {
				answer <- w.ledger.Transactions().Submit(addressOf(w.rules, "ann"), func(*chain.Transaction) {}, []*chain.Transaction{tx})
			}()
			w.requireRows("before the pair")
			if len(answer) > 0 {
				t.Fatal("the answer has come before any sync")
			}
			w.connect(w.signed("first", "closing", 5, tx), w.signed("second", "first", 1))
			if err := (<-answer)[0]; err != nil {
				t.Fatal(err)
			}
			w.requireRows("after the pair")
			want := ledger.TxIncluded
			if isReverted {
				w.connect(w.signed("a", "closing", 6), w.signed("b", "a", 1), w.signed("c", "b", 1))
				want = ledger.TxPending
			}
			w.cutPower(disk)
			w.requireState(want, tx)
		})
	}
}

func TestOnlyALoneTransactionAtTheOwnerWaitsForAPairThatDoesNotCome(t *testing.T) {
	for producer, wait := range map[string]time.Duration{"ann": 5 * time.Millisecond, "bob": 0} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewCrashableMem()
			w := newResting(t, disk)
			txs, began := w.records("alice", 0, 3, 0), time.Now()
			for i := range txs {
				if err := w.ledger.Transactions().Submit(addressOf(w.rules, producer), func(*chain.Transaction) {}, txs[i:i+1])[0]; err != nil {
					t.Fatal(err)
				}
			}
			if got := time.Since(began); got != wait {
				t.Errorf("at %s: want a wait of %v, got %v", producer, wait, got)
			}
			w.cutPower(disk)
			w.requireRows("after a power cut", txs...)
		})
	}
}
