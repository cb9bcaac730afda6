package main

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// nextBatch returns the transaction that continues a batch of a log, or zero if the node has none.
func nextBatch(ctx context.Context, node *client.Client, batch *chain.Transaction) (none chain.Hash, err error) {
	const most = 100 // of one answer
	previous := chain.Hash(sha256.Sum256([]byte(batch.Data)))
	mentions, err := node.Records(ctx, previous, most)
	if err != nil {
		return none, err
	}
	for _, m := range mentions {
		if m.From != batch.From {
			continue
		}
		s, err := node.Transaction(ctx, m.ID)
		if err != nil {
			return none, err
		} else if s.Transaction.IsZero() {
			continue
		}
		if b, err := record.ParseBatch(s.Transaction.Data); err == nil && b.Previous == previous {
			return unlessStolen(ctx, node, m)
		}
	}
	if len(mentions) == most {
		return none, fmt.Errorf("%d or more other records mention the batch's hash %s", most, previous)
	}
	return none, nil
}

// unlessStolen returns the id of a record, or zero if its key was stolen at that time.
func unlessStolen(ctx context.Context, node *client.Client, r client.Record) (none chain.Hash, err error) {
	if r.Organisation != "" {
		if account, err := node.Account(ctx, r.From); err != nil || account.Writer.StolenAt(r.Height) {
			return none, err
		}
	}
	return r.ID, nil
}
