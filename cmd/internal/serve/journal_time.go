package serve

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// The gateway's clock may be wrong, and a key that has expired is gone for good. So the chain is a second
// clock: a key gets the later of the two times, and expires by the earlier one.

const (
	// keepFor is how long the journal keeps a request key after its record is made.
	keepFor = 7 * 24 * time.Hour
	// chainTimeInterval is how often the gateway asks for the chain's time, which its own records also show.
	chainTimeInterval = time.Minute
)

// observeBlock notes the timestamp of a settled block, in Unix ms.
func (j *journal) observeBlock(timestamp uint64) {
	seconds := int64(timestamp / 1000)
	known := j.chainTime.Load()
	for known < seconds && !j.chainTime.CompareAndSwap(known, seconds) {
		known = j.chainTime.Load()
	}
	if seconds-known >= int64(sweepInterval/time.Second) { // as after a start
		signal(j.compactDue)
	}
}

// date returns the time of a key that is finished now, in Unix seconds.
func (j *journal) date() int64 { return max(j.now().Unix(), j.chainTime.Load()) }

// oldest returns the time of the oldest records whose keys still count, in Unix seconds. It is negative
// while no block is known.
func (j *journal) oldest() int64 {
	return min(j.now().Unix(), j.chainTime.Load()) - int64(keepFor/time.Second)
}

// followChainTime keeps the journal's time of the chain current until ctx ends.
func (rec *recorder) followChainTime(ctx context.Context) {
	for waits.Sleep(ctx, chainTimeInterval) {
		_ = rec.askChainTime(ctx) // Keys only last longer meanwhile, and /readyz reports a node that is away.
	}
}

// askChainTime shows the journal the node's last final block, or its tip on a chain without validators.
func (rec *recorder) askChainTime(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	status, err := rec.node.Status(ctx)
	if err != nil {
		return err
	}
	if status.Final == nil || status.Final.Hash == status.Tip {
		rec.journal.observeBlock(status.TipTimestamp)
		return nil
	}
	headers, err := rec.node.Headers(ctx, status.Final.Height, 1)
	if err != nil {
		return err
	}
	if len(headers) == 0 {
		return fmt.Errorf("the node lacks its final block %d", status.Final.Height)
	}
	rec.journal.observeBlock(headers[0].Timestamp)
	return nil
}

// observeBlocksOf makes sure that the journal's time of the chain has reached the blocks of some records.
func (rec *recorder) observeBlocksOf(ctx context.Context, records []recorded) error {
	for _, r := range records {
		if r.final == nil {
			return rec.askChainTime(ctx)
		}
		rec.journal.observeBlock(r.final.Receipt.Header.Timestamp)
	}
	return nil
}
