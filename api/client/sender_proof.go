package client

import (
	"context"
	"errors"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// What settle concludes cannot be taken back: a record leaves the outbox, or is signed a second time. So
// the driver first checks as much of the node's history as signatures can prove.

// inclusion is a transaction of the key that the node says is in its chain.
type inclusion struct {
	tx      *chain.Transaction
	at      Location
	settled uint64 // the settled height in the answer that has it
}

// verifyOthers checks that the key has signed the included transactions that the driver does not hold.
func (d *driver) verifyOthers(ctx context.Context, included []inclusion) error {
	own := map[chain.Hash]bool{}
	for _, it := range d.filter((*item).inFlight) {
		own[it.Transaction.ID()] = true
	}
	var others []*chain.Transaction
	for _, in := range included {
		if !own[in.tx.ID()] {
			others = append(others, in.tx)
		}
	}
	invalid := d.rules.VerifyTransactions(others)
	if invalid == nil {
		return nil
	}
	hasChanged, err := d.client.rejectNode(ctx, "a transaction in the history of this key", invalid)
	if hasChanged {
		return errNoProofYet
	}
	return err
}

// needsProof reports whether a caller of this round waits for a receipt with a certificate.
func (d *driver) needsProof() bool { return slices.ContainsFunc(d.items, d.mayExpect) }

// provenHeight returns the height up to which the included transactions, the latest first, count as
// settled. If a caller waits for a receipt, that takes the certificate of one, which comes with a later block.
func (d *driver) provenHeight(ctx context.Context, included []inclusion) (uint64, error) {
	if err := d.verifyOthers(ctx, included); err != nil {
		return 0, err
	}
	claimed := d.settledHeight()
	if !d.needsProof() {
		return claimed, nil
	}
	latest := slices.IndexFunc(included, func(in inclusion) bool { return in.at.Height < claimed })
	if latest < 0 {
		return 0, nil
	}
	r, err := d.client.certifiedReceipt(ctx, included[latest].tx.ID())
	switch {
	case r != nil:
		return r.Header.Height, nil
	case cannotMakeReceipt(err): // The callers learn why they get none.
		return claimed, nil
	case err == nil || refusal(err) != nil:
		return 0, errNoProofYet
	}
	return 0, err
}

// errNoProofYet means that the next round has to read the history again, even if the chain rests.
var errNoProofYet = errors.New("the node has not proved its history yet")
