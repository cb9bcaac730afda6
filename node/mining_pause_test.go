package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/miner"
)

func TestPauseAndResumeReturnAsSoonAsTheMinerFollows(t *testing.T) {
	for name, minesEmpty := range map[string]bool{"a busy miner": true, "a miner that waits for transactions": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := minerConfig()
				cfg.MineEmpty = minesEmpty
				n := simulate(t, cfg)
				for _, paused := range []bool{true, false, true, false} {
					time.Sleep(5 * time.Second) // A new miner first waits for peers.
					began := time.Now()
					changed, err := n.SetMinerPaused(t.Context(), paused)
					state := n.Miner().State()
					if took := time.Since(began); err != nil || !changed || took > 0 {
						t.Errorf("paused %t: want a change at once, got %t, %v after %v", paused, changed, err, took)
					}
					if isPaused := state.Cause == miner.PausedByUser; isPaused != paused {
						t.Errorf("paused %t: the miner's state is %+v", paused, state)
					}
				}
			})
		})
	}
}
