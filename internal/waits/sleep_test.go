package waits

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsDurationOrItsContext(t *testing.T) {
	for name, c := range map[string]struct {
		duration, timeout, wantSlept time.Duration
		wantPassed                   bool
	}{
		"the duration passes":   {time.Second, time.Hour, time.Second, true},
		"the context ends":      {time.Hour, time.Second, time.Second, false},
		"the context has ended": {time.Hour, 0, 0, false},
		"a duration below zero": {-time.Second, time.Hour, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			began := time.Now()
			hasPassed := Sleep(ctx, c.duration)
			if slept := time.Since(began); hasPassed != c.wantPassed || slept != c.wantSlept {
				t.Errorf("%s: want %t after %s, got %t after %s", name, c.wantPassed, c.wantSlept, hasPassed, slept)
			}
		})
	}
}
