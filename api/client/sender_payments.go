package client

import (
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
	"github.com/lp2pnode/lp2pnode/internal/payee"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// checkPayments refuses the new payments that could lose coins. It runs before the round submits anything.
func (d *driver) checkPayments(ctx context.Context) error {
	payments := d.filter(func(it *item) bool { return it.unsigned() && it.want.Amount > 0 })
	if len(payments) == 0 {
		return nil
	}
	dormant, err := d.findDormantPayments(ctx)
	if err != nil {
		return err
	}
	for _, it := range payments {
		if err := payee.Check(it.want.To); err != nil && it.want.To != "" { // check names the rule that an amount without a receiver breaks
			d.refuse(it, err)
		} else if err := d.checkRevival(ctx, dormant, it.want.To); err != nil {
			d.refuse(it, err)
		}
	}
	return nil
}

// dormantPayments are the payments of the key that no call waits for, and that a new transaction can revive.
type dormantPayments struct {
	hasStranded bool                 // some are behind a missing nonce, in the node's pool or in the outbox
	offered     []*chain.Transaction // the node lacks them, and the outbox offers them again before a new transaction, in this order
}

// checkRevival returns an error if a new payment could revive an earlier one that the user means to replace. A user who pays
// a receiver again may mean that. If the earlier payment is stranded, a payment to anybody else is refused too: it would fill
// the gap, so that a repeated script would find nothing dormant when it comes to the receiver of the stranded payment.
func (d *driver) checkRevival(ctx context.Context, dormant dormantPayments, to chain.Address) error {
	if dormant.hasStranded {
		return d.strandedError(sendhook.Commands(ctx, d.from).ForPayment())
	}
	i := slices.IndexFunc(dormant.offered, func(tx *chain.Transaction) bool { return tx.To == to })
	if i < 0 {
		return nil
	}
	earlier := dormant.offered[i]
	return lasting(CodeReleasesPayments, "nothing was sent, because the earlier payment %s with the amount %d to %s could be paid as well: first %s%s",
		earlier.ID(), earlier.Amount, earlier.To, d.adviseResume(ctx, earlier), d.adviseReset())
}

// strandedError refuses a transaction that could release stranded payments. Its advice is about the missing nonce, because
// the resume of a stranded payment would only wait for that.
func (d *driver) strandedError(commands gapadvice.Commands) error {
	nonce := d.account.NextNonce
	if err := checkUnreserved(d.box.Reservations(), nonce); err != nil {
		return err
	}
	advice := commands.Advise(nonce, d.dropped())
	if d.account.StrandedAmount == 0 { // Only the outbox has them.
		advice += d.adviseReset()
	}
	return lasting(CodeReleasesPayments, "nothing was sent, because earlier payments of this key wait behind the missing nonce %d, and could be "+
		"paid as well; do not send them again, but make sure that the key can afford them, and close that gap: %s", nonce, advice)
}

// dropped returns the id of the transaction that last had the node's next nonce, or zero. The outbox may still have one
// that the node has forgotten.
func (d *driver) dropped() chain.Hash {
	kept := withNonce(d.box.Entries(), d.account.NextNonce)
	if d.account.Dropped != (chain.Hash{}) || len(kept) == 0 {
		return d.account.Dropped
	}
	return kept[len(kept)-1].ID()
}

// keepsStranded reports whether SenderConfig.KeepStranded leaves the missing nonce to the transaction that has had it.
func (d *driver) keepsStranded() bool { return d.cfg.KeepStranded && d.account.StrandedAmount > 0 }

// refuseRelease refuses the new records that keepsStranded forbids. It runs after the searches of SendOptions.Once, so a
// repeated call still gets its earlier record, and after resubmit, which may have closed the gap with an item in flight.
func (d *driver) refuseRelease(ctx context.Context) error {
	if d.keepsStranded() {
		why := d.strandedError(sendhook.Commands(ctx, d.from))
		for _, it := range d.filter((*item).unsigned) {
			d.refuse(it, why)
		}
	}
	return nil
}

// findDormantPayments looks in the node's pool and in the outbox.
func (d *driver) findDormantPayments(ctx context.Context) (dormant dormantPayments, err error) {
	isUnattendedPayment := func(tx *chain.Transaction) bool {
		isAwaited := func(it *item) bool { return it.inFlight() && it.Transaction.Nonce == tx.Nonce }
		return tx.Amount > 0 && !slices.ContainsFunc(d.items, isAwaited)
	}
	if d.account.StrandedAmount > 0 {
		pending, err := d.client.pendingOf(unconfirmed(ctx), d.from)
		if err != nil {
			return dormant, err
		}
		isStranded := func(tx *chain.Transaction) bool { return tx.Nonce > d.account.NextNonce && isUnattendedPayment(tx) }
		// The amount also shows those that a long pool does not list.
		dormant.hasStranded = slices.ContainsFunc(pending, isStranded) || d.account.StrandedAmount > d.awaitedAmount()
	}
	var lacking []*chain.Transaction
	for _, tx := range d.reserved() {
		if !isUnattendedPayment(tx) {
			continue
		}
		s, err := d.client.Transaction(unconfirmed(ctx), tx.ID())
		if err != nil {
			return dormant, err
		}
		switch {
		case s.State == StatePending && d.account.StrandedAmount > 0: // also if the pool is too long to list
			dormant.hasStranded = true
		case s.State != StatePending && s.State != StateIncluded && s.State != StateExpired: // forwards offers no expired one
			lacking = append(lacking, tx)
		}
	}
	if len(lacking) > 0 {
		forwards, _, err := d.forwards(ctx)
		if err != nil {
			return dormant, err
		}
		missingNonce := d.account.NextNonce + uint64(len(forwards))
		for _, tx := range lacking {
			if tx.Nonce < missingNonce {
				dormant.offered = append(dormant.offered, tx)
			} else {
				dormant.hasStranded = true
			}
		}
	}
	slices.SortFunc(dormant.offered, compareNonces)
	return dormant, nil
}

// awaitedAmount returns the sum of the payments behind the node's next nonce for which a call waits.
func (d *driver) awaitedAmount() (sum uint64) {
	for _, it := range d.filter((*item).inFlight) {
		if it.Transaction.Nonce > d.account.NextNonce {
			sum += it.Transaction.Amount
		}
	}
	return sum
}
