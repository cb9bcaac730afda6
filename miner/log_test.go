package miner

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/wiring"
)

func TestLogByTurnsDoesNotSpeakOfMining(t *testing.T) {
	for message, refusal := range map[string]error{
		"produced block":            nil,
		"produced a block too late": chain.ErrKnown,
		"cannot produce a block":    errors.New("disk full"),
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			w.refusal = refusal
			policy := newBarrier("no peers")
			cfg := Config{Sealer: &sleeper{takes: 300 * time.Millisecond}, Empty: true, Policy: policy}
			wiring.Of(&cfg).ByTurns = true
			stop := start(t, w.miner(t, cfg))
			synctest.Wait()
			policy.set("")
			time.Sleep(400 * time.Millisecond)
			stop()
			for _, want := range []string{"not producing blocks", "producing blocks", message} {
				w.log.want(t, 1, `msg="`+want+`"`)
			}
			for _, word := range []string{"min", "nonce", "difficulty"} {
				w.log.want(t, 0, word)
			}
		})
	}
}
