// Package logchain asks a node about the batches of a log, for both the recorder and the verifier.
package logchain

import (
	"context"
	"crypto/sha256"
	"fmt"
	"iter"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Entry is a batch in the chain.
type Entry struct {
	record.Batch
	Hash         chain.Hash // of its data, by which the next batch names it
	ID           chain.Hash
	Location     client.Location
	Organisation string
}

// HashOf returns the hash by which a batch names the data of the one before it.
func HashOf(data string) chain.Hash { return sha256.Sum256([]byte(data)) }

// NewEntry returns the entry for a transaction, and reports whether its data is a batch.
func NewEntry(data string, id chain.Hash, at client.Location, organisation string) (Entry, bool) {
	b, err := record.ParseBatch(data)
	return Entry{b, HashOf(data), id, at, organisation}, err == nil
}

// Next returns the first batch by which a key continues the batch with a hash. That is zero if the
// node has none, or if the key was stolen at that time.
func Next(ctx context.Context, node *client.Client, key chain.Address, hash chain.Hash) (none Entry, _ error) {
	for m, err := range node.MentionsFrom(ctx, hash, key) {
		if err != nil {
			return none, err
		}
		b, err := record.ParseBatch(m.Data)
		if err != nil || b.Previous != hash {
			continue
		}
		if m.Organisation != "" {
			if account, err := node.Account(ctx, key); err != nil || account.Writer.StolenAt(m.Height) {
				return none, err
			}
		}
		return Entry{b, HashOf(m.Data), m.ID, m.Location, m.Organisation}, nil
	}
	return none, nil
}

// Height returns the height of a key's first record of a batch, or 0 if the chain has none.
func Height(ctx context.Context, node *client.Client, key chain.Address, b record.Batch) (uint64, error) {
	data := b.String()
	for m, err := range node.MentionsFrom(ctx, b.Root, key) {
		if err != nil {
			return 0, err
		}
		if m.Data == data {
			return m.Height, nil
		}
	}
	return 0, nil
}

// around iterates over the records of a batch by a key, and over the batches by which that key
// continues it, the earliest first.
func around(ctx context.Context, node *client.Client, key chain.Address, hash chain.Hash) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for m, err := range node.MentionsFrom(ctx, hash, key) {
			b, ok := NewEntry(m.Data, m.ID, m.Location, m.Organisation)
			if (err != nil || ok && (b.Hash == hash || b.Previous == hash)) && !yield(b, err) {
				return
			}
		}
	}
}

// FirstRecord returns the earliest record of a batch by a key, or zero.
func FirstRecord(ctx context.Context, node *client.Client, key chain.Address, hash chain.Hash) (Entry, error) {
	for b, err := range around(ctx, node, key, hash) {
		if err != nil {
			return Entry{}, fmt.Errorf("look for a batch: %w", err)
		} else if b.Hash == hash {
			return b, nil
		}
	}
	return Entry{}, nil
}
