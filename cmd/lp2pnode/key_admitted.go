package main

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// isAdmitted reports whether a key belongs to the node's chain, and is true if the node does not say. An ended ledger
// refuses every key, but a writer still needs its own one to find its earlier records and to continue its files.
func isAdmitted(ctx context.Context, node *client.Client, key chain.Address) bool {
	why := node.CheckWriter(ctx, key)
	if !hasEnded(why) {
		return brokenRule(why).Rule != chain.RuleWriter
	}
	account, err := node.Account(ctx, key)
	return err != nil || account.Organisation != "" || account.Nonce > 0
}
