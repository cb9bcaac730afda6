package ledger_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// newSlowWorld returns a world whose blocks are half an hour apart.
func newSlowWorld(t *testing.T) *world {
	return newWorldOn(t, vfs.NewMem(), func(p *chain.Params) { p.BlockIntervalMS = 30 * 60_000 })
}

// pass lets time pass, with an empty block at each interval.
func (w *world) pass(d time.Duration) {
	w.t.Helper()
	for interval := w.rules.Params.BlockInterval(); d > 0; d -= interval {
		w.now = w.now.Add(min(d, interval))
		w.extend()
	}
}

// TestTimeWithoutBlocksDoesNotCountTowardsExpiry has two outages of a day. The first hour of each
// counts, because blocks of this chain can be so far apart.
func TestTimeWithoutBlocksDoesNotCountTowardsExpiry(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		w := newSlowWorld(t)
		restart := func() {
			if restarts {
				w.reopen(mempool.Config{})
			}
		}
		w.extend()
		tx := w.pay("alice", "bob", 0, 1)
		w.mustSubmit(tx)
		for range 2 {
			w.now = w.now.Add(24 * time.Hour)
			restart()
			if len(w.ledger.Transactions().TransactionIDs(1)) != 1 {
				t.Error("the transaction is not offered to peers")
			}
			w.extend()
			restart()
		}
		w.pass(59 * time.Minute)
		w.requireState(ledger.TxPending, tx)
		w.pass(time.Minute)
		w.requireState(ledger.TxExpired, tx)
	}
}

func TestClockThatWasBehindExpiresNothing(t *testing.T) {
	w := newSlowWorld(t)
	w.extend()
	w.now = w.now.Add(-24 * time.Hour)
	tx := w.pay("alice", "bob", 0, 1)
	w.mustSubmit(tx)
	w.now = w.now.Add(24*time.Hour + time.Minute)
	w.extend()
	w.pass(119 * time.Minute) // the first hour without a block counts
	w.requireState(ledger.TxPending, tx)
	w.pass(time.Minute)
	w.requireState(ledger.TxExpired, tx)
}

func TestPoolOpensDespiteADamagedHeader(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	disk := vfs.NewCrashableMem()
	w := newWorldOn(t, disk)
	w.mustSubmit(w.pay("alice", "bob", 0, 1))
	w.pass(time.Second)
	victim := w.ledger.Tip().Tip.Hash
	w.pass(200 * time.Second) // the ledger itself reads only the newest headers

	damaged := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	db, err := pebble.Open("data/chain", &pebble.Options{FS: damaged, DisableAutomaticCompactions: true})
	check(err)
	check(errors.Join(db.Flush(), db.Set(append([]byte{'h'}, victim[:]...), nil, nil), db.Flush(), db.Close()))
	names, err := damaged.List("data/chain")
	check(err)
	tables := slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".sst") })
	table, err := damaged.OpenReadWrite("data/chain/"+slices.Max(tables), vfs.WriteCategoryUnspecified) // has only that header
	check(err)
	_, err = table.WriteAt([]byte("damage"), 0)
	check(errors.Join(err, table.Close()))

	lock, err := store.LockDir("data", damaged)
	check(err)
	defer lock.Close()
	st, err := store.Open(lock, w.rules, store.Options{})
	check(err)
	defer st.Close()
	l, err := ledger.Open(st, w.rules, ledger.Config{Now: func() time.Time { return w.now }})
	check(err)
	if ids := l.Transactions().TransactionIDs(2); len(ids) != 1 || st.Damage() == nil {
		t.Errorf("want the waiting transaction and damage, got %v and %v", ids, st.Damage())
	}
}
