package sync

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// While a quorum has notarized a block, the ledger adopts no chain without it (protocol §12.6). So
// sync neither fetches such a chain nor waits for it. Its peer is not to blame, and neither is
// a peer that does not have the block of the newest certificate yet.

// lack says that the chain of a peer did not contain the required or the certified block. The
// peer's headers are checked again when one of these changes, or when it claims a later final block.
type lack struct {
	required  chain.Cursor
	certified chain.Cursor
	claimed   uint64    // the height of the peer's final block
	until     time.Time // then they are checked again in any case

	isPin    bool       // the chain lacked the pinned block instead (pin.go)
	seeksPin bool       // so did this node
	tip      chain.Hash // that the peer claimed for that chain
}

// displacesRequired reports whether a peer has another header in place of the required block, and
// no later final block. It remembers such a peer.
func (s *Syncer) displacesRequired(p Peer, header *chain.Header) bool {
	required := s.ledger.Required()
	if header.Height != required.Height || header.Hash == required.Hash {
		return false
	}
	switch final := s.ledger.Tip().Final; {
	case p.Head.Final.Height < final.Height:
		return true // a block became final meanwhile, so its claim is no longer better
	case p.Head.Final.Height > final.Height || required == final:
		return false
	}
	s.noteLack(p, required, s.ledger.Certified())
	return true
}

// noteLack remembers that a peer's headers were of no use while these blocks were required and certified.
func (s *Syncer) noteLack(p Peer, required, certified chain.Cursor) {
	s.lacking.Add(p.ID, lack{required: required, certified: certified, claimed: p.Head.Final.Height, until: s.cfg.Now().Add(retryAfter)})
	s.cfg.OnChange()
}

// stillLacks reports whether a peer's headers were lately of no use, and nothing has changed since.
func (s *Syncer) stillLacks(p Peer) bool {
	l, ok := s.lacking.Peek(p.ID)
	if !ok || !s.cfg.Now().Before(l.until) {
		return false
	}
	if _, seeksPin := s.ledger.Pin(); l.isPin {
		return l.seeksPin == seeksPin
	}
	return l.required == s.ledger.Required() && l.certified == s.ledger.Certified() && p.Head.Final.Height <= l.claimed
}
