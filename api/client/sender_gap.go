package client

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
)

// If the ledger gives up final transactions of a key, one that was on its way waits behind their nonces. It must
// not get another nonce, because it stays valid. New records and repeated ones usually fill the gap. If none
// comes, the driver records the text that the node suggests for a missing nonce.

// fillAfter is how long a gap has to stay the same until the driver fills it.
const fillAfter = 10 * time.Second

// gap is the lowest missing nonce, and since when the driver has seen it.
type gap struct {
	nonce uint64
	since time.Time
}

// missingNonces returns how many nonces that the ledger has given up come before the first item in flight.
func (d *driver) missingNonces() uint64 {
	next, inFlight := d.account.NextNonce, d.filter((*item).inFlight)
	end := d.givenUpBelow(inFlight)
	if !hasValidators(d.rules) || next >= end {
		return 0
	}
	isBlocked := false
	for _, it := range inFlight {
		if nonce := it.Transaction.Nonce; nonce >= next {
			isBlocked = true
			end = min(end, nonce)
		}
	}
	if !isBlocked {
		return 0
	}
	return end - next
}

// givenUpBelow returns the end of the nonces that the ledger may have given up, or 0. A power cut can take a server's
// copies and its latest mark, and then only the transactions of its journal show how many nonces were in use.
func (d *driver) givenUpBelow(inFlight []*item) uint64 {
	end := d.box.Mark().GivenUp
	if end == 0 && d.client.adoptedRecoveries() == "" {
		return 0
	}
	for _, it := range inFlight {
		if it.hasJournal() {
			end = max(end, it.Transaction.Nonce)
		}
	}
	return end
}

// watchGap notes a gap that nothing fills.
func (d *driver) watchGap(context.Context) error {
	if d.missingNonces() == 0 {
		d.gap = gap{}
	} else if d.gap.since.IsZero() || d.gap.nonce != d.account.NextNonce {
		d.gap = gap{d.account.NextNonce, time.Now()}
	}
	return nil
}

func (d *driver) isGapDue() bool {
	return !d.gap.since.IsZero() && d.gap.nonce == d.account.NextNonce && time.Since(d.gap.since) >= fillAfter
}

// fillGap adds an item to the round for each missing nonce. Nobody waits for them, and the outbox sends them again.
func (d *driver) fillGap(context.Context) error {
	if !d.isGapDue() || len(d.filter((*item).unsigned)) > 0 {
		return nil
	}
	for i := range min(d.missingNonces(), maxBatch) {
		text := gapadvice.Filler(d.account.NextNonce + i)
		d.items = append(d.items, &item{want: chain.Transaction{From: d.from, Data: text}, normal: text, job: &job{}})
	}
	return nil
}
