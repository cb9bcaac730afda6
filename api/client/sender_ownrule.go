package client

import (
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
)

// On a chain without validators, a program that embeds the node can have rules of its own, whose refusals signBatch
// cannot foresee. The node then also refuses the key's later transactions of the same request for their nonces, and
// handleRefusal has them signed again. This file has the cases in which that is not enough.

// ruleOwn is the Problem.Rule of all rules of an embedding program.
const ruleOwn = "own"

func breaksOwnRule(err error) bool {
	p := refusal(err)
	return p != nil && p.Rule == ruleOwn
}

// mustBeginBatch reports whether t would suffer from a refusal in a batch of so many bytes that ends with last.
func (d *driver) mustBeginBatch(t chain.Transaction, last *chain.Transaction, size int) bool {
	if hasValidators(d.rules) {
		return false
	}
	if t.Amount > 0 && last.Amount == 0 { // A payment is never signed again.
		return true
	}
	return size+len(chain.NewTransaction(t).Raw()) > maxBatchBytes // In a second request, it would wait behind the gap.
}

// submitPastRefusals submits transactions again that have to keep their nonces. If the node refuses some only because
// they follow one that breaks a program's rule, they go into another request without that one. The node then holds
// them behind the gap, so the key's next transaction frees them even if no command waits for them any more.
func (d *driver) submitPastRefusals(ctx context.Context, txs []*chain.Transaction) []error {
	errs := d.submit(ctx, txs)
	if !slices.ContainsFunc(errs, breaksOwnRule) {
		return errs
	}
	var later []*chain.Transaction
	var positions []int
	for i, err := range errs {
		if p := refusal(err); p != nil && p.Rule == string(chain.RuleNonce) {
			later = append(later, txs[i])
			positions = append(positions, i)
		}
	}
	for i, err := range d.submitPastRefusals(ctx, later) {
		errs[positions[i]] = err
	}
	return errs
}

// giveUpRefused acts on the refusals by a program's rule that came only when transactions were submitted again, because
// the first answer was lost. It refuses the items of those transactions alone. The later records keep their nonces,
// because other programs may have taken them from the outbox meanwhile.
//
// All nodes run the same rule, so the first submission has had the same answer, unless the rule has begun since then.
// A transaction therefore stays if a node has ever been seen to hold it, or if one holds it now.
func (d *driver) giveUpRefused(ctx context.Context, txs []*chain.Transaction, errs []error) error {
	reasons := map[chain.Hash]error{}
	for i, err := range errs {
		if breaksOwnRule(err) {
			reasons[txs[i].ID()] = err
		}
	}
	inFlight := d.filter((*item).inFlight)
	for _, it := range inFlight {
		if it.wasPending {
			delete(reasons, it.Transaction.ID())
		}
	}
	lost := map[chain.Hash]bool{}
	for id := range reasons {
		isLost, err := d.client.IsLost(ctx, id)
		if err != nil { // A later round submits the refused transactions again, and so comes back here.
			d.delay = err
			return nil
		}
		lost[id] = isLost
	}
	if err := d.box.Remove(lost); err != nil {
		return err
	}
	for _, it := range inFlight {
		if id := it.Transaction.ID(); lost[id] {
			d.refuse(it, reasons[id])
			d.again = true
		}
	}
	return nil
}

// behindGap returns the records of the outbox that follow a nonce which was given up, the latest for each nonce. They
// have been reported as pending, and the key's next transaction may come days later, when the mempool has expired them.
// So they keep their nonces whatever their age, and the node gets them again before their gap is filled.
func (d *driver) behindGap() []*chain.Transaction {
	if hasValidators(d.rules) {
		return nil
	}
	return recordsBehindGap(d.box.Entries(), d.account.NextNonce)
}

func recordsBehindGap(entries []outbox.Entry, unused uint64) (txs []*chain.Transaction) {
	for i, e := range entries {
		isLatest := i == len(entries)-1 || entries[i+1].Nonce != e.Nonce
		if e.Nonce == unused {
			unused++
		} else if e.Nonce > unused && e.To == "" && isLatest {
			txs = append(txs, e.Transaction)
		}
	}
	return txs
}

// explainStranded notes why pending items wait, if they are behind a nonce that no item is going to use.
func (d *driver) explainStranded(ctx context.Context) error {
	missing := d.account.NextNonce
	fillsGap := func(it *item) bool { return it.unsigned() || it.inFlight() && it.Transaction.Nonce == missing }
	if hasValidators(d.rules) || slices.ContainsFunc(d.items, fillsGap) {
		return nil
	}
	i := slices.IndexFunc(d.items, func(it *item) bool { return it.State == SendPending && it.Transaction.Nonce > missing })
	if i < 0 {
		return nil
	}
	s, err := d.client.Transaction(unconfirmed(ctx), d.items[i].Transaction.ID())
	if err != nil {
		return err
	}
	if s.Pending != nil && s.Detail != "" {
		d.stranded = passing(CodeLeftOut, "an earlier transaction was refused or lost: %s (with the same node and data directory, and a text that the chain's rules accept)", s.Detail)
	}
	return nil
}
