package testenv

import (
	"testing"
	"time"
)

func TestWaitingTakesLittleProcessorTimeAndEndsSoon(t *testing.T) {
	for _, cost := range []time.Duration{0, time.Millisecond, 50 * time.Millisecond} {
		var waited, busy time.Duration
		for waited < time.Minute {
			pause := pollPause(waited, cost)
			if pause > max(shortestPause, waited/5) || pause > time.Second {
				t.Fatalf("after %v, a condition that costs %v is not polled for %v", waited, cost, pause)
			}
			waited += cost + pause
			busy += cost
		}
		if busy > waited/10 {
			t.Errorf("a condition that costs %v takes %v of %v", cost, busy, waited)
		}
	}
}
