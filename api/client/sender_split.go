package client

import (
	"context"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// On a chain without validators, two nodes of a list can have different settled blocks for as long as the
// network is split. When the halves join, the transactions of the losing one return to the mempool. So if
// a record had one nonce in each half, the chain could get both. The driver therefore gives a record a
// second nonce only once Client.IsLost has heard from every node. Other records go on meanwhile.

// doubtLasts is how long the driver does not ask all nodes again after they have left a doubt. A node
// that does not answer would otherwise delay each round.
const doubtLasts = 2 * time.Second

// doubt is the last reason for which the nodes could not confirm that a transaction is lost.
type doubt struct {
	why   error
	until time.Time
}

// checkLost returns why a transaction that the node in use lacks may still be in the winning chain, or nil.
func (d *driver) checkLost(ctx context.Context, id chain.Hash) error {
	if !d.client.maySplit() {
		return nil
	}
	if time.Now().Before(d.doubt.until) {
		return d.doubt.why
	}
	isLost, err := d.client.IsLost(ctx, id)
	if err == nil && !isLost {
		err = passing(CodeBehind, "the node's chain has changed during a lookup")
	}
	if err != nil {
		d.doubt = doubt{err, time.Now().Add(doubtLasts)}
	}
	return err
}

// postponeEarlier takes the items with SendOptions.Once out of the round that have left the outbox before, are
// not in the chain of the node in use, and may be in that of another.
func (d *driver) postponeEarlier(ctx context.Context) error {
	items := d.filter((*item).awaitsFirstSignature)
	if len(items) == 0 || !d.client.maySplit() {
		return nil
	}
	earlier, err := d.box.Departed()
	if err != nil {
		return &codedError{err, CodeOutbox, false}
	}
	postponed := map[string]bool{} // by subject, or else by data
	for _, it := range items {
		id, isOld := earlier.ID(it.normal)
		if !isOld {
			continue
		}
		if s, err := d.client.Transaction(unconfirmed(ctx), id); err != nil {
			return err
		} else if s.Included != nil && it.subject != "" { // It is an earlier version with the same content.
			continue
		}
		if err := d.checkLost(ctx, id); err != nil {
			d.postpone(it, err)
			postponed[it.topic()] = true
		}
	}
	d.items = slices.DeleteFunc(d.items, func(it *item) bool { return it.awaitsFirstSignature() && postponed[it.topic()] })
	return nil
}

// topic is the same for the items that have to keep their order.
func (it *item) topic() string {
	if it.subject != "" {
		return "subject " + it.subject
	}
	return "data " + it.normal
}

// postpone reports why an item waits. A call that does not wait for blocks gives up after SenderConfig.RetryFor.
func (d *driver) postpone(it *item, why error) {
	if it.postponed.IsZero() {
		it.postponed = time.Now()
	}
	it.looked = false
	it.checked = 0
	d.delay = why
	if it.job.brief && time.Since(it.postponed) >= d.cfg.RetryFor {
		it.job.err = why
	}
}
