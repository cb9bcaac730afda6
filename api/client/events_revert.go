package client

import (
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

// A node can revert only the blocks that it has. If a stream changes to a node that has never seen its last
// blocks, the client has to revert those itself, so it keeps their headers.

// maxTrail is how many blocks a stream can revert by itself.
const maxTrail = 1000

// followTrail keeps the trail in step with an event.
func (s *subscription) followTrail(e Event) {
	switch {
	case e.Block != nil:
		header := e.Block.Header // A pointer into the block would keep its transactions.
		s.trail = append(s.trail[max(0, len(s.trail)+1-maxTrail):], &header)
	case e.Kind == EventFinal:
		s.final = e.Final
	case e.Kind == EventRevert && len(s.trail) > 0:
		s.trail = s.trail[:len(s.trail)-1]
	}
}

// beginTrail reads the headers above the settled block, since the stream may begin at one that is given up later.
// After a recovery, which may be a lone one, that also holds for settled blocks.
func (s *subscription) beginTrail(ctx context.Context, node *Client, view chainview.View) {
	settled := view.Settled.Height
	if view.Recoveries != "" {
		settled = 0
	}
	if len(s.trail) > 0 || s.at.Height <= settled || !s.wantsBlocks() || s.filter.Account != "" {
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
	s.trail = headers
}

func (s *subscription) wantsBlocks() bool {
	return len(s.kinds) == 0 || slices.Contains(s.kinds, EventBlock)
}

// revertUnknown moves the stream back to the last block that a node has too, and reports whether there is one.
func (s *subscription) revertUnknown(ctx context.Context, node *Client) (bool, error) {
	if !s.wantsBlocks() && s.hasStarted { // No event depends on the position.
		return s.restartAtTip(ctx, node)
	}
	if len(s.trail) == 0 {
		return false, nil
	}
	theirs, err := node.Headers(unconfirmed(ctx), s.trail[0].Height-1, len(s.trail))
	if err != nil {
		return false, err
	}
	common := 0 // how many headers of the trail have a parent that the node has
	for common < len(theirs) && theirs[common].Hash == s.trail[common].PrevHash {
		common++
	}
	for common > 0 && len(s.trail) >= common {
		last := s.trail[len(s.trail)-1]
		s.trail = s.trail[:len(s.trail)-1]
		s.at = chain.Cursor{Height: last.Height - 1, Hash: last.PrevHash}
		if !s.yield(Event{Kind: EventRevert, At: s.at, Header: last}) {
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
