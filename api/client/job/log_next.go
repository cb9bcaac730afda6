package job

import (
	"context"
	"crypto/sha256"
	"fmt"
	"iter"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/logchain"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// placed is a batch in the chain.
type placed struct {
	record.Batch
	hash         chain.Hash // of its data, by which the next batch names it
	id           chain.Hash
	at           client.Location
	organisation string
}

func hashOf(data string) chain.Hash { return sha256.Sum256([]byte(data)) }

func place(data string, id chain.Hash, at client.Location, organisation string) (placed, bool) {
	b, err := record.ParseBatch(data)
	return placed{b, hashOf(data), id, at, organisation}, err == nil
}

// around iterates over the records of a batch by a key, and over the batches by which that key
// continues it, the earliest first.
func around(ctx context.Context, node *client.Client, key chain.Address, hash chain.Hash) iter.Seq2[placed, error] {
	return func(yield func(placed, error) bool) {
		for m, err := range node.MentionsFrom(ctx, hash, key) {
			b, ok := place(m.Data, m.ID, m.Location, m.Organisation)
			if (err != nil || ok && (b.hash == hash || b.Previous == hash)) && !yield(b, err) {
				return
			}
		}
	}
}

// successor returns the first batch by which a key continues one. That is zero if the node has none,
// or if the key was stolen at that time.
func successor(ctx context.Context, node *client.Client, key chain.Address, hash chain.Hash) (none placed, _ error) {
	next, err := logchain.Next(ctx, node, key, hash)
	if err != nil || next.Batch.Lines == 0 {
		return none, err
	}
	return placed{next.Batch, hashOf(next.Data), next.ID, next.Location, next.Organisation}, nil
}

// nextBatch returns the transaction that continues a batch of a log, or zero if the node has none.
func nextBatch(ctx context.Context, node *client.Client, batch *chain.Transaction) (chain.Hash, error) {
	next, err := successor(ctx, node, batch.From, hashOf(batch.Data))
	return next.id, err
}

// laterBatches returns up to n batches that follow a batch of a log, in their order.
func laterBatches(ctx context.Context, node *client.Client, batch *chain.Transaction, n int) (later []record.LaterBatch, _ error) {
	for hash := hashOf(batch.Data); len(later) < n; {
		next, err := successor(ctx, node, batch.From, hash)
		if err != nil || next.Lines == 0 {
			return later, err
		}
		later, hash = append(later, record.LaterBatch{ID: next.id, Batch: next.Batch}), next.hash
	}
	return later, nil
}

// firstRecord returns the earliest record of a batch by a key, or zero.
func firstRecord(ctx context.Context, node *client.Client, key chain.Address, hash chain.Hash) (placed, error) {
	for b, err := range around(ctx, node, key, hash) {
		if err != nil {
			return placed{}, fmt.Errorf("look for a batch: %w", err)
		} else if b.hash == hash {
			return b, nil
		}
	}
	return placed{}, nil
}
