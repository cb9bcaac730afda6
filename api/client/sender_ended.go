package client

import (
	"context"
	"fmt"
	"slices"
)

// isLeftOver reports whether an item is not in the chain, as far as the account of this round shows.
func (d *driver) isLeftOver(it *item) bool {
	return it.unsigned() || it.inFlight() && it.Transaction.Nonce >= d.account.Nonce
}

// hasLeftovers reports whether the node says that the ledger has ended, and some items are not in it.
func (d *driver) hasLeftovers() bool {
	return d.status.Ended != nil && slices.ContainsFunc(d.items, d.isLeftOver)
}

// refuseLeftovers takes the place of the submissions once the ledger has ended. It runs after the searches of
// SendOptions.Once, so a repeated call still gets its earlier record. Signed records stay in the outbox, where Resume
// finds them, because their caller may have left.
func (d *driver) refuseLeftovers(ctx context.Context) error {
	ended, err := d.client.provedEnd(ctx, d.status)
	if ended == nil {
		d.again = true
		return err
	}
	// The account of this round may be older than its status, and lack a record of the last blocks.
	last := &coverage{height: ended.last.Height}
	account, err := d.client.Account(last.context(ctx), d.from)
	if err != nil || account.Nonce != d.account.Nonce {
		d.again = true
		return err
	}
	for _, it := range d.filter(d.isLeftOver) {
		switch {
		case it.awaitsFirstSignature() && it.subject != "" && !it.compared:
			d.again = true
		case it.unsigned():
			d.refuse(it, ended)
		case it.resumed: // The caller has only the id, and needs the data for another ledger.
			d.refuse(it, fmt.Errorf("transaction %s with the data %q is not recorded, because %w", it.Transaction.ID(), it.want.Data, ended))
		default:
			d.refuse(it, fmt.Errorf("transaction %s is not recorded, because %w", it.Transaction.ID().Short(), ended))
		}
	}
	return nil
}
