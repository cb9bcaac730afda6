package testenv

import (
	"testing"
	"time"
)

// Await is nodetest.Await, for tests that need not link a node.
func Await(t testing.TB, what string, cond func() bool) {
	t.Helper()
	limit := 10 * time.Minute
	test, isTest := t.(*testing.T)
	if isTest {
		if deadline, ok := test.Deadline(); ok {
			limit = min(limit, time.Until(deadline)-5*time.Second) // time to report it
		}
	}
	began := time.Now()
	cost := time.Hour // of the fastest call of cond, which a busy machine has delayed least
	for {
		called := time.Now()
		if cond() {
			return
		}
		cost = min(cost, time.Since(called))
		waited := time.Since(began)
		if waited > limit {
			t.Fatalf("timed out waiting for %s", what)
		}
		if isTest {
			time.Sleep(pollPause(waited, cost))
		} else {
			time.Sleep(shortestPause)
		}
	}
}

const shortestPause = 5 * time.Millisecond

// pollPause returns the pause before the next call of a condition. A condition that starts a
// process would otherwise occupy a processor. The pause prolongs a wait by at most a fifth.
func pollPause(waited, cost time.Duration) time.Duration {
	return max(shortestPause, min(waited/5, 25*time.Millisecond+20*cost, time.Second))
}
