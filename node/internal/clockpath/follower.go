package clockpath

import "time"

const (
	// maxHeld is for how long following a clock may keep records waiting before the producer gives that clock up. An
	// honest slow clock does so once, when the producers begin to follow it, and then for at most MaxLag.
	maxHeld = MaxLag + 200*time.Millisecond
	// renewEvery is how often a clock gets another chance. All producers renew at multiples of it, because
	// one that returned alone would find the tip ahead again.
	renewEvery = 10 * time.Minute
)

// Lags says how far other clocks are behind that of a node. Both values rest on the word of peers.
type Lags struct {
	Slowest time.Duration // the slowest clock on the paths to all validators
	Quorum  time.Duration // the slowest clock that a quorum needs
}

// Follower chooses the clock by which a producer dates its blocks (protocol §12.3). A producer has to wait while the
// tip is ahead of that clock, so a validator that feigns a slow clock and dates its own blocks by the true time could
// keep all others waiting. The Follower therefore adds up such waits, however they are spread, and falls back
// first to the quorum's clock and then to its own. It is not safe for concurrent use.
type Follower struct {
	// Tolerance is how far the tip may be ahead of a clock without beginning a wait, because producers measure differently.
	Tolerance time.Duration

	slowest, quorum waits
}

// Moment is what a producer sees when it plans a block.
type Moment struct {
	Now         time.Time // by the node's own clock
	Lags        Lags
	Tip         time.Time // the timestamp of the tip
	RecordsWait bool      // for a block, or for the block that completes their receipts
}

// Lag returns how far the producer stays behind its own clock. Call it for each template.
func (f *Follower) Lag(m Moment) time.Duration {
	f.slowest.update(m, m.Lags.Slowest, f.Tolerance)
	f.quorum.update(m, m.Lags.Quorum, f.Tolerance)
	switch {
	case f.slowest.total < maxHeld:
		return m.Lags.Slowest
	case f.quorum.total < maxHeld:
		return m.Lags.Quorum
	}
	return 0
}

// waits adds up for how long records have waited while the tip was ahead of one clock.
type waits struct {
	total   time.Duration
	renewAt time.Time // when total is forgotten, by the followed clock

	updated time.Time
	ahead   time.Duration // of the tip at that update, if records waited then
}

func (w *waits) update(m Moment, lag, tolerance time.Duration) {
	followed := m.Now.Add(-lag)
	if held := min(m.Now.Sub(w.updated), w.ahead); held > 0 {
		w.total += held
		w.renewAt = followed.Add(renewEvery + renewEvery/2).Truncate(renewEvery)
	}
	wasSetBack := w.renewAt.Sub(followed) > 2*renewEvery
	if !followed.Before(w.renewAt) || wasSetBack {
		w.total = 0
	}
	ahead, stillHeld := m.Tip.Sub(followed), m.Now.Sub(w.updated) < w.ahead
	counts := m.RecordsWait && lag > 0 && (ahead > tolerance || stillHeld)
	w.updated = m.Now
	w.ahead = 0
	if counts && w.total < maxHeld {
		w.ahead = ahead
	}
}
