package client

import (
	"context"
	"errors"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxRetryAfter bounds the pause that a node can ask for, in seconds.
const maxRetryAfter = 60

// overload is the last request of a node to submit nothing for a time.
type overload struct {
	until   time.Time
	problem *Problem
}

// submit is Client.submitEach, but notes if the node asks for a pause.
func (d *driver) submit(ctx context.Context, txs []*chain.Transaction) []error {
	errs := d.client.submitEach(ctx, txs)
	d.notePause(errs)
	return errs
}

func (d *driver) notePause(errs []error) {
	for _, err := range errs {
		if p, ok := errors.AsType[*Problem](err); ok && p.RetryAfter > 0 {
			d.overload = overload{time.Now().Add(pauseOf(p)), p}
			break
		}
	}
}

// paused reports whether the node has asked for a pause that is not over, and makes that the
// delay of the round.
func (d *driver) paused() bool {
	if !time.Now().Before(d.overload.until) {
		return false
	}
	d.delay = d.overload.problem
	return true
}
