package api

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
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
	size := 0
	for _, e := range firstEntries(pending, in.Limit) {
		size += len(e.Transaction.Raw())
		if size > maxPageBytes && len(pool.Transactions) > 0 {
			break
		}
		name, err := nameOf(h.node, e.Transaction)
		if err != nil {
			return nil, err
		}
		pool.Transactions = append(pool.Transactions, client.PoolEntry{
			ID: e.Transaction.ID(), Seen: e.Seen, Source: e.Source, Waiting: e.Waiting,
			Transaction: client.Transaction{Transaction: e.Transaction}, Organisation: name,
		})
	}
	return ok(pool), nil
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
