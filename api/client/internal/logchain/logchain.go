// Package logchain asks a node about the batches of a log, for both the recorder and the verifier.
package logchain

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Entry is a batch in the chain.
type Entry struct {
	Batch        record.Batch
	Data         string
	ID           chain.Hash
	Location     client.Location
	Organisation string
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
		return Entry{b, m.Data, m.ID, m.Location, m.Organisation}, nil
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
