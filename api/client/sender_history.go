package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// firstPage is the size of the first page of a history, because each entry may cost the node a block.
	firstPage = 10
	// keptBlocks is how many blocks a driver keeps, because it reads a block again until that is settled.
	keptBlocks = 3
)

// historyFromNonce visits the key's transactions in the chain, the latest first, down to a nonce. Where
// a block has many of them, it reads that block, which costs both sides much less than pages do.
func (d *driver) historyFromNonce(ctx context.Context, nonce uint64, visit func(*chain.Transaction, Location)) error {
	for before, limit := "", firstPage; ; {
		page, err := d.client.History(ctx, d.from, before, limit)
		if err != nil {
			return err
		}
		for _, e := range page.Entries {
			if tx := e.Transaction.Transaction; tx != nil && tx.From == d.from {
				if visit(tx, e.Location); tx.Nonce <= nonce {
					return nil
				}
			}
		}
		if before, limit = page.Next, maxPage; before == "" {
			return nil
		}
		b, at := d.crowdedBlock(ctx, page, nonce)
		if b == nil {
			continue
		}
		for i, tx := range slices.Backward(b.Transactions[:at.Index]) {
			if at.Index = uint64(i); tx.From == d.from {
				if visit(tx, at); tx.Nonce <= nonce {
					return nil
				}
			}
		}
		before, limit = fmt.Sprintf("%d:0", at.Height), firstPage
	}
}

// crowdedBlock returns the block in which a page ends and the place of its last entry, if more than a page
// of transactions down to a nonce may be left in that block. Otherwise, or if the node does not give
// the block, it returns nil, and the pages go on.
func (d *driver) crowdedBlock(ctx context.Context, page *History, nonce uint64) (*chain.Block, Location) {
	if len(page.Entries) == 0 {
		return nil, Location{}
	}
	last := page.Entries[len(page.Entries)-1]
	tx, at := last.Transaction.Transaction, last.Location
	crowded := len(page.Entries) >= firstPage && page.Entries[len(page.Entries)-firstPage].Block == at.Block
	if !crowded || tx == nil || tx.From != d.from || min(tx.Nonce-nonce, at.Index) <= maxPage {
		return nil, at
	}
	b := d.block(ctx, at.Block)
	if b == nil || b.Height != at.Height || at.Index >= uint64(len(b.Transactions)) || b.Transactions[at.Index].ID() != tx.ID() {
		return nil, at
	}
	return b, at
}

// block returns the block with a hash, or nil.
func (d *driver) block(ctx context.Context, hash chain.Hash) *chain.Block {
	if i := slices.IndexFunc(d.blocks, func(b *chain.Block) bool { return b.Hash == hash }); i >= 0 {
		return d.blocks[i]
	}
	b := d.fetchBlock(ctx, hash, d.filter((*item).inFlight))
	if b != nil {
		d.blocks = slices.Insert(d.blocks[:min(len(d.blocks), keptBlocks-1)], 0, b)
	}
	return b
}

// fetchBlock gets a block from the node, or returns nil. It need not decode the transactions of the items.
func (d *driver) fetchBlock(ctx context.Context, hash chain.Hash, inFlight []*item) *chain.Block {
	raw, err := d.client.fetch(ctx, http.MethodGet, "/v1/blocks/"+hash.String(), nil)
	if err != nil {
		return nil
	}
	own := make(map[chain.Hash]*chain.Transaction, len(inFlight))
	for _, it := range inFlight {
		own[it.Transaction.ID()] = it.Transaction
	}
	b, err := d.rules.DecodeBlockWithCache(raw, func(id chain.Hash) *chain.Transaction { return own[id] })
	if err != nil || b.Hash != hash {
		return nil
	}
	return b
}
