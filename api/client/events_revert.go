package client

import (
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

// A node can revert only the blocks that it has. If a stream changes to a node that has never seen its last
// blocks, the client has to revert those itself, so it keeps the events for that.

const (
	maxTrail             = 1000   // blocks that a stream can revert by itself
	maxTrailTransactions = 20_000 // of an account in these blocks; the last block may exceed it
)

// trail has the events that would revert the last blocks up to a stream's position, the oldest first.
type trail struct {
	reverts      []Event
	transactions int // in the reverts of an account's stream
}

// push adds a block of which the stream has sent either the whole or an account's part.
func (t *trail) push(b *chain.Block, part *AccountBlock) {
	revert := Event{Kind: EventRevert}
	if part != nil {
		own := *part // The caller may change what it gets.
		own.Transactions = slices.Clone(part.Transactions)
		revert.Account = &own
		revert.At = chain.Cursor{Height: part.Height - 1, Hash: part.PrevHash}
	} else {
		revert.Header = new(b.Header) // A pointer into the block would keep its transactions.
		revert.At = chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}
	}
	t.reverts = append(t.reverts, revert)
	t.transactions += transactionsIn(revert)
	for len(t.reverts) > maxTrail || len(t.reverts) > 1 && t.transactions > maxTrailTransactions {
		t.transactions -= transactionsIn(t.reverts[0])
		t.reverts[0] = Event{}
		t.reverts = t.reverts[1:]
	}
}

// pop removes the last block, and returns its revert.
func (t *trail) pop() Event {
	last := t.reverts[len(t.reverts)-1]
	t.reverts = t.reverts[:len(t.reverts)-1]
	t.transactions -= transactionsIn(last)
	return last
}

func transactionsIn(revert Event) int {
	if revert.Account == nil {
		return 0
	}
	return len(revert.Account.Transactions)
}

// followTrail keeps the trail in step with an event.
func (s *subscription) followTrail(e Event) {
	switch {
	case e.Kind == EventBlock:
		s.trail.push(e.Block, e.Account)
	case e.Kind == EventFinal:
		s.final = e.Final
	case e.Kind == EventRevert && len(s.trail.reverts) > 0:
		s.trail.pop()
	}
}

// beginTrail reads the headers above the settled block, since the stream may begin at one that is given up later.
// After a recovery, which may be a lone one, that also holds for settled blocks.
func (s *subscription) beginTrail(ctx context.Context, node *Client, view chainview.View) {
	settled := view.Settled.Height
	if view.Recoveries != "" {
		settled = 0
	}
	if len(s.trail.reverts) > 0 || s.at.Height <= settled || !s.wantsBlocks() {
		return
	}
	count := min(s.at.Height-settled, maxTrail)
	headers, _ := node.Headers(unconfirmed(ctx), s.at.Height-count+1, int(count)) // Without them, the stream works as long as its node does.
	at := s.at
	for _, h := range slices.Backward(headers) {
		if h.Cursor() != at {
			return
		}
		at = chain.Cursor{Height: h.Height - 1, Hash: h.PrevHash}
	}
	for _, h := range headers {
		b := &chain.Block{Header: *h}
		if s.filter.Account == "" {
			s.trail.push(b, nil)
		} else if part := s.fetchPart(ctx, node, b); part != nil {
			s.trail.push(nil, part)
		} else {
			s.trail = trail{} // It must have no gap.
		}
	}
}

// fetchPart returns the account's part of a block of which the stream has only the header, or nil. Whole blocks are
// large, so it fetches only the last few, and only if the client has another node to change to.
func (s *subscription) fetchPart(ctx context.Context, node *Client, b *chain.Block) *AccountBlock {
	if b.TxCount == 0 {
		return NewAccountBlock(b, s.filter.Account)
	}
	if s.client.list == nil || s.at.Height-b.Height >= SettledConfirmations {
		return nil
	}
	whole, err := node.Block(unconfirmed(ctx), b.Hash.String())
	if err != nil || whole.Hash != b.Hash {
		return nil
	}
	return NewAccountBlock(whole, s.filter.Account)
}

func (s *subscription) wantsBlocks() bool {
	return len(s.kinds) == 0 || slices.Contains(s.kinds, EventBlock)
}

// revertUnknown moves the stream back to the last block that a node has too, and reports whether there is one.
func (s *subscription) revertUnknown(ctx context.Context, node *Client) (bool, error) {
	if !s.wantsBlocks() && s.hasStarted { // No event depends on the position.
		return s.restartAtTip(ctx, node)
	}
	reverts := s.trail.reverts
	if len(reverts) == 0 {
		return false, nil
	}
	theirs, err := node.Headers(unconfirmed(ctx), reverts[0].At.Height, len(reverts))
	if err != nil {
		return false, err
	}
	common := 0 // how many blocks of the trail have a parent that the node has
	for common < len(theirs) && theirs[common].Hash == reverts[common].At.Hash {
		common++
	}
	for common > 0 && len(s.trail.reverts) >= common {
		revert := s.trail.pop()
		s.at = revert.At
		if !s.yield(revert) {
			return false, errStopped
		}
	}
	return common > 0, nil
}

// restartAtTip drops the position of a stream without blocks. A single address has to show that it still has the
// last final block, because it may have been started again with another chain.
func (s *subscription) restartAtTip(ctx context.Context, node *Client) (bool, error) {
	if s.client.list == nil {
		headers, err := node.Headers(unconfirmed(ctx), s.final.Height, 1)
		if len(headers) == 0 || headers[0].Hash != s.final.Hash {
			return false, err
		}
	}
	s.at = chain.Cursor{}
	return true, nil
}
