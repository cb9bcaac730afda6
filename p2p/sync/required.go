package sync

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// While a quorum has notarized a block, the ledger adopts no chain without it (protocol §12.6). So
// sync neither fetches such a chain nor waits for it. Its peer is not to blame.

// requirer is a Ledger of a chain that can have validators.
type requirer interface {
	// Required returns the block that the best chain must contain.
	Required() chain.Cursor
}

// lack says that the chain of a peer did not contain the required block.
type lack struct {
	required chain.Cursor
	until    time.Time // then the peer's headers are checked again
}

func (s *Syncer) required() chain.Cursor {
	if l, ok := s.ledger.(requirer); ok {
		return l.Required()
	}
	return chain.Cursor{}
}

// displacesRequired reports whether a peer has another header in place of the required block, and
// no later final block. It remembers such a peer.
func (s *Syncer) displacesRequired(p Peer, header *chain.Header) bool {
	required := s.required()
	if header.Height != required.Height || header.Hash == required.Hash {
		return false
	}
	switch final := s.ledger.Tip().Final; {
	case p.Head.Final.Height < final.Height:
		return true // a block became final meanwhile, so its claim is no longer better
	case p.Head.Final.Height > final.Height || required == final:
		return false
	}
	s.lacking.Add(p.ID, lack{required, s.cfg.Now().Add(retryAfter)})
	s.cfg.OnChange()
	return true
}

// lacksRequired reports whether displacesRequired has lately found a peer on another branch.
func (s *Syncer) lacksRequired(id peer.ID) bool {
	l, ok := s.lacking.Peek(id)
	return ok && l.required == s.required() && s.cfg.Now().Before(l.until)
}
