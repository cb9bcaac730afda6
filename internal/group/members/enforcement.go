package members

import (
	"bytes"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/problems"
)

// The reasons why a peer does not get the chain. The peer reads them as the answer to its requests.
var (
	// ErrNoList means that the peer has no list, although this node has sent one.
	ErrNoList = errors.New("only a node with the member list gets the chain: restart " + problems.WithMemberList)
	// ErrOtherList means that the peer's list has another owner, and that the validators have never named one.
	ErrOtherList = errors.New("the two nodes have member lists of different owners")

	errNoOwnList = errors.New("this node still waits for the member list")
)

// checkEnforced returns nil if the message of a peer, which this node has received, shows that the peer enforces the list.
// An older version is enough. So is the list of another owner if there are nominations, because a member that was away
// needs the chain to accept the new owner.
func (l *List) checkEnforced(m message) error {
	l.mu.Lock()
	own, state := l.doc, l.state
	l.mu.Unlock()
	if own == nil {
		return errNoOwnList
	}
	if bytes.Equal(m.list, own.Line()) {
		return nil
	}
	theirs, err := Parse(m.list, l.cfg.Genesis)
	if err != nil {
		return err
	}
	if theirs == nil {
		return ErrNoList
	}
	theirState, err := m.parseState(l.cfg.Genesis)
	if err != nil {
		return err
	}
	hasNominations := len(state.Nominations) > 0 || len(theirState.Nominations) > 0
	if theirs.Owner != own.Owner && !hasNominations {
		return ErrOtherList
	}
	return nil
}

// noteWithheld keeps why a member gets nothing of the chain, and logs each new reason that its operator can remove.
func (l *List) noteWithheld(id peer.ID, failure error) {
	before, _ := l.withheld.Swap(id, failure)
	switch {
	case before == failure:
	case errors.Is(failure, ErrNoList):
		l.cfg.Logger.Warn("a member has no member list, so it gets nothing of the chain",
			"peer", id, "fix", "ask its operator to restart it "+problems.WithMemberList)
	case errors.Is(failure, ErrOtherList):
		l.cfg.Logger.Warn("a member has the list of another owner, so it gets nothing of the chain", "peer", id, "fix", problems.SecondListFix)
	}
}

// Withheld returns the members that get nothing of the chain for a reason, which is ErrNoList or ErrOtherList. It knows
// only of members that were connected in this run, and goes by their last answer.
func (l *List) Withheld(reason error) (ids []peer.ID) {
	for key, failure := range l.withheld.Range {
		if id := key.(peer.ID); errors.Is(failure.(error), reason) && l.Admits(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
