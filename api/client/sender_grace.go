package client

import (
	"context"
	"slices"
	"time"
)

// A node that is behind may give a nonce that a block which it lacks has used. A call that stays for the outcome
// notices that, and signs again. One with SendOptions.NoWait cannot, so it gives the node a moment to catch up. Then it
// signs anyway, because a node on a slow link can be behind for hours, and most keys send through only one node.

const (
	// graceTime is how long the node gets.
	graceTime = 5 * time.Second
	// graceEvery is how often a node that stays behind gets that time, so that not every call of a series waits.
	graceEvery = time.Minute
)

// giveGrace takes the new items of calls with SendOptions.NoWait out of the round while the node has time to catch up.
func (d *driver) giveGrace(context.Context) error {
	lag := d.status.explainedLag()
	if lag == "" {
		d.graceBegan = time.Time{}
		return nil
	}
	now := time.Now()
	canWait := func(it *item) bool {
		hasTime := it.job.signBy.IsZero() || now.Before(it.job.signBy)
		return it.job.brief && it.unsigned() && hasTime
	}
	waiting := d.filter(canWait)
	if len(waiting) == 0 {
		return nil
	}
	if now.Sub(d.graceBegan) >= graceEvery {
		d.graceBegan = now
	}
	if now.Sub(d.graceBegan) >= graceTime {
		return nil
	}
	for _, it := range waiting { // The missing blocks may have its record.
		it.looked = false
		it.checked = 0
	}
	d.items = slices.DeleteFunc(d.items, canWait)
	d.delay = passing(CodeBehind, "%s, so it gets a few seconds to catch up", lag)
	return nil
}

// explainedLag is Lag, but returns "" for a status that is not synced and names neither a target nor a reason. A node
// reads those at different moments, so it sends such a status only if it has just caught up, or just fallen behind.
func (s *Status) explainedLag() string {
	if !s.Synced && s.SyncTarget == 0 && s.SyncWaiting == "" {
		return ""
	}
	return s.Lag()
}
