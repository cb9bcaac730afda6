package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/lp2pnode/lp2pnode/chain"
)

// AccountBlock is the data of EventBlock and EventRevert in the stream of one account.
type AccountBlock struct {
	Height       uint64               `json:"height"`
	Hash         chain.Hash           `json:"hash"`
	PrevHash     chain.Hash           `json:"prev_hash"`
	Timestamp    uint64               `json:"timestamp"`
	Transactions []AccountTransaction `json:"transactions"` // that the account has sent or received, in the order of the block
}

// AccountTransaction is a transaction with its id instead of its signature.
type AccountTransaction struct {
	ID     chain.Hash    `json:"id"`
	From   chain.Address `json:"from"`
	To     chain.Address `json:"to"`
	Amount uint64        `json:"amount"`
	Fee    uint64        `json:"fee"`
	Nonce  uint64        `json:"nonce"`
	Data   string        `json:"data"`
}

// EventFilter narrows a stream of events. Its zero value leaves the stream as it is.
type EventFilter struct {
	// Account limits the transactions to those of an address. Blocks and reverts then have Event.Account instead of a block
	// or header. That is the node's word, and the client cannot revert such a block by itself at another node.
	Account chain.Address
	// Confirmations holds a block back until it has so many. A block that leaves the best chain earlier causes no event.
	Confirmations uint64
}

// FilteredEvents is Events with a filter.
func (c *Client) FilteredEvents(ctx context.Context, from chain.Cursor, filter EventFilter, kinds ...EventKind) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		s := &subscription{client: c, kinds: kinds, filter: filter, at: from}
		s.yield = func(e Event) bool { return e.Kind == EventStart || yield(e, nil) }
		if err := s.run(ctx); !errors.Is(err, errStopped) {
			yield(Event{}, err)
		}
	}
}

// parseOfAccount is parse for the stream of one account.
func (m *Message) parseOfAccount(at chain.Cursor) (Event, error) {
	if m.Event != EventBlock && m.Event != EventRevert {
		return m.parse(at)
	}
	b := &AccountBlock{}
	if err := json.Unmarshal(m.Data, b); err != nil {
		return Event{}, err
	}
	before, after := chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}, chain.Cursor{Height: b.Height, Hash: b.Hash}
	if m.Event == EventRevert {
		before, after = after, before
	}
	if before != at || m.ID != EventID(after) {
		return Event{}, fmt.Errorf("block %s with id %.100q does not continue from %s", b.Hash, m.ID, EventID(at))
	}
	return Event{Kind: m.Event, At: after, Account: b}, nil
}
