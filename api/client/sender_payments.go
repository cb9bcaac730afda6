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

// dormantPayments are the payments of the key that no call waits for, and that a new transaction can revive. Each list is in the
// order of the nonces.
type dormantPayments struct {
	stranded []*chain.Transaction // they are behind a missing nonce, in the node's pool or in the outbox
	offered  []*chain.Transaction // the node lacks them, and the outbox offers them again before a new transaction
	unlisted bool                 // the node holds further stranded ones, but its pool is too long to list them
}

// checkRevival returns an error if a new payment could revive an earlier one that the user means to replace. A user who pays
// a receiver again may mean that. If the earlier payment is stranded, a payment to anybody else is refused too: it would fill
// the gap, so that a repeated script would find nothing dormant when it comes to the receiver of the stranded payment.
func (d *driver) checkRevival(ctx context.Context, dormant dormantPayments, to chain.Address) error {
	all := slices.Concat(dormant.offered, dormant.stranded)
	var earlier *chain.Transaction
	switch i := slices.IndexFunc(all, func(tx *chain.Transaction) bool { return tx.To == to }); {
	case i >= 0:
		earlier = all[i]
	case len(dormant.stranded) > 0:
		earlier = dormant.stranded[0]
	case dormant.unlisted:
		return lasting(CodeReleasesPayments, "nothing was sent, because earlier payments of this key wait behind the missing nonce %d, and could be "+
			"paid as well: first record any text with this key, which fills that gap", d.account.NextNonce)
	default:
		return nil
	}
	return lasting(CodeReleasesPayments, "nothing was sent, because the earlier payment %s with the amount %d to %s could be paid as well: first %s",
		earlier.ID(), earlier.Amount, earlier.To, d.adviseResume(ctx, earlier.ID()))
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
		for _, tx := range pending {
			if tx.Nonce > d.account.NextNonce && isUnattendedPayment(tx) {
				dormant.stranded = append(dormant.stranded, tx)
			}
		}
		dormant.unlisted = len(dormant.stranded) == 0 && d.account.StrandedAmount > d.awaitedAmount()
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
			dormant.stranded = append(dormant.stranded, tx)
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
				dormant.stranded = append(dormant.stranded, tx)
			}
		}
	}
	slices.SortFunc(dormant.stranded, compareNonces)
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
