package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// raiseFees replaces continued transactions that the node lacks, if new ones would pay more. Nonce and content stay. The
// outbox gets the replacements too, because their ids are the ones that the caller learns.
func (d *driver) raiseFees(ctx context.Context) error {
	items := d.filter(d.mayRaiseFee)
	spent := d.costThrough(items)
	raised := map[chain.Hash]*chain.Transaction{} // by the id of the old version, which items with equal data share
	var added uint64
	for _, it := range items {
		old := it.Transaction
		if raised[old.ID()] == nil {
			tx, err := d.signWithHigherFee(ctx, it, spent+added)
			if err != nil {
				return err
			}
			if tx == nil {
				continue
			}
			raised[old.ID()] = tx
			added += tx.Fee - old.Fee
		}
		it.versions = append(it.versions, old.ID())
		d.set(it, Sent{State: SendUnknown, Transaction: raised[old.ID()], Reused: it.Reused})
	}
	d.warnOfRaisedFees(raised, added)
	_ = d.box.AddReplacements(slices.SortedFunc(maps.Values(raised), compareNonces)) // Their originals hold the nonces.
	return nil
}

// mayRaiseFee reports whether an item continues an earlier call, and the node may lack its nonce. A transaction to the
// system account keeps its fee, because the chain may no longer accept such an order or bond when it is signed again.
func (d *driver) mayRaiseFee(it *item) bool {
	isContinued := it.once || it.resumed
	return isContinued && it.want.To != chain.SystemAddress && d.lacksNonce(it)
}

// lacksNonce reports whether an item is due to be submitted again, and its nonce is the node's next one or a later one.
func (d *driver) lacksNonce(it *item) bool {
	return d.isMissing(it) && it.Transaction.Nonce >= d.account.NextNonce
}

// costThrough returns what some items will spend, together with the transactions of the outbox that come before them.
// Each nonce counts once. Later transactions do not count, because they may have been dropped for good.
func (d *driver) costThrough(items []*item) (units uint64) {
	costs := map[uint64]uint64{}
	var end uint64
	for _, it := range items {
		tx := it.Transaction
		costs[tx.Nonce] = tx.Fee + tx.Amount
		end = max(end, tx.Nonce)
	}
	for _, e := range slices.Backward(d.box.Entries()) {
		if _, isCounted := costs[e.Nonce]; !isCounted && d.account.Nonce <= e.Nonce && e.Nonce < end {
			costs[e.Nonce] = e.Fee + e.Amount
		}
	}
	for _, cost := range costs {
		units += cost
	}
	return units
}

// signWithHigherFee returns the transaction of an item with the fee that a new one would pay, or nil if it keeps its fee.
// spent is the part of the balance that is not available for the difference.
func (d *driver) signWithHigherFee(ctx context.Context, it *item, spent uint64) (*chain.Transaction, error) {
	old := it.Transaction
	t := it.want
	t.Nonce = old.Nonce
	t.Fee = old.Fee
	lowest, err := d.setFee(ctx, &t)
	if err != nil || t.Fee <= old.Fee {
		return nil, err
	}
	if isHeld, err := d.isHeldBehindGap(ctx, old); isHeld || err != nil {
		return nil, err
	}
	why := cmp.Or(checkNotInFile(d.box.Reservations(), old), d.check(t, lowest))
	if cost := spent + t.Fee - old.Fee; why == nil && cost > d.account.Balance {
		why = fmt.Errorf("the key would need %d coins, of which %d are pending and %d raise the fee to %d, but it has %d",
			cost, spent, t.Fee-old.Fee, t.Fee, d.account.Balance)
	}
	if why != nil {
		d.warnOfKeptFee(it, why)
		return nil, nil
	}
	return d.signReplacement(d.rules, t)
}

// isHeldBehindGap reports whether the node has a payment, or another transaction of the outbox with its nonce, waiting
// behind a gap. The account does not show that. A higher fee would then be spent for nothing, or displace the other one.
func (d *driver) isHeldBehindGap(ctx context.Context, tx *chain.Transaction) (bool, error) {
	if tx.To == "" || tx.Nonce == d.account.NextNonce {
		return false, nil
	}
	for _, e := range slices.Concat(withNonce(d.box.Entries(), tx.Nonce), withNonce(d.box.Replacements(), tx.Nonce)) {
		status, err := d.client.Transaction(unconfirmed(ctx), e.ID())
		if err != nil {
			return false, err
		}
		if status.State == StatePending {
			return true, nil
		}
	}
	return false, nil
}

// warnOfRaisedFees reports the replacements of a round, by the ids of their old versions, and what they add to the fees.
func (d *driver) warnOfRaisedFees(raised map[chain.Hash]*chain.Transaction, added uint64) {
	if len(raised) > 1 {
		d.client.warn(Diagnosis{Code: CodeUnderpaid, Detail: fmt.Sprintf("the fees of %d transactions are raised by %d in total, which gives them new ids", len(raised), added)})
		return
	}
	for old, tx := range raised {
		d.client.warn(Diagnosis{Code: CodeUnderpaid, Detail: fmt.Sprintf("the fee of transaction %s is raised from %d to %d, which gives it the id %s", old, tx.Fee-added, tx.Fee, tx.ID())})
	}
}

// warnOfKeptFee says once in a call of Resume why it does not raise a fee.
func (d *driver) warnOfKeptFee(it *item, why error) {
	if !it.resumed || it.job.hasKeptFee {
		return
	}
	it.job.hasKeptFee = true
	text := fmt.Sprintf("transaction %s keeps its fee of %d for now: %v", it.Transaction.ID(), it.Transaction.Fee, why)
	if CodeOf(why) == CodeHighFee {
		text += " (to pay that much, resume it again and set the fee yourself)"
	}
	d.client.warn(Diagnosis{Code: CodeUnderpaid, Detail: text})
}
