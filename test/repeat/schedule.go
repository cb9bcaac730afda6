package main

import "time"

const (
	// wantedRuns is how often a test has to pass.
	wantedRuns = 10
	// turn is how long one test is repeated before the next one begins, so that a slow test cannot use up the
	// time of all older ones. It gets further turns if time is left.
	turn = 30 * time.Second
)

// outcome is how some runs of a test have ended.
type outcome int

const (
	passed outcome = iota
	skipped
	failed
)

// result is what is known about one test.
type result struct {
	test
	outcome outcome
	passes  int
	each    time.Duration // the time of a run, or 0 before the first
}

func (r *result) needsRuns() bool { return r.outcome == passed && r.passes < wantedRuns }

// runner runs a test several times, and returns how long the runs themselves took.
type runner func(t test, count int) (outcome, time.Duration)

// repeat runs the tests in their order until each has passed often enough, or the time is up. A test that has
// failed never runs again. A run is not interrupted, since it might leave processes and networks behind, so the
// first run of a slow test can end after the limit.
func repeat(tests []test, limit time.Duration, run runner) []*result {
	var results []*result
	for _, t := range tests {
		results = append(results, &result{test: t})
	}
	deadline := time.Now().Add(limit)
	for hasRun := true; hasRun; {
		hasRun = false
		for _, r := range results {
			if r.takeTurn(deadline, run) {
				hasRun = true
			}
		}
	}
	return results
}

// takeTurn repeats a test for one turn, and reports whether it has run at all.
func (r *result) takeTurn(deadline time.Time, run runner) (hasRun bool) {
	var used time.Duration
	for r.needsRuns() && time.Until(deadline) > r.each {
		count := 1
		if r.each > 0 {
			count = min(wantedRuns-r.passes, int(min(turn-used, time.Until(deadline))/r.each))
		}
		if count < 1 && hasRun {
			break
		}
		count = max(count, 1)
		outcome, took := run(r.test, count)
		hasRun = true
		used += took
		r.outcome = outcome
		r.each = max(took/time.Duration(count), time.Millisecond)
		if outcome == passed {
			r.passes += count
		}
	}
	return hasRun
}
