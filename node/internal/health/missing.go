package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// MissingAfter is how long a validator may be away before it counts as missing. A restart takes less.
const MissingAfter = time.Minute

// Sighting is when a node has last heard of another validator. A time is zero if it has not happened in this run.
type Sighting struct {
	Voted        time.Time
	Connected    time.Time // when its last connection began
	Disconnected time.Time // when that connection ended
	IsPeer       bool      // it is connected now, and has sent its status
	HasLapsed    bool      // it has missed several decisions in a row
}

// Timeline has the times with which a Sighting is compared.
type Timeline struct {
	Started    time.Time // of the node
	NewestVote time.Time // of any validator
	Waiting    time.Time // when the first block came that is not final, or zero
	Now        time.Time
}

// WhyMissing returns why a validator seems not to work, or "". Every message about an absent validator rests on it.
func (t Timeline) WhyMissing(s Sighting) string { return cmp.Or(t.whyAbsent(s), t.whyAwaited(s)) }

// whyAbsent compares a validator with the others. Nobody votes on an idle chain, so the age of a
// vote alone shows nothing. Neither does a missing connection, because votes come through other nodes.
func (t Timeline) whyAbsent(s Sighting) string {
	seen := latest(s.Voted, t.Started)
	if s.IsPeer {
		seen = latest(seen, s.Connected)
	}
	neverHeard := !s.IsPeer && s.Voted.IsZero()
	switch {
	case s.IsPeer && !s.HasLapsed: // A quorum can decide before the last validator has voted.
		return ""
	case t.NewestVote.Sub(seen) > MissingAfter, neverHeard && !t.NewestVote.IsZero() && t.Now.Sub(t.Started) > MissingAfter:
		return fmt.Sprintf("it has not voted for %s, and others have", t.silence(s))
	case s.Disconnected.After(s.Voted) && t.Now.Sub(s.Disconnected) > MissingAfter:
		return fmt.Sprintf("it disconnected %s ago, and has not voted since", t.Now.Sub(s.Disconnected).Round(time.Second))
	}
	return ""
}

// whyAwaited finds a validator that does not work although nobody else votes either.
func (t Timeline) whyAwaited(s Sighting) string {
	if t.Waiting.IsZero() || !s.Voted.Before(t.Waiting) || t.Now.Sub(latest(t.Waiting, t.Started, s.Connected)) <= MissingAfter {
		return ""
	}
	return fmt.Sprintf("it has not voted for %s, and a block waits for its vote", t.silence(s))
}

func (t Timeline) silence(s Sighting) time.Duration {
	return t.Now.Sub(latest(s.Voted, t.Started)).Round(time.Second)
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
