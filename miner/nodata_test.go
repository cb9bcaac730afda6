package miner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// hesitant is a Ledger that returns some errors before its first template.
type hesitant struct {
	*world
	errs []error // guarded by mu
}

func (h *hesitant) Template(miner chain.Address, note string) (*chain.Block, <-chan struct{}, error) {
	b, stale, err := h.world.Template(miner, note)
	h.do(func() {
		if len(h.errs) > 0 {
			b = nil
			err = h.errs[0]
			h.errs = h.errs[1:]
		}
	})
	return b, stale, err
}

func TestMinerWithoutDataRestsForASecondOrUntilTheTipChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		policy := newBarrier("behind")
		m := w.miner(t, Config{Sealer: &sleeper{takes: time.Hour}, Empty: true, Policy: policy})
		m.ledger = &hesitant{w, []error{ErrNoData, ErrNoData, ErrRenew}}
		defer start(t, m)()
		require := func(templates int, want Pause) {
			t.Helper()
			synctest.Wait()
			if got, _ := w.counts(); got != templates || m.State().Pause != want {
				t.Fatalf("want %d calls and %+v, got %d and %+v", templates, want, got, m.State())
			}
		}
		require(0, Pause{Reason: "behind"})
		resting := Pause{Reason: "waiting for data from the program", Cause: NoTransactions}
		policy.set("")
		require(1, resting)
		w.log.want(t, 1, "mining resumed")
		time.Sleep(time.Second)
		require(2, resting)
		w.do(w.renew)
		require(4, Pause{}) // After ErrRenew, it has asked again at once.
		w.log.want(t, 0, "level=ERROR")
	})
}
