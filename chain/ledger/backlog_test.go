package ledger_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
)

// TestReorgLargerThanThePoolLosesNothing reverts three times what the pool holds, while later
// transactions of the same senders wait.
func TestReorgLargerThanThePoolLosesNothing(t *testing.T) {
	for name, then := range map[string]func(*world, *vfs.MemFS){
		"nothing": func(*world, *vfs.MemFS) {},
		"power cut": func(w *world, disk *vfs.MemFS) {
			w.restart(disk.CrashClone(vfs.CrashCloneCfg{}))
			w.reopen(smallPool)
		},
		"another reorg": func(w *world, _ *vfs.MemFS) {
			w.mineTemplate()
			w.revertAll(w.pay("alice", "rich", 0, 500))
		},
		"higher fees fill the pool": func(w *world, _ *vfs.MemFS) { w.mustSubmit(w.records("rich", 0, 20, 10)...) },
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewCrashableMem()
			w := newWorldOn(t, disk)
			w.reopen(smallPool)
			gift, paid, free := w.pay("alice", "rich", 0, 500), w.records("alice", 1, 50, 2), w.records("bob", 0, 22, 0)
			w.extend(slices.Concat([]*chain.Transaction{gift}, paid[:40], free[:20])...)
			w.mustSubmit(slices.Concat(paid[40:], free[20:])...)
			w.revertAll(gift)
			then(w, disk)
			all := slices.Concat(paid, free)
			w.requireState(ledger.TxPending, all...)
			if n := len(w.ledger.Pool().Entries(1000)); n > 24 {
				t.Errorf("%d transactions are in memory", n)
			}
			w.drain()
			w.requireState(ledger.TxIncluded, all...)
			w.requirePoolOnDisk(0)
		})
	}
}

func TestRevertedTransactionsOnDiskKeepTheirNonces(t *testing.T) {
	w := newWorld(t)
	w.reopen(mempool.Config{MaxBytes: smallPool.MaxBytes, MaxPerSender: 25})
	txs := w.records("alice", 0, 30, 2)
	w.extend(txs...)
	w.revertAll()
	if a, err := w.ledger.Account(txs[0].From); err != nil || a.NextNonce != 30 || a.Pending != 30 {
		t.Errorf("want 30 pending, got %+v, %v", a, err)
	}
	if fee := w.ledger.Pool().MinFee(1000, w.now); fee != 0 {
		t.Errorf("the reorg raised the minimum fee to %d", fee)
	}
	for tx, want := range map[*chain.Transaction]error{
		txs[29]:                      chain.ErrKnown,
		w.pay("alice", "bob", 24, 1): chain.ErrPolicy, // pays less than the one on disk
		w.pay("alice", "bob", 30, 1): chain.ErrPolicy, // the sender has to wait
	} {
		if err := w.submit(fromAPI, tx); !errors.Is(err, want) {
			t.Errorf("nonce %d: want %v, got %v", tx.Nonce, want, err)
		}
	}
	better := w.records("alice", 28, 1, 3)[0]
	w.mustSubmit(better)
	w.extend(append(txs[:26:26], w.pay("alice", "bob", 26, 1))...) // by another miner
	w.drain()
	w.requireState(ledger.TxReplaced, txs[26], txs[28])
	w.requireState(ledger.TxIncluded, txs[27], better, txs[29])
	w.requirePoolOnDisk(0)
}

// TestRevertedTransactionsWaitForThoseThatMadeThemValid reverts a chain of payments, and the vote
// of a validator together with its election. The gift that fred spent does not return.
func TestRevertedTransactionsWaitForThoseThatMadeThemValid(t *testing.T) {
	for _, restart := range []bool{false, true} {
		w := newElection(t)
		valid := []*chain.Transaction{
			w.pay("alice", "bob", 0, 100), w.pay("bob", "dave", 0, 90), w.pay("dave", "eve", 0, 80),
			w.propose("alice", 1, 0, "carol", 7), w.propose("carol", 0, 0, "bob", 0),
		}
		gift, spent := w.pay("miner", "fred", 0, 50), w.pay("fred", "eve", 0, 50)
		w.extend(valid...)
		w.extend(gift, spent)
		w.revertAll(w.records("miner", 0, 1, 0)...)
		if restart {
			w.reopen(mempool.Config{})
		}
		w.extend()
		w.drain()
		w.requireState(ledger.TxIncluded, valid...)
		w.requireState(ledger.TxExpired, spent)
		w.requirePoolOnDisk(0)
	}
}

func TestRevertedOrderGoesBeforeTheBacklog(t *testing.T) {
	w := newElection(t)
	w.reopen(smallPool)
	order := w.propose("bob", 4, 0, "carol", 7)
	w.extend(append(slices.Concat(w.records("alice", 0, 30, 2), w.records("bob", 0, 4, 0)), order)...)
	w.revertAll()
	w.mineTemplate()
	w.requireState(ledger.TxIncluded, order)
}

func TestRevertedTransactionsExpireOnlyIfNoneOfThemIsMined(t *testing.T) {
	w := newSlowWorld(t)
	w.reopen(smallPool)
	txs := w.records("alice", 0, 21, 2)
	w.extend(txs[:20]...)
	w.mustSubmit(txs[20])
	w.revertAll()
	for _, tx := range txs[:3] {
		w.pass(2 * time.Hour)
		w.extend(tx)
	}
	w.reopen(smallPool)
	w.pass(2 * time.Hour)
	w.requireState(ledger.TxPending, txs[3:]...)
	w.pass(4 * time.Hour)
	w.requireState(ledger.TxExpired, txs[3:]...)
	w.requirePoolOnDisk(0)
}
