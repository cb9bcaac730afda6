package client

import (
	"context"
	"fmt"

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

// releaseNonces acts on a refusal by a program's rule that came only when the transaction was submitted again, because
// the first answer was lost. It refuses the items of that transaction, and has the later records signed again.
//
// All nodes run the same rule, so the first submission has had the same answer, unless the rule has begun since then.
// An item therefore keeps its nonce if a node has ever been seen to hold its transaction, or if one holds it now.
func (d *driver) releaseNonces(ctx context.Context, refused *chain.Transaction, why error) error {
	isRefused := func(it *item) bool { return it.Transaction.ID() == refused.ID() }
	var items []*item
	lost := map[chain.Hash]bool{}
	for _, it := range d.filter((*item).inFlight) {
		isLaterRecord := it.Transaction.Nonce > refused.Nonce && it.want.Amount == 0 && !it.pinned
		if it.wasPending || !isRefused(it) && !isLaterRecord {
			continue
		}
		isLost, err := d.client.IsLost(ctx, it.Transaction.ID())
		if err != nil { // The next round submits the refused transaction again, and so comes back here.
			d.delay = err
			return nil
		}
		if isLost {
			items = append(items, it)
			lost[it.Transaction.ID()] = true
		}
	}
	// The outbox comes first, because a record that is signed again must not be forwarded with its old nonce.
	if err := d.box.Remove(lost); err != nil {
		return err
	}
	for _, it := range items {
		switch {
		case isRefused(it):
			d.refuse(it, why)
		case it.resumed: // As in decide, another command may be waiting for the same record.
			d.refuse(it, fmt.Errorf("transaction %s came after one that the program has refused; a command that waited for the record "+
				"sends it again by itself, so send it again only if none did", it.Transaction.ID()))
		default:
			d.set(it, Sent{})
		}
		d.again = true
	}
	return nil
}
