package job

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/logchain"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// nextBatch returns the transaction that continues a batch of a log, or zero if the node has none.
func nextBatch(ctx context.Context, node *client.Client, batch *chain.Transaction) (chain.Hash, error) {
	next, err := logchain.Next(ctx, node, batch.From, logchain.HashOf(batch.Data))
	return next.ID, err
}

// laterBatches returns up to n batches that follow a batch of a log, in their order.
func laterBatches(ctx context.Context, node *client.Client, batch *chain.Transaction, n int) (later []record.LaterBatch, _ error) {
	for hash := logchain.HashOf(batch.Data); len(later) < n; {
		next, err := logchain.Next(ctx, node, batch.From, hash)
		if err != nil || next.Lines == 0 {
			return later, err
		}
		later, hash = append(later, record.LaterBatch{ID: next.ID, Batch: next.Batch}), next.Hash
	}
	return later, nil
}
