package sync

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// On a chain without validators, the operator can pin a block (protocol §7). A chain is then better only if its headers
// contain that block, so sync fetches no block of any other chain, however long or heavy that is. The peer of such a
// chain is not to blame, because it may have no pin. Its headers are checked again after maxWait, from where they ended.

// errLacksPin ends the check of a chain without the pinned block.
var errLacksPin = fmt.Errorf("the chain lacks the pinned block: %w", errOvertaken)

// pin returns the pinned block, or zero. Until the ledger has that block, its height is above every other.
func (s *Syncer) pin() chain.Cursor {
	if s.cfg.Rules.Params.Validators != nil {
		return chain.Cursor{}
	}
	return s.ledger.Required()
}

// noteLacksPin passes over the peer of h for a while.
func (s *Syncer) noteLacksPin(h *headerSync) {
	h.isSuspended = true
	s.lacking.Add(h.peer.ID, lack{
		required: h.pin, certified: h.certified, claimed: h.peer.Head.Final.Height, until: s.cfg.Now().Add(maxWait), isPin: true,
	})
	s.cfg.OnChange()
}

// hasLackedPin reports whether the last headers of a peer lacked the pinned block. The node does not wait for such a
// peer, even while it checks them again.
func (s *Syncer) hasLackedPin(p Peer) bool {
	l, _ := s.lacking.Peek(p.ID)
	return l.isPin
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
