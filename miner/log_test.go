package miner

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestLogOfAScheduleDoesNotSpeakOfMining(t *testing.T) {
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
			cfg.HasSchedule = true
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

func TestReasonThatKeepsChangingDoesNotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		policy := newBarrier("looking for peers")
		m := w.miner(t, Config{Sealer: &sleeper{takes: time.Hour}, Empty: true, Policy: policy})
		defer start(t, m)()
		change := func(reason string) {
			synctest.Wait()
			policy.set(reason)
			synctest.Wait()
		}
		for batch := range 1200 { // for twelve seconds
			reason := fmt.Sprintf("catching up from height %d.", 128*batch)
			change(reason)
			if got := m.State().Reason; got != reason {
				t.Fatalf("want the state %q at once, got %q", reason, got)
			}
			time.Sleep(10 * time.Millisecond)
		}
		w.log.want(t, 1, "looking for peers")
		w.log.want(t, 1, "catching up from height 0.")
		w.log.want(t, 2+2, "catching up") // two at once, and one each after five and ten seconds

		change("the clock is wrong")
		time.Sleep(reasonInterval)
		w.log.want(t, 1, "the clock is wrong")
		time.Sleep(time.Hour)
		w.log.want(t, 6, "mining paused")

		change("the disk is full")
		w.log.want(t, 1, "the disk is full")
		change("")
		change("the next pause")
		w.log.want(t, 1, "the next pause")
	})
}
