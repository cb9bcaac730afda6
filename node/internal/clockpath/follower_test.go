package clockpath

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestQuorumNeedsOnlyTheBestClocks(t *testing.T) {
	four := chain.Validators{"me": 1, "a": 1, "b": 1, "c": 1}
	for name, row := range map[string]struct {
		paths paths
		want  Lags
	}{
		"one is slow":           {paths{"a": {0, 1}, "b": {0, 1}, "c": {2900, 1}}, Lags{2900 * ms, 0}},
		"two are slow":          {paths{"a": {0, 1}, "b": {1000, 1}, "c": {2900, 1}}, Lags{2900 * ms, 1000 * ms}},
		"one is slow, one away": {paths{"a": {0, 1}, "c": {2900, 1}}, Lags{2900 * ms, 2900 * ms}},
	} {
		if got := row.paths.lags("me", four); got != row.want {
			t.Errorf("%s: want %v, got %v", name, row.want, got)
		}
	}
}

// held returns for how long in an hour a producer with waiting records finds the tip ahead of its clock, and its last
// lag. others says what the validators claim at a time, and whether one of them dates a block by the true time.
func held(others func(since time.Duration) (claims Lags, dates bool)) (total, lag time.Duration) {
	const step = 100 * ms
	began := time.Unix(1_800_000_007, 0)
	f, tip := Follower{Tolerance: 200 * ms}, began
	for since := time.Duration(0); since < time.Hour; since += step {
		now := began.Add(since)
		claims, dates := others(since)
		if dates {
			tip = now
		}
		lag = f.Lag(Moment{Now: now, Lags: claims, Tip: tip, RecordsWait: true})
		if followed := now.Add(-lag); tip.After(followed) {
			total += step
		} else {
			tip = followed
		}
	}
	return total, lag
}

func TestHonestSlowClockIsFollowedForGood(t *testing.T) {
	slow := Lags{Slowest: MaxLag}
	if total, lag := held(func(time.Duration) (Lags, bool) { return slow, false }); total > MaxLag || lag != MaxLag {
		t.Errorf("want one wait of at most %s and that lag to the end, got %s and %s", MaxLag, total, lag)
	}
}

func TestNoScheduleOfLiesHoldsRecordsLongerThanAConstantLie(t *testing.T) {
	feigned := Lags{Slowest: 2900 * ms}
	constant, lag := held(func(time.Duration) (Lags, bool) { return feigned, true })
	if constant > 25*time.Second || lag != 0 {
		t.Fatalf("want at most 25 s in an hour and no lag at the end, got %s and %s", constant, lag)
	}
	for _, period := range []time.Duration{time.Second, 3 * time.Second, 6 * time.Second, time.Minute, 5 * time.Minute, 11 * time.Minute} {
		for name, others := range map[string]func(time.Duration) (Lags, bool){
			"dates a block":   func(since time.Duration) (Lags, bool) { return feigned, since%period == 0 },
			"dates in phases": func(since time.Duration) (Lags, bool) { return feigned, since%period < period/2 },
			"changes its clock": func(since time.Duration) (Lags, bool) {
				if since%period < period/2 {
					return feigned, false
				}
				return Lags{}, false
			},
		} {
			const tolerances = 2 * time.Second // Each separate wait may end with an uncounted slot.
			if total, _ := held(others); total > constant+tolerances {
				t.Errorf("%s every %s: want records held for at most %s, got %s", name, period, constant, total)
			}
		}
	}
}

func TestProducerFallsBackToTheQuorumAndThenToItsOwnClock(t *testing.T) {
	lags := Lags{Slowest: 2900 * ms, Quorum: time.Second}
	for tipBehind, want := range map[time.Duration]time.Duration{3 * time.Second: lags.Slowest, time.Second: lags.Quorum, 0: 0} {
		for _, recordsWait := range []bool{true, false} {
			f, now, got := Follower{}, time.Unix(1_800_000_000, 0), time.Duration(0)
			for range 10 {
				now = now.Add(time.Second)
				got = f.Lag(Moment{Now: now, Lags: lags, Tip: now.Add(-tipBehind), RecordsWait: recordsWait})
			}
			if recordsWait && got != want || !recordsWait && got != lags.Slowest {
				t.Errorf("a tip %s old, records wait: %t: got the lag %s", tipBehind, recordsWait, got)
			}
		}
	}
}
