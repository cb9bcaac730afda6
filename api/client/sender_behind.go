package client

import (
	"context"
	"slices"
	"time"
)

// A node that is behind may not know that a record was replaced, withdrawn or left behind by a
// recovery. To reuse the record could lose the caller's version, and to send it again could double
// it. So the driver holds such an item until the node has caught up, and goes on with the others.

// hold keeps an item that SendOptions.Once has matched from being reused or signed.
func (d *driver) hold(it *item, why string) {
	if it.held.IsZero() {
		it.held = time.Now()
	}
	it.looked, it.checked, it.searched = false, 0, nil
	d.delay = passing(CodeBehind, "the node at %s cannot tell whether your earlier record still holds, because %s: wait, or use another node", d.client.Redacted(), why)
	if it.job.brief && time.Since(it.held) >= d.cfg.RetryFor {
		it.job.err = d.delay
	}
}

// dropHeld takes the held items out of the round, and the later versions of their subjects.
func (d *driver) dropHeld() {
	subjects := map[string]bool{}
	d.items = slices.DeleteFunc(d.items, func(it *item) bool {
		if !it.held.IsZero() && it.subject != "" {
			subjects[it.subject] = true
		}
		return !it.held.IsZero() || it.unsigned() && subjects[it.subject]
	})
}

// releaseHeld lets the held items take part in the round if the node has caught up.
func (d *driver) releaseHeld(ctx context.Context) error {
	held := d.filter(func(it *item) bool { return !it.held.IsZero() })
	if len(held) == 0 {
		return nil
	}
	why, err := d.client.behind(ctx)
	if err != nil {
		return err
	}
	for _, it := range held {
		if why == "" {
			it.held = time.Time{}
		} else {
			d.hold(it, why)
		}
	}
	d.dropHeld()
	return nil
}
