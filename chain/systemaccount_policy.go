package chain

import (
	"cmp"
	"fmt"
	"slices"
)

// Every block with an order writes the whole system account. These limits keep it small. They are the
// policy of pools and templates, and no block is invalid because of them. An entry is a bond, an
// unbonding amount or a slashed address.
const (
	maxUnbonding     = 16   // amounts of one account
	minBondEntries   = 128  // from so many entries on, a new bond needs min_bond
	minShareEntries  = 512  // from so many on, a new entry needs a share of the system account's balance
	minShareFraction = 1000 // that share
)

// AdmitOrder returns why a node does not put t next into a block of its own. It accepts all
// transactions that are not orders, and changes no account. Its error is one of CheckOrder, one
// of reading accounts, or matches ErrPolicy if t is valid but makes the system account too large.
func (o *Overlay) AdmitOrder(t *Transaction) error {
	if !o.rules.isOrder(t) {
		return nil
	}
	account, err := o.openSystemAccount()
	if err != nil {
		return err
	}
	r, c := o.system, checker{kind: ErrInvalidState}
	order := o.rules.decodeOrder(&c, t)
	if order, ok := order.(organisationOrder); ok {
		_, err := o.checkOrganisationOrder(&c, t.From, order)
		return cmp.Or(err, c.err)
	}
	if order == nil || !o.rules.checkOrder(&c, r, t.From, order) {
		return c.err
	}
	leastBond, leastAmount := r.leastEntries(o.rules.Params.MinBond, account.Balance)
	switch order := order.(type) {
	case bond:
		return r.admitBond(t.From, uint64(order), leastBond)
	case *unbond:
		return r.admitUnbond(t.From, order.Units, leastBond, leastAmount)
	}
	return nil
}

// leastEntries returns the smallest new bond and unbonding amount that the policy accepts.
func (r *SystemAccount) leastEntries(minBond, balance uint64) (bond, amount uint64) {
	switch entries := len(r.Bonds) + len(r.Unbonding) + len(r.Slashed); {
	case entries < minBondEntries:
		return 1, 1
	case entries < minShareEntries:
		return minBond, 1
	}
	share := (balance + minShareFraction - 1) / minShareFraction
	return max(minBond, share), share
}

func (r *SystemAccount) admitBond(from Address, units, least uint64) error {
	switch {
	case r.Bonds[from] > 0: // it adds no entry
		return nil
	case units < least:
		return fmt.Errorf("%w: the system account has too many entries for a new bond of %d: bond at least %d coins", ErrPolicy, units, least)
	}
	return r.admitEntryOf(from)
}

func (r *SystemAccount) admitUnbond(from Address, units, leastBond, leastAmount uint64) error {
	switch left := r.Bonds[from] - units; {
	case left == 0: // one entry replaces another
		return nil
	case units < leastAmount || left < leastBond:
		return fmt.Errorf("%w: the system account has too many entries to unbond %d of %d coins: unbond all, or unbond at least %d and leave at least %d",
			ErrPolicy, units, r.Bonds[from], leastAmount, leastBond)
	}
	return r.admitEntryOf(from)
}

// admitEntryOf refuses another entry of an account that has many.
func (r *SystemAccount) admitEntryOf(a Address) error {
	count := 0
	for _, u := range slices.Backward(r.Unbonding) {
		if u.Address != a {
			continue
		}
		if count++; count == maxUnbonding {
			return fmt.Errorf("%w: the sender has %d unbonding amounts already: wait for block %d, or unbond all that is left", ErrPolicy, count, u.Height)
		}
	}
	return nil
}
