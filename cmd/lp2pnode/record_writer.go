package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// checkWriter refuses a key that may not write, before the command reads or writes a file. It leaves
// all other errors to the later steps. info is that of FILE, or nil.
func (r *recorder) checkWriter(ctx context.Context, info fs.FileInfo) error {
	entry, err := r.keys.choose(r.keyName)
	if err != nil {
		return nil
	}
	if r.batch.lines { // the lines wait, and a log also begins while the node is away
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
	}
	if r.fetchRules(ctx) != nil || r.rules.Params.Organisations == nil {
		return nil
	}
	why := r.node.CheckWriter(ctx, entry.Address)
	if brokenRule(why).Rule != chain.RuleWriter {
		return nil
	}
	// A revoked key may repeat a command, to learn its outcome and to get its receipts.
	_, noReceipt := os.Stat(r.receipt)
	if r.resume != "" || noReceipt == nil || !r.batch.lines && !r.again && info != nil && info.Mode().IsRegular() {
		if account, err := r.node.Account(ctx, entry.Address); err != nil || account.Organisation != "" {
			return nil
		}
	}
	return why
}

// howToRecordAgain says how to get another record of a file that the key has sent before.
func (r *recorder) howToRecordAgain(ctx context.Context) string {
	if r.rules.Params.Organisations != nil && brokenRule(r.node.CheckWriter(ctx, r.key.Address())).Rule == chain.RuleWriter {
		return "It may no longer write, so another record needs a new key."
	}
	return "To make another record, pass --again."
}

// revokedRecords counts the records that were refused because their key is revoked.
type revokedRecords struct {
	n      int
	reason string // of the first
}

// add counts a refusal if it has that reason, and reports whether it has.
func (r *revokedRecords) add(why error) bool {
	if !errors.Is(why, client.ErrRevoked) {
		return false
	}
	if r.n++; r.n == 1 {
		_, r.reason, _ = strings.Cut(why.Error(), client.ErrRevoked.Error())
	}
	return true
}

// err returns one error for all of them, which are called thing, or nil if there are none.
func (r *revokedRecords) err(thing string) error {
	if r.n == 0 {
		return nil
	}
	return fmt.Errorf("%s could not be recorded, because %w%s", count(r.n, thing), client.ErrRevoked, r.reason)
}
