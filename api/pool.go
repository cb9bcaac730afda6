package api

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
)

type poolInput struct {
	Limit int `query:"limit" minimum:"0" maximum:"1000" default:"100" doc:"number of transactions; the list also ends after 4 MiB"`
	Size  int `query:"size" minimum:"253" maximum:"8388608" default:"1000" doc:"size in bytes of the transaction that min_fee is for"`
}

func (h *handlers) pool(ctx context.Context, in *poolInput) (*output[client.Pool], error) {
	pending := h.node.Ledger().Pool()
	pool := client.Pool{Count: pending.Len(), Bytes: pending.Bytes(), MinFee: pending.MinFee(in.Size, time.Now()), Transactions: []client.PoolEntry{}}
	if in.Limit == 0 {
		return ok(pool), nil
	}
	if err := reserve(ctx, pageCost(h.node)); err != nil {
		return nil, err
	}
	pool.Gaps = convert(pending.Gaps(maxGaps), h.describeGap)
	var err error
	pool.Transactions, err = h.poolPage(firstEntries(pending, in.Limit))
	return ok(pool), err
}

type accountPendingInput struct {
	Address chain.Address `path:"address" doc:"an Ed25519 peer id"`
	Limit   int           `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"number of transactions; the list also ends after 4 MiB"`
}

func (h *handlers) accountPending(_ context.Context, in *accountPendingInput) (*output[client.AccountPending], error) {
	if err := checkAddress(in.Address); err != nil {
		return nil, err
	}
	entries, count, unsearched := h.node.Ledger().Pool().EntriesOf(in.Address, in.Limit)
	page, err := h.poolPage(entries)
	return ok(client.AccountPending{Transactions: page, Count: count, Unsearched: unsearched}), err
}

// poolPage describes as many entries as fit in maxPageBytes, but at least one.
func (h *handlers) poolPage(entries []mempool.Entry) ([]client.PoolEntry, error) {
	page := []client.PoolEntry{}
	size := 0
	for _, e := range entries {
		size += len(e.Transaction.Raw())
		if size > maxPageBytes && len(page) > 0 {
			break
		}
		name, err := nameOf(h.node, e.Transaction)
		if err != nil {
			return nil, err
		}
		page = append(page, client.PoolEntry{
			ID: e.Transaction.ID(), Seen: e.Seen, Source: e.Source, Waiting: e.Waiting,
			Transaction: client.Transaction{Transaction: e.Transaction}, Organisation: name,
		})
	}
	return page, nil
}

// firstEntries returns the transactions in memory, and then about a page of those on disk.
func firstEntries(pool *mempool.Pool, limit int) []mempool.Entry {
	entries, read := pool.Entries(limit), 0
	for _, id := range pool.BacklogIDs(limit - len(entries)) {
		if e, found := pool.Get(id); found {
			entries = append(entries, e)
			read += len(e.Transaction.Raw())
		}
		if read > maxPageBytes {
			break
		}
	}
	return entries
}
