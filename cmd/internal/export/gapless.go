// Package export reads transactions from a node for use elsewhere: all that one key sent in a period,
// for an auditor, and a stream of final records, for a database.
package export

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// pageSize is the largest page that a node returns.
const pageSize = 100

// Gapless selects the transactions that one key sent in a period, and one more on each side of the
// period. Their nonces are consecutive, so their receipts prove that none is missing.
type Gapless struct {
	Node         *client.Client
	Key          chain.Address
	Since, Until time.Time // of the block, both included; zero is no bound

	// Await blocks until a transaction is settled, and returns its receipt.
	Await func(ctx context.Context, id chain.Hash) (*chain.Receipt, error)
}

// Range describes the transactions that Gapless has selected.
type Range struct {
	Key          chain.Address `json:"key"`
	Transactions int           `json:"transactions"`
	InPeriod     int           `json:"in_period"`
	FirstNonce   uint64        `json:"first_nonce"`
	LastNonce    uint64        `json:"last_nonce"`
	Closed       bool          `json:"closed"` // the last transaction is later than the period
}

// ErrNoTransactions means that the node has no transaction of the key in its chain.
var ErrNoTransactions = errors.New("no transaction")

// Each passes the transactions to take, the latest first. It waits until the latest one is settled,
// which settles all of them. Without Until, that is the last one that the key had sent at the call.
func (g Gapless) Each(ctx context.Context, take func(client.HistoryEntry) error) (Range, error) {
	last, err := g.settledLast(ctx)
	if err != nil {
		return Range{}, err
	}
	r := Range{Key: g.Key, LastNonce: last.Transaction.Nonce, Closed: g.isLater(last)}
	want := r.LastNonce
	for e, err := range SentBefore(ctx, g.Node, g.Key, behind(last.Location)) {
		if err != nil {
			return r, err
		}
		if e.Transaction.Nonce != want {
			break
		}
		if err := take(e); err != nil {
			return r, err
		}
		r.Transactions, r.FirstNonce = r.Transactions+1, want
		if !g.isEarlier(e) && !g.isLater(e) {
			r.InPeriod++
		}
		if want == 0 || g.isEarlier(e) {
			return r, nil
		}
		want--
	}
	return r, fmt.Errorf("the node at %s does not list the transaction of %s with nonce %d: try again, or ask another node", g.Node.Redacted(), g.Key, want)
}

func (g Gapless) isEarlier(e client.HistoryEntry) bool {
	return !g.Since.IsZero() && int64(e.Timestamp) < g.Since.UnixMilli()
}

func (g Gapless) isLater(e client.HistoryEntry) bool {
	return !g.Until.IsZero() && int64(e.Timestamp) > g.Until.UnixMilli()
}

// settledLast returns the last transaction of the selection, once it is settled. If a reorg has
// moved it to another block meanwhile, its time has changed, and the search begins again.
func (g Gapless) settledLast(ctx context.Context) (client.HistoryEntry, error) {
	for {
		last, err := g.last(ctx)
		if err != nil {
			return last, err
		}
		receipt, err := g.Await(ctx, last.ID)
		if err != nil || receipt.Header.Hash == last.Block {
			return last, err
		}
	}
}

// last returns the key's first transaction after the period, or else its latest one.
func (g Gapless) last(ctx context.Context) (last client.HistoryEntry, err error) {
	start, err := g.searchStart(ctx)
	if err != nil {
		return last, err
	}
	for e, err := range SentBefore(ctx, g.Node, g.Key, start) {
		switch {
		case err != nil:
			return last, err
		case g.isLater(e):
			last = e
		case last.Transaction.IsZero():
			return e, nil
		default:
			return last, nil
		}
	}
	if last.Transaction.IsZero() {
		return last, fmt.Errorf("the node at %s has %w of %s", g.Node.Redacted(), ErrNoTransactions, g.Key)
	}
	return last, nil
}

// searchStart returns the position behind the key's first record after the period, or "" for the tip.
// A history can only be read backwards, and this spares reading all that the key has sent since.
func (g Gapless) searchStart(ctx context.Context) (string, error) {
	if g.Until.IsZero() || g.Until.After(time.Now()) {
		return "", nil
	}
	for page, err := range g.Node.RecordPages(ctx, client.RecordQuery{From: g.Key, Since: g.Until.Add(time.Millisecond), Limit: 1}) {
		switch {
		case err != nil:
			return "", err
		case len(page.Records) > 0:
			return behind(page.Records[0].Location), nil
		}
	}
	return "", nil
}

// behind returns the position that follows a location in its block.
func behind(at client.Location) string { return fmt.Sprintf("%d:%d", at.Height, at.Index+1) }

// SentBefore iterates over what the key sent before a position, the latest first. An error ends it.
func SentBefore(ctx context.Context, node *client.Client, key chain.Address, position string) iter.Seq2[client.HistoryEntry, error] {
	return func(yield func(client.HistoryEntry, error) bool) {
		for before := position; ; {
			page, err := node.History(ctx, key, before, pageSize)
			if err == nil && page.Next != "" && page.Next == before {
				err = fmt.Errorf("the node at %s gives the page before %.40q as its own next page", node.Redacted(), before)
			}
			if err != nil {
				yield(client.HistoryEntry{}, err)
				return
			}
			for _, e := range page.Entries {
				if !e.Transaction.IsZero() && e.Transaction.From == key && !yield(e, nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			before = page.Next
		}
	}
}
