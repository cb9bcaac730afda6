// Package payments lists what an account has sent, received and mined, from the mempool, the best chain and the reorgs
// of a node. It also finds a lost payment by its ID, and fetches the balances of many accounts.
package payments

import (
	"cmp"
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	historyPage  = 100    // the most entries that a node returns at once
	poolPage     = 1000   // the most pending transactions that a node lists
	revertedPage = 10_000 // the most reverted transactions that a node lists

	// maxRewardBlocks is the most blocks whose rewards share an entry. It bounds the requests for a miner with a long history.
	maxRewardBlocks = 1000
)

// kindSelf is the kind of a payment from an account to itself, which costs only its fee.
const kindSelf client.HistoryKind = "self"

// Node is the part of a client.Client that List needs.
type Node interface {
	ReorgNode
	AccountPending(ctx context.Context, a chain.Address, limit int) (*client.AccountPending, error)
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
	IsReverted    bool               `json:"reverted,omitempty"` // it is lost, and its height and time are those of the reverted block
}

// History has the latest entries of an account.
type History struct {
	Entries []Entry `json:"history"` // the pending ones first, and the latest first among both
	HasMore bool    `json:"more"`

	// Reverted has the transactions that reorgs have lost during the period of Entries, the latest first. They are kept
	// apart, so that no script takes them for paid.
	Reverted []Entry `json:"reverted,omitempty"`

	// Unsearched counts the transactions in the mempool that the node has not listed. Some may be the account's.
	Unsearched int `json:"unsearched_pending,omitempty"`

	// MayLackReverted says that the node has reverted more than the search covers. See SearchLimits.
	MayLackReverted bool `json:"unsearched_reverted,omitempty"`
}

// Merged returns the entries with the reverted ones between them. At the same height, a reverted one is the older.
func (h History) Merged() []Entry {
	var merged []Entry
	reverted := h.Reverted
	for _, e := range h.Entries {
		for !e.IsPending && len(reverted) > 0 && reverted[0].Height > e.Height {
			merged = append(merged, reverted[0])
			reverted = reverted[1:]
		}
		merged = append(merged, e)
	}
	return append(merged, reverted...)
}

// Limits say where a list of entries ends.
type Limits struct {
	Entries int
	Rewards int // the most blocks whose rewards are listed, in all entries together; 0 is no limit
}

// List returns the latest entries of an account, up to the first limit that it reaches. It asks each source for one entry
// more than the limit, which shows whether there are more.
func List(ctx context.Context, node Node, account chain.Address, limits Limits) (History, error) {
	// The mempool comes first, so that a transaction that is mined meanwhile appears in both answers instead of neither.
	pending, err := pendingOf(ctx, node, account, min(limits.Entries, poolPage-1)+1)
	if err != nil {
		return History{}, err
	}
	included, unlisted, err := listIncluded(ctx, node, account, limits)
	if err != nil {
		return History{}, err
	}
	query := client.RevertedQuery{Account: account, Above: unlisted, Limit: min(limits.Entries, revertedPage-1) + 1}
	reverted, err := searchReverted(ctx, node, query)
	if err != nil {
		return History{}, err
	}
	status, err := node.Status(ctx)
	if err != nil {
		return History{}, err
	}

	isListed := map[chain.Hash]bool{}
	for i, e := range included {
		isListed[e.ID] = true
		included[i].Confirmations = status.Height - min(status.Height, e.Height) + 1
		included[i].IsFinal = status.Final != nil && e.Height <= status.Final.Height
	}
	entries := []Entry{}
	for _, p := range pending.Transactions {
		if !isListed[p.ID] {
			isListed[p.ID] = true
			entries = append(entries, pendingEntry(p, account))
		}
	}
	var lost []Entry
	for _, r := range reverted.Transactions {
		switch {
		case isListed[r.ID]:
		case r.State == client.StatePending: // The list of the mempool has ended before it, or is older than its reorg.
			entries = append(entries, pendingEntry(client.PoolEntry{ID: r.ID, Transaction: r.Transaction, Seen: r.RevertedAt}, account))
		default:
			lost = append(lost, lostEntry(r, account))
		}
	}
	slices.SortStableFunc(lost, func(a, b Entry) int { return cmp.Compare(b.Height, a.Height) })
	entries = append(entries, included...)
	unsearched := pending.Unsearched
	if len(pending.Transactions) <= limits.Entries { // It is not the limit that has ended that list.
		unsearched += pending.Count - len(pending.Transactions)
	}
	return History{
		Entries:         entries[:min(len(entries), limits.Entries)],
		Reverted:        lost[:min(len(lost), limits.Entries)],
		HasMore:         unlisted > 0 || max(len(entries), len(lost)) > limits.Entries,
		Unsearched:      unsearched,
		MayLackReverted: !reverted.Complete && len(reverted.Transactions) < query.Limit,
	}, nil
}

func pendingEntry(p client.PoolEntry, account chain.Address) Entry {
	e := entryOf(p.ID, p.Transaction, account)
	e.Timestamp = uint64(p.Seen.UnixMilli())
	e.IsPending = true
	e.IsStranded = p.Waiting
	return e
}

func lostEntry(r client.RevertedEntry, account chain.Address) Entry {
	e := entryOf(r.ID, r.Transaction, account)
	e.Height = r.Was.Height
	e.Timestamp = r.Timestamp
	e.IsReverted = true
	return e
}

// listIncluded returns the account's entries on the best chain, the latest first. unlisted is the height of the first
// transaction or reward beyond the limits, or 0 if there is none. The list may end with the beginning of one entry too many.
func listIncluded(ctx context.Context, node Node, account chain.Address, limits Limits) (entries []Entry, unlisted uint64, err error) {
	fetched := 0
	rewards := 0
	for before := ""; ; {
		// Rewards share an entry, so a page grows by as many as have not made an entry of their own so far.
		missing := min(limits.Entries-len(entries), historyPage) + 1
		page, err := node.History(ctx, account, before, min(missing+fetched-len(entries), historyPage))
		if err != nil {
			return nil, 0, err
		}
		fetched += len(page.Entries)
		for _, found := range page.Entries {
			if found.Transaction.IsZero() {
				rewards++
			}
			if limits.Rewards > 0 && rewards > limits.Rewards {
				return entries, found.Height, nil
			}
			entries = add(entries, found, account)
			if len(entries) > limits.Entries {
				return entries, found.Height, nil
			}
		}
		if page.Next == "" {
			return entries, 0, nil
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
