// Package payments lists what an account has sent, received and mined, from the mempool and the history of a node. It
// also finds the payments that reorgs have lost.
package payments

import (
	"cmp"
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	historyPage = 100  // the most entries that a node returns at once
	poolPage    = 1000 // the most pending transactions that a node lists

	// maxRewardBlocks is the most blocks whose rewards share an entry. It bounds the requests for a miner with a long history.
	maxRewardBlocks = 1000
)

// kindSelf is the kind of a payment from an account to itself, which costs only its fee.
const kindSelf client.HistoryKind = "self"

// Node is the part of a client.Client that List needs.
type Node interface {
	Pool(ctx context.Context, limit, size int) (*client.Pool, error)
	History(ctx context.Context, a chain.Address, before string, limit int) (*client.History, error)
	Status(ctx context.Context) (*client.Status, error)
}

// Entry is a transaction of an account, or the rewards of the blocks that it has mined between two transactions.
// The position and the time of such rewards are those of their latest block.
type Entry struct {
	Kind          client.HistoryKind `json:"kind"`
	ID            chain.Hash         `json:"id,omitzero"`
	Counterparty  chain.Address      `json:"counterparty,omitempty"` // a record has none
	Amount        uint64             `json:"amount"`
	Fee           uint64             `json:"fee"`              // which the sender pays
	Data          string             `json:"data,omitempty"`   // the text of a payment; that of a record is left out
	Blocks        uint64             `json:"blocks,omitempty"` // whose rewards make up the amount
	Timestamp     uint64             `json:"timestamp"`        // Unix ms: that of the block, or when the node has received a pending transaction
	Height        uint64             `json:"height,omitempty"`
	Confirmations uint64             `json:"confirmations"`
	IsPending     bool               `json:"pending,omitempty"`
	IsStranded    bool               `json:"stranded,omitempty"` // it is pending behind a missing nonce
	IsFinal       bool               `json:"final,omitempty"`
}

// History has the latest entries of an account.
type History struct {
	Entries []Entry `json:"history"` // the pending ones first, and the latest first among both
	HasMore bool    `json:"more"`

	// Unsearched counts the transactions in the mempool that the node has not listed. Some may be the account's.
	Unsearched int `json:"unsearched_pending,omitempty"`
}

// Limits say where a list of entries ends.
type Limits struct {
	Entries int
	Rewards int // the most blocks whose rewards are listed, in all entries together; 0 is no limit
}

// List returns the latest entries of an account, up to the first limit that it reaches.
func List(ctx context.Context, node Node, account chain.Address, limits Limits) (History, error) {
	// The mempool comes first, so that a transaction that is mined meanwhile appears in both answers instead of neither.
	pool, err := node.Pool(ctx, poolPage, 0)
	if err != nil {
		return History{}, err
	}
	included, hasOlder, err := listIncluded(ctx, node, account, limits)
	if err != nil {
		return History{}, err
	}
	status, err := node.Status(ctx)
	if err != nil {
		return History{}, err
	}
	isIncluded := map[chain.Hash]bool{}
	for i, e := range included {
		isIncluded[e.ID] = true
		included[i].Confirmations = status.Height - min(status.Height, e.Height) + 1
		included[i].IsFinal = status.Final != nil && e.Height <= status.Final.Height
	}
	entries := slices.DeleteFunc(listPending(pool, account), func(e Entry) bool { return isIncluded[e.ID] })
	entries = append(entries, included...)
	return History{
		Entries:    entries[:min(len(entries), limits.Entries)],
		HasMore:    hasOlder || len(entries) > limits.Entries,
		Unsearched: max(0, pool.Count-len(pool.Transactions)),
	}, nil
}

// listPending returns the account's transactions in the mempool, the latest first.
func listPending(pool *client.Pool, account chain.Address) []Entry {
	entries := []Entry{}
	for _, p := range slices.Backward(pool.Transactions) { // Those of one millisecond then descend by nonce.
		if tx := p.Transaction; tx.From == account || tx.To == account {
			e := entryOf(p.ID, tx, account)
			e.Timestamp = uint64(p.Seen.UnixMilli())
			e.IsPending = true
			e.IsStranded = p.Waiting
			entries = append(entries, e)
		}
	}
	slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(b.Timestamp, a.Timestamp) })
	return entries
}

// listIncluded returns the account's entries on the best chain, the latest first, and whether there are more than
// the limits allow. It may return the beginning of one entry too many.
func listIncluded(ctx context.Context, node Node, account chain.Address, limits Limits) (entries []Entry, hasOlder bool, err error) {
	rewards := 0
	for before := ""; ; {
		page, err := node.History(ctx, account, before, historyPage)
		if err != nil {
			return nil, false, err
		}
		for _, found := range page.Entries {
			if found.Transaction.IsZero() {
				rewards++
			}
			if limits.Rewards > 0 && rewards > limits.Rewards {
				return entries, true, nil
			}
			entries = add(entries, found, account)
			if len(entries) > limits.Entries {
				return entries, true, nil
			}
		}
		if page.Next == "" {
			return entries, false, nil
		}
		before = page.Next
	}
}

// add appends the next older part of an account's history to a list.
func add(entries []Entry, found client.HistoryEntry, account chain.Address) []Entry {
	e := Entry{Kind: client.HistoryMined, Amount: found.Reward, Blocks: 1}
	if !found.Transaction.IsZero() {
		e = entryOf(found.ID, found.Transaction, account)
	} else if n := len(entries); n > 0 && entries[n-1].takesReward() {
		entries[n-1].Amount += found.Reward
		entries[n-1].Blocks++
		return entries
	}
	e.Height = found.Height
	e.Timestamp = found.Timestamp
	return append(entries, e)
}

func (e Entry) takesReward() bool { return e.Kind == client.HistoryMined && e.Blocks < maxRewardBlocks }

func entryOf(id chain.Hash, tx client.Transaction, account chain.Address) Entry {
	e := Entry{Kind: client.HistorySent, ID: id, Counterparty: tx.To, Amount: tx.Amount, Fee: tx.Fee}
	switch {
	case tx.From != account:
		e.Kind = client.HistoryReceived
		e.Counterparty = tx.From
	case tx.To == account:
		e.Kind = kindSelf
	}
	if tx.To != "" {
		e.Data = tx.Data
	}
	return e
}
