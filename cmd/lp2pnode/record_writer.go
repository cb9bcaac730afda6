package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// howToRecordAgain says how to get another record of a file that the key has sent before.
func (r *recorder) howToRecordAgain(ctx context.Context) string {
	if status := r.surveyed.status; status != nil && status.Ended != nil {
		return "The ledger has ended, so it takes no other record."
	}
	if r.rules.Params.Organisations != nil && brokenRule(r.node.CheckWriter(ctx, r.key.Address())).Rule == chain.RuleWriter {
		return "It may no longer write, so another record needs a new key."
	}
	if r.receipt != "" {
		return "To make another record, pass --again, and a new file with --receipt."
	}
	return "To make another record, pass --again."
}

// revokedRecords counts the records that were refused because their key is revoked, or their ledger has ended.
type revokedRecords struct {
	n      int
	reason error // of the first
}

// add counts a refusal if it has that reason, and reports whether it has.
func (r *revokedRecords) add(why error) bool {
	if revoked, ok := errors.AsType[*client.RevokedError](why); ok {
		why = revoked
	} else if !hasEnded(why) {
		return false
	}
	r.n++
	r.reason = cmp.Or(r.reason, why)
	return true
}

// err returns one error for all of them, which are called thing, or nil if there are none.
func (r *revokedRecords) err(thing string) error {
	if r.n == 0 {
		return nil
	}
	return fmt.Errorf("%s could not be recorded, because %w", count(r.n, thing), r.reason)
}

// hasEnded reports whether an error says that the ledger has ended.
func hasEnded(err error) bool { return client.CodeOf(err) == client.CodeLedgerEnded }
