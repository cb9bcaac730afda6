package client

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// MaxConfirmations is the largest number of confirmations for which a stream of events can wait.
const MaxConfirmations = 1_000_000

// EventFilter narrows a stream of events. Its zero value leaves the stream as it is.
type EventFilter struct {
	// Account limits the transactions to those that an address has sent or received. Blocks and reverts then have
	// Event.Account instead of a block or header. That is the node's word, because the client cannot verify a part of a block.
	Account chain.Address `json:"account,omitzero"`
	// Confirmations holds a block back until it has so many, or until it is final on a chain with validators. A block
	// that leaves the best chain earlier causes no event, and one that loses its confirmations in a reorg is reverted.
	Confirmations uint64 `json:"confirmations,omitzero"`
}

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

// NewAccountBlock returns what the stream of an account says about a block.
func NewAccountBlock(b *chain.Block, account chain.Address) *AccountBlock {
	out := &AccountBlock{Height: b.Height, Hash: b.Hash, PrevHash: b.PrevHash, Timestamp: b.Timestamp, Transactions: []AccountTransaction{}}
	for _, tx := range b.Transactions {
		if tx.From == account || tx.To == account {
			out.Transactions = append(out.Transactions, AccountTransaction{
				ID: tx.ID(), From: tx.From, To: tx.To, Amount: tx.Amount, Fee: tx.Fee, Nonce: tx.Nonce, Data: tx.Data,
			})
		}
	}
	return out
}

// FilteredEvents is [Client.Events] with a filter. A program that begins before its account's first payment, applies each
// block and undoes each revert has exactly the confirmed payments. It only has to store Event.At together with each
// change, and to pass that cursor when it starts again.
//
// The zero cursor begins after the last confirmed block. The first event is then an EventStart, whose At is the cursor
// to store. A node that does not apply the filter, such as an older one, ends the stream with an error, unless the
// client can change to another node.
func (c *Client) FilteredEvents(ctx context.Context, from chain.Cursor, filter EventFilter, kinds ...EventKind) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		if err := filter.check(); err != nil {
			yield(Event{}, err)
			return
		}
		s := &subscription{client: c, kinds: kinds, filter: filter, at: from}
		hasCursor := from != chain.Cursor{}
		s.yield = func(e Event) bool {
			if e.Kind == EventStart && hasCursor {
				return true
			}
			hasCursor = true
			return yield(e, nil)
		}
		if err := s.run(ctx); !errors.Is(err, errStopped) {
			yield(Event{}, err)
		}
	}
}

// check refuses a filter that every node would refuse.
func (f EventFilter) check() error {
	if f.Confirmations > MaxConfirmations {
		return fmt.Errorf("want at most %d confirmations, got %d", MaxConfirmations, f.Confirmations)
	}
	if _, err := chain.ParseAddress(string(f.Account)); err != nil && f.Account != "" {
		return fmt.Errorf("the account of the filter: %w", err)
	}
	return nil
}

// isAcknowledgedBy reports whether the first message of a connection shows that the node applies the filter. The blocks
// themselves would not show that they lack confirmations.
func (f EventFilter) isAcknowledgedBy(first *Message) bool {
	if f == (EventFilter{}) {
		return true
	}
	var applied EventFilter
	return first.Event == EventStart && json.Unmarshal(first.Data, &applied) == nil && applied == f
}

// onlyFilterMayBeRefused reports whether the stream has a filter, and its request has nothing else that a node could refuse.
func (s *subscription) onlyFilterMayBeRefused() bool {
	isUnknown := func(kind EventKind) bool {
		return !slices.Contains([]EventKind{EventBlock, EventTransaction, EventPeer, EventFinal}, kind)
	}
	return s.filter != EventFilter{} && !slices.ContainsFunc(s.kinds, isUnknown)
}

// cannotFilter returns the error for a node that refuses or ignores a valid filter. Its code makes a client with several
// nodes try the next one.
func cannotFilter(node *Client) error {
	return lasting(CodeNotANode, "the node at %s does not filter events by account or confirmations: "+
		"upgrade it, or let its proxy pass on the whole query", node.base)
}

// parseOfAccount is parse for the stream of one account.
func (m *Message) parseOfAccount(at chain.Cursor, account chain.Address) (Event, error) {
	if m.Event != EventBlock && m.Event != EventRevert {
		return m.parse(at)
	}
	b := &AccountBlock{}
	if err := json.Unmarshal(m.Data, b); err != nil {
		return Event{}, err
	}
	parent := chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}
	before := parent
	after := chain.Cursor{Height: b.Height, Hash: b.Hash}
	if m.Event == EventRevert {
		before = after
		after = parent
	}
	if b.Height == 0 || before != at || m.ID != EventID(after) {
		return Event{}, fmt.Errorf("block %s with id %.100q does not continue from %s", b.Hash, m.ID, EventID(at))
	}
	for _, tx := range b.Transactions {
		if tx.From != account && tx.To != account {
			return Event{}, fmt.Errorf("transaction %s is not one of the account %s", tx.ID, account)
		}
	}
	return Event{Kind: m.Event, At: after, Account: b}, nil
}
