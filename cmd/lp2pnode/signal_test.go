package main

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneCtrlCThatArrivesTwiceLeavesTheWholeTimeToStop(t *testing.T) {
	for _, c := range []struct {
		second      os.Signal
		after, want time.Duration
	}{
		{os.Interrupt, time.Millisecond, stopTimeout},
		{os.Interrupt, 500 * time.Millisecond, minStopTime},
		{os.Interrupt, 2 * time.Second, 2 * time.Second},
		{syscall.SIGTERM, time.Millisecond, minStopTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			signals, began := make(chan os.Signal, 1), time.Now()
			time.AfterFunc(c.after, func() { signals <- c.second })
			shortened := awaitSecondSignal(signals)
			if got := time.Since(began); got != c.want || shortened != (c.want < stopTimeout) {
				t.Errorf("%s after %s: want %s to stop, got %s (shortened: %t)", c.second, c.after, c.want, got, shortened)
			}
		})
	}
}
