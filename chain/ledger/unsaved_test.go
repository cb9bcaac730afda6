package ledger_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

var fromAPeer = chain.Source{Origin: chain.FromGossip, Peer: "p"}

// saveLater runs SaveLater until stop is called.
func (w *world) saveLater() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	go w.ledger.Transactions().SaveLater(ctx)
	synctest.Wait()
	return func() { cancel(); synctest.Wait() }
}

func (w *world) requireRows(when string, want ...*chain.Transaction) {
	w.t.Helper()
	synctest.Wait()
	rows, err := w.store.Pending()
	if err != nil || len(rows) != len(want) {
		w.t.Fatalf("%s: want %d transactions on disk, got %d, %v", when, len(want), len(rows), err)
	}
	for _, row := range rows {
		if !slices.ContainsFunc(want, func(tx *chain.Transaction) bool { return tx.ID() == row.ID }) || row.Source.Origin == "" {
			w.t.Errorf("%s: got %s from %+v on disk", when, row.ID, row.Source)
		}
	}
}

func (w *world) add(src chain.Source, txs ...*chain.Transaction) {
	w.ledger.Transactions().AddTransactions(src, txs...)
	synctest.Wait()
}

func TestTransactionsOfPeersAreStoredOnlyIfTheyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		stop, txs := w.saveLater(), w.records("alice", 0, 6, 0)
		w.add(fromAPeer, txs[:3]...)
		w.requireRows("at once")
		w.add(chain.Source{Origin: chain.FromAPI}, txs[1], txs[3])
		w.requireRows("after a client has sent a known and a new one", txs[1], txs[3])
		w.extend(txs[:2]...)
		w.requireRows("after a block", txs[3])
		time.Sleep(8 * time.Second)
		w.requireRows("later", txs[2], txs[3])
		w.extend(txs[2:4]...)
		w.add(fromAPeer, txs[4])
		w.requireRows("after the next block")
		stop()
		w.requireRows("after the end", txs[4])
		w.add(fromAPeer, txs[5])
		w.requireRows("without SaveLater", txs[4], txs[5])
	})
}

func TestReplacementIsStoredAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.saveLater()()
		cheap := w.rules.Sign(chain.Transaction{Fee: 1}, key("alice"))
		dear := w.rules.Sign(chain.Transaction{Fee: 5}, key("alice"))
		w.add(chain.Source{Origin: chain.FromAPI}, cheap)
		w.add(fromAPeer, dear)
		w.requireRows("a crash must not lose both", dear)
	})
}

// During a pause, the API answers that it has such a transaction, and the node cannot store it any more.
func TestTransactionsOfPeersAreOnDiskWhenWritesPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewCrashableMem()
		w := newWorldOn(t, disk)
		stop, txs := w.saveLater(), w.records("alice", 0, 2, 0)
		defer stop()
		w.add(fromAPeer, txs[0])
		w.add(fromAPeer, txs[1]) // younger than the first
		w.ledger.PauseWrites("the disk is full")
		afterPowerCut := disk.CrashClone(vfs.CrashCloneCfg{})
		stop()
		_ = w.store.Close() // restart would leave it open
		w.restart(afterPowerCut)
		w.requireRows("after a power cut", txs...)
	})
}

// The backlog reads its transactions from the store.
func TestTransactionsOfPeersSurviveAPauseAndAReorg(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.reopen(smallPool)
		defer w.saveLater()()
		txs := w.records("alice", 0, 32, 2)
		w.extend(txs[:30]...)
		w.add(fromAPeer, txs[30:]...)
		w.ledger.PauseWrites("the disk is full")
		time.Sleep(time.Minute)
		w.ledger.PauseWrites("")
		w.revertAll()
		w.drain()
		w.requireState(ledger.TxIncluded, txs...)
	})
}
