package client

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// AccountPending has the transactions from and to an account in the mempool, GET /v1/accounts/{address}/pending.
type AccountPending struct {
	Transactions []PoolEntry `json:"transactions" doc:"the latest first"`
	Count        int         `json:"count" doc:"number of all that were found, including those beyond the limit"`
	Unsearched   int         `json:"unsearched,omitempty" doc:"number of waiting transactions that are only on disk, and were not searched; some may be the account's"`
}

// AccountPending returns the latest transactions from and to an account in the mempool. The limit is at most 1000.
func (c *Client) AccountPending(ctx context.Context, a chain.Address, limit int) (*AccountPending, error) {
	pending, err := c.get[*AccountPending](ctx, fmt.Sprintf("/v1/accounts/%s/pending?limit=%d", url.PathEscape(string(a)), limit))
	if err != nil {
		return nil, err
	}
	for _, e := range pending.Transactions {
		if e.Transaction.IsZero() || e.Transaction.ID() != e.ID {
			return nil, fmt.Errorf("%s/v1/accounts/%s/pending: transaction %s has another id", c.Redacted(), a, e.ID)
		}
	}
	return pending, nil
}

// Reverted has transactions that reorgs have taken off the best chain, and that have not returned to it, GET /v1/reverted.
type Reverted struct {
	Transactions []RevertedEntry `json:"transactions" doc:"those of the latest reorg first, and the last ones of its branch first"`
	Complete     bool            `json:"complete" doc:"false if the list is full, or if the node has reverted more than the search covers"`
}

// RevertedEntry is a reverted transaction with its content.
type RevertedEntry struct {
	ID          chain.Hash  `json:"id" doc:"SHA-256 of the canonical bytes"`
	State       TxState     `json:"state" enum:"pending,replaced,expired,unknown" doc:"now"`
	Was         Location    `json:"was" doc:"in the last branch that had it"`
	Timestamp   uint64      `json:"timestamp" doc:"of that block, in Unix ms"`
	RevertedAt  time.Time   `json:"reverted_at" doc:"when this node switched branches"`
	Transaction Transaction `json:"transaction"`
}

// RevertedQuery selects reverted transactions. A zero field is no condition.
type RevertedQuery struct {
	ID      string        // which may be abbreviated
	Account chain.Address // the sender or the receiver
	Above   uint64        // a height; only the blocks above it are searched
	Limit   int           // at most 10,000; 0 is the node's default
}

// Reverted searches the node's last ten reorgs for transactions that are no longer on the best chain.
func (c *Client) Reverted(ctx context.Context, query RevertedQuery) (*Reverted, error) {
	q := url.Values{}
	if query.ID != "" {
		q.Set("id", query.ID)
	}
	if query.Account != "" {
		q.Set("account", string(query.Account))
	}
	if query.Above > 0 {
		q.Set("above", strconv.FormatUint(query.Above, 10))
	}
	if query.Limit > 0 {
		q.Set("limit", strconv.Itoa(query.Limit))
	}
	reverted, err := c.get[*Reverted](ctx, "/v1/reverted?"+q.Encode())
	if err != nil {
		return nil, err
	}
	for _, e := range reverted.Transactions {
		if e.Transaction.IsZero() || e.Transaction.ID() != e.ID {
			return nil, fmt.Errorf("%s/v1/reverted: transaction %s has another id", c.Redacted(), e.ID)
		}
	}
	return reverted, nil
}
