package main

import (
	"context"
	"io/fs"
	"os"
	"time"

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
