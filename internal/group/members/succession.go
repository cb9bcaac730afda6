package members

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxInheritedVersion is the version at which a new owner counts from 1 again. Otherwise a stolen
// key of the old owner could use up all versions.
const maxInheritedVersion = 1 << 48

// State returns the validators and their nominations. The caller must not change its maps.
func (l *List) State() State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// Nominate signs that this validator wants a member or a validator to own the group. It replaces
// the validator's earlier nomination. Its version is the time now, so it also replaces one that
// the node has lost with its disk.
func (l *List) Nominate(owner chain.Address, now time.Time) error {
	l.lock()
	defer l.unlock()
	if err := l.requireDocument(); err != nil {
		return err
	}
	if err := l.followValidators(); err != nil {
		return err
	}
	if len(l.state.Validators) == 0 {
		return fmt.Errorf("%w: only validators can name an owner, and this chain has none", ErrChange)
	}
	if l.state.Validators[l.cfg.Self] == 0 {
		return fmt.Errorf("%w: only validators can name an owner, and this node is none; lp2pnode validator list shows them", ErrChange)
	}
	if !contains(l.doc.Members, owner) && !l.state.admits(owner) {
		return fmt.Errorf("%w: %s is neither a member nor a validator; choose one from lp2pnode member list", ErrChange, owner)
	}
	if err := l.nominate(owner, uint64(max(0, now.UnixMilli()))); err != nil {
		return err
	}
	return l.takeOver()
}

// refresh applies a change of the validators.
func (l *List) refresh() error {
	l.lock()
	defer l.unlock()
	if l.doc == nil {
		return nil
	}
	if err := l.followValidators(); err != nil {
		return err
	}
	return l.takeOver()
}

// owner returns whose lists this node accepts. The caller holds mu, as for all methods below.
func (l *List) owner() chain.Address {
	if named := l.state.named(); named != "" && l.current {
		return named
	}
	return l.doc.Owner
}

// followValidators takes the validators of the chain, unless the node has known newer ones.
func (l *List) followValidators() error {
	final, _ := l.cfg.Validators()
	if current := l.state.reachedBy(final); current != l.current {
		l.current = current
		l.notify()
	}
	wasNamed := l.state.Power()[l.doc.Owner] > 0
	if l.current && !maps.Equal(final.Validators, l.state.Validators) {
		if err := l.setState(l.state.withValidators(final.Seq, final.Validators)); err != nil {
			return err
		}
	}
	if _, has := l.state.Nominations[l.cfg.Self]; wasNamed && !has || l.unconfirmed {
		return l.confirmOwner()
	}
	return nil
}

// confirmOwner makes a validator name the present owner. So a member that was offline finds a
// quorum for the owner even after all validators who chose it were replaced. The version is the
// lowest possible, so that a later choice of the operator wins.
func (l *List) confirmOwner() error {
	l.unconfirmed = false
	if l.state.Validators[l.cfg.Self] == 0 || l.state.Nominations[l.cfg.Self].Owner == l.doc.Owner {
		return nil
	}
	err := l.nominate(l.doc.Owner, 0)
	if errors.Is(err, errUnsigned) {
		l.unconfirmed = true // the next refresh tries again
		return nil
	}
	return err
}

func (l *List) nominate(owner chain.Address, minVersion uint64) error {
	n := Nomination{Owner: owner, Version: max(minVersion, l.state.Nominations[l.cfg.Self].Version+1)}
	signature, err := l.signature(n.signedBytes(l.cfg.Genesis))
	if err != nil {
		return err
	}
	n.Signature, l.unconfirmed = signature, false
	return l.setState(l.state.withNomination(l.cfg.Self, n))
}

// merge takes a peer's newer nominations of the present validators.
func (l *List) merge(theirs State) error {
	next := l.state
	for from, n := range theirs.Nominations {
		if next.Validators[from] > 0 && n.replaces(next.Nominations[from]) {
			next = next.withNomination(from, n)
		}
	}
	if maps.Equal(next.Nominations, l.state.Nominations) {
		return nil
	}
	return l.setState(next)
}

// takeOver signs the first list of this node, if the validators have named it. The members stay,
// and the invitations of the old owner end.
func (l *List) takeOver() error {
	if l.owner() != l.cfg.Self || l.doc.Owner == l.cfg.Self {
		return nil
	}
	all := l.doc.Members
	if at, found := slices.BinarySearch(all, l.cfg.Self); !found && len(all) < MaxMembers {
		all = slices.Insert(slices.Clone(all), at, l.cfg.Self)
	}
	return l.sign(Document{Invited: []chain.Address{}, Members: all, Owner: l.cfg.Self, Version: l.doc.Version % maxInheritedVersion})
}

// setState saves a new state and then uses it.
func (l *List) setState(next State) error {
	if err := l.cfg.SaveState(next.Line()); err != nil {
		return fmt.Errorf("save the state of the permissioned network: %w", err)
	}
	l.state = next
	l.notify()
	return nil
}
