package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// An account's stream that is at least minReplay blocks behind gets up to maxReplay of them at once.
const (
	minReplay      = 16
	maxReplay      = 256
	maxReplayBytes = 256 << 10 // of their events; the last one may exceed it
)

// concerns reports whether the client gets a transaction.
func (f *follower) concerns(tx *chain.Transaction) bool {
	return f.filter.Account == "" || tx.From == f.filter.Account || tx.To == f.filter.Account
}

// filteredBlockEvents is blockEvents for a stream with a filter. The position is always the last block that was sent, so
// exactly those that were sent get a revert, and a resumed stream needs no other state.
func (f *follower) filteredBlockEvents(ctx context.Context, events []client.Message) ([]client.Message, error) {
	l := f.node.Ledger()
	if f.caughtUp == l.Ends() { // Each change of the mempool wakes the stream too.
		return events, nil
	}
	limit := maxReplay
	if f.filter.Account == "" {
		limit = 2 // It sends one block, and wants to know whether that is the last.
	}
	path, err := f.shared.path(l, pathQuery{f.at, f.filter.Confirmations, limit})
	if err != nil {
		return nil, err
	}
	f.caughtUp = ledger.Ends{}
	if !path.Revert && len(path.Apply) <= 1 {
		f.caughtUp = path.Ends
	}
	switch {
	case path.Revert:
		return f.appendShared(ctx, events, f.at.Hash, client.EventRevert)
	case len(path.Apply) >= minReplay:
		return f.appendReplay(ctx, events, path.Apply)
	case len(path.Apply) > 0:
		return f.appendShared(ctx, events, path.Apply[0], client.EventBlock)
	}
	return events, nil
}

// appendShared appends the events for a block that other streams probably want too.
func (f *follower) appendShared(ctx context.Context, events []client.Message, hash chain.Hash, kind client.EventKind) ([]client.Message, error) {
	shared := f.shared.entry(hash)
	if !shared.isRead() {
		if err := awaitMemory(ctx, blockCost(f.node)); err != nil {
			return nil, err
		}
	}
	if err := shared.read(f.node.Ledger().Store()); err != nil {
		return nil, err
	}
	if f.filter.Account == "" {
		return f.appendBlock(events, shared.block, kind)
	}
	part := &chain.Block{Header: shared.block.Header, Transactions: shared.byAccount[f.filter.Account]}
	size := dataBytes(events)
	for _, tx := range part.Transactions {
		size += int64(len(tx.Raw()))
	}
	if err := awaitMemory(ctx, 4*size); err != nil {
		return nil, err
	}
	return f.appendBlock(events, part, kind)
}

// appendReplay appends the events of an account for consecutive blocks. It reads only the headers of those that do not name it.
func (f *follower) appendReplay(ctx context.Context, events []client.Message, hashes []chain.Hash) ([]client.Message, error) {
	if err := awaitMemory(ctx, headersCost+blockCost(f.node)); err != nil {
		return nil, err
	}
	headers, err := f.node.Ledger().Store().RawHeaders(hashes)
	if err != nil {
		return nil, fmt.Errorf("read headers from %d: %w", f.at.Height+1, err)
	}
	for _, raw := range headers {
		part, err := f.readPart(raw)
		if err != nil {
			return nil, fmt.Errorf("read block %d: %w", f.at.Height+1, err)
		}
		events, err = f.appendBlock(events, part, client.EventBlock)
		if err != nil {
			return nil, err
		}
		if len(part.Transactions) > 0 && dataBytes(events) >= maxReplayBytes {
			break
		}
	}
	return events, nil
}

// readPart returns the block of a header with only the account's transactions.
func (f *follower) readPart(rawHeader []byte) (*chain.Block, error) {
	header, err := f.node.Rules().DecodeHeader(rawHeader)
	part := &chain.Block{Header: header}
	if err != nil || header.TxCount == 0 {
		return part, err
	}
	if mayName, err := f.node.Ledger().MayName(header.Cursor(), f.filter.Account); err != nil || !mayName {
		return part, err
	}
	whole, err := f.node.Ledger().Store().Block(header.Hash)
	if err != nil {
		return nil, err
	}
	part.Transactions = slices.DeleteFunc(whole.Transactions, func(tx *chain.Transaction) bool { return !f.concerns(tx) })
	return part, nil
}
