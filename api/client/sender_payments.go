package client

import (
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/payee"
)

// checkPayments refuses the new payments that could lose coins. It runs before the round submits anything.
func (d *driver) checkPayments(ctx context.Context) error {
	payments := d.filter(func(it *item) bool { return it.unsigned() && it.want.Amount > 0 })
	if len(payments) == 0 {
		return nil
	}
	dormant, err := d.dormantPayments(ctx)
	if err != nil {
		return err
	}
	for _, it := range payments {
		if err := payee.Check(it.want.To); err != nil && it.want.To != "" { // check names the rule that an amount without a receiver breaks
			d.refuse(it, err)
			continue
		}
		// A user who pays again may mean this payment or a later one to take the place of the dormant one.
		if len(dormant) > 0 {
			d.refuse(it, lasting(CodeReleasesPayments, "nothing was sent, because the earlier payment %s with the amount %d to %s could be paid as well: first %s",
				dormant[0].ID(), dormant[0].Amount, dormant[0].To, d.adviseResume(ctx, dormant[0].ID())))
		}
	}
	return nil
}

// dormantPayments returns, by nonce, the payments of the key that no call waits for, and that a new transaction can revive.
// They are either stranded in the node's pool behind a missing nonce, or the outbox would offer them to the node again.
func (d *driver) dormantPayments(ctx context.Context) (dormant []*chain.Transaction, err error) {
	isUnattendedPayment := func(tx *chain.Transaction) bool {
		isAwaited := func(it *item) bool { return it.inFlight() && it.Transaction.Nonce == tx.Nonce }
		return tx.Amount > 0 && !slices.ContainsFunc(d.items, isAwaited)
	}
	if d.account.StrandedAmount > 0 {
		pending, err := d.client.pendingOf(unconfirmed(ctx), d.from)
		if err != nil {
			return nil, err
		}
		for _, tx := range pending {
			if tx.Nonce > d.account.NextNonce && isUnattendedPayment(tx) {
				dormant = append(dormant, tx)
			}
		}
	}
	for _, tx := range d.reserved() {
		if !isUnattendedPayment(tx) {
			continue
		}
		s, err := d.client.Transaction(unconfirmed(ctx), tx.ID())
		if err != nil {
			return nil, err
		}
		isStranded := s.State == StatePending && d.account.StrandedAmount > 0 // also if the pool is too long to list
		isLacking := s.State != StatePending && s.State != StateIncluded
		if isStranded || isLacking && s.State != StateExpired { // forwards offers no expired one
			dormant = append(dormant, tx)
		}
	}
	slices.SortFunc(dormant, compareNonces)
	return dormant, nil
}
