package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// hasOrganisations reports whether the node says that its chain has organisations.
func hasOrganisations(ctx context.Context, node *client.Client) bool {
	params, err := node.Genesis(ctx)
	return err == nil && params.Organisations != nil
}

// senderText shows a key with its organisation, which may be "".
func senderText(key chain.Address, organisation string) string {
	if organisation == "" {
		return string(key)
	}
	return fmt.Sprintf("%s (%s)", organisation, key)
}

// namesText shows each organisation of a block once.
func namesText(names client.Names) string {
	return printable(strings.Join(slices.Compact(slices.Sorted(maps.Values(names))), ", "))
}

// namesOfEvent returns the organisations of the senders in the block of an event.
func namesOfEvent(e *client.Event) client.Names {
	names := client.Names{}
	for _, tx := range e.Block.Transactions {
		if name := e.Organisation(tx.From); name != "" {
			names[tx.From] = name
		}
	}
	return names
}

// dropUnitColumns removes the columns about units from a table of transactions, on a chain with
// organisations. A column stays if one of the transactions uses it.
func dropUnitColumns(out *printer, txs []*chain.Transaction) {
	if !slices.ContainsFunc(txs, func(tx *chain.Transaction) bool { return tx.Fee > 0 }) {
		out.dropColumns("FEE")
	}
	if !slices.ContainsFunc(txs, func(tx *chain.Transaction) bool { return tx.Amount > 0 }) {
		out.dropColumns("TO", "AMOUNT")
	}
}
