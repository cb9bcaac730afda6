package sync

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// On a chain without validators, the operator can pin a block (protocol §7). A chain is then better only if its headers
// contain that block, so sync fetches no block of any other chain, however long or heavy that is. The peer of such a
// chain is not to blame, because it may have no pin. Its headers are checked again after maxWait, from where they ended.
// While the ledger lacks the block, every chain that contains it is better, however little work it has.

// errLacksPin ends the check of a chain without the pinned block.
var errLacksPin = fmt.Errorf("the chain lacks the pinned block: %w", errOvertaken)

// mayBeBetter reports whether a peer's chain is worth its headers. Without more work, that is so only while the pin is
// missing, and the peer's tip is neither stored nor checked already. So a mistyped pin costs one check for each such tip.
func (s *Syncer) mayBeBetter(p Peer, own chain.Head) bool {
	if p.Head.Better(own) {
		return true
	}
	l, _ := s.lacking.Peek(p.ID)
	return l.tip != p.Head.Tip.Hash && s.isUnknownWhilePinIsMissing(p.Head.Tip.Hash)
}

// MayHoldPin reports whether the ledger lacks its pin, and has yet to learn whether a peer with this tip can supply it.
func (s *Syncer) MayHoldPin(id peer.ID, tip chain.Hash) bool {
	return s.isUnknownWhilePinIsMissing(tip) && !s.hasLackedPin(Peer{ID: id})
}

func (s *Syncer) isUnknownWhilePinIsMissing(tip chain.Hash) bool {
	if _, isMissing := s.ledger.Pin(); !isMissing {
		return false
	}
	isStored, err := s.ledger.Has(tip)
	return err == nil && !isStored
}

// noteLacksPin passes over the peer of h for a while.
func (s *Syncer) noteLacksPin(h *headerSync) {
	h.isSuspended = true
	s.lacking.Add(h.peer.ID, lack{until: s.cfg.Now().Add(maxWait), isPin: true, seeksPin: h.seeksPin, tip: h.peer.Head.Tip.Hash})
	s.cfg.OnChange()
}

// forgetRefusals clears the record of the peers that have come over to the pinned chain, which ends in tip. Otherwise they
// would count as refused again whenever they are a block ahead.
func (s *Syncer) forgetRefusals(tip chain.Hash) {
	if _, isMissing := s.ledger.Pin(); isMissing || s.lacking.Len() == 0 {
		return
	}
	for _, p := range s.net.Peers(func(theirs chain.Head) bool { return theirs.Tip.Hash == tip }) {
		if s.hasLackedPin(p) {
			s.lacking.Remove(p.ID)
		}
	}
}

// hasLackedPin reports whether the last headers of a peer lacked the pinned block. The node does not wait for such a
// peer, even while it checks them again.
func (s *Syncer) hasLackedPin(p Peer) bool {
	l, _ := s.lacking.Peek(p.ID)
	return l.isPin
}

// Refused returns the connected peers that claim more work, and whose headers have lacked the pinned block, sorted by id.
func (s *Syncer) Refused() []Peer {
	tip := s.ledger.Tip()
	better := s.net.Peers(func(theirs chain.Head) bool { return theirs.Better(tip.Head()) })
	refused := slices.DeleteFunc(better, func(p Peer) bool { return !p.Online || !s.hasLackedPin(p) })
	slices.SortFunc(refused, func(a, b Peer) int { return cmp.Compare(a.ID, b.ID) })
	return refused
}

// nextPinCheck returns next, or the time at which a peer is due to be asked for the pinned block again if that is earlier.
// Nothing else would wake sync if the peer has got the block meanwhile, and its chain rests. Zero means never.
func (s *Syncer) nextPinCheck(p Peer, next time.Time) time.Time {
	l, _ := s.lacking.Peek(p.ID)
	if l.isPin && (next.IsZero() || l.until.Before(next)) {
		return l.until
	}
	return next
}
