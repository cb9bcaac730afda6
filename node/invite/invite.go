package invite

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// MaxInvitations is how many invitations a node keeps.
	MaxInvitations = 256
	// MaxUses is how many nodes can join with one invitation.
	MaxUses = 1000
	// MaxTime is how long an invitation can be valid.
	MaxTime = 365 * 24 * time.Hour
	// keepFor is how long an invitation stays in the list after its end, so that late
	// joiners learn why they cannot join.
	keepFor = 30 * 24 * time.Hour
)

// Invitation is what the inviter keeps of a token. It does not keep the secret.
type Invitation struct {
	ID     peer.ID   `json:"id"` // of the secret's key
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until"`
	Uses   int       `json:"uses"`   // how many nodes may join
	Joined []peer.ID `json:"joined"` // the nodes that have joined

	lastUsed time.Time // when the last of them joined; not saved
}

// Config is what a List needs.
type Config struct {
	Invitations []Invitation             // from an earlier run
	Save        func([]Invitation) error // writes all of them
	Now         func() time.Time
}

// List holds the invitations of a node. It is safe for concurrent use.
type List struct {
	cfg Config
	mu  sync.Mutex
	all []Invitation // guarded by mu; the oldest first
}

// NewList returns a list with the invitations of an earlier run.
func NewList(cfg Config) *List { return &List{cfg: cfg, all: cfg.Invitations} }

// ErrInvalid is wrapped by errors for wrong arguments of Add.
var ErrInvalid = errors.New("invalid invitation")

// Add makes an invitation that a number of nodes can use within validFor. It returns a token without addresses.
func (l *List) Add(validFor time.Duration, uses int) (Token, Invitation, error) {
	if validFor < time.Second || validFor > MaxTime || uses < 1 || uses > MaxUses {
		return Token{}, Invitation{}, fmt.Errorf("%w: want 1 to %d uses within 1s to %s, got %d within %s", ErrInvalid, MaxUses, MaxTime, uses, validFor)
	}
	var t Token
	_, _ = rand.Read(t.Secret[:]) // never fails
	_, id := t.key()
	now := l.cfg.Now().Round(0)
	i := Invitation{ID: id, Since: now, Until: now.Add(validFor), Uses: uses}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) >= MaxInvitations {
		return Token{}, i, fmt.Errorf("%w: there are %d already; remove some with lp2pnode invite revoke", ErrInvalid, MaxInvitations)
	}
	return t, i, l.save(append(slices.Clone(l.all), i))
}

// save replaces all invitations, without those that ended long ago. If that fails, nothing
// changes. The caller holds mu.
func (l *List) save(all []Invitation) error {
	cutoff := l.cfg.Now().Add(-keepFor)
	all = slices.DeleteFunc(all, func(i Invitation) bool { return i.Until.Before(cutoff) })
	if err := l.cfg.Save(all); err != nil {
		return fmt.Errorf("save invitations: %w", err)
	}
	l.all = all
	return nil
}

// All returns all invitations, the oldest first.
func (l *List) All() []Invitation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.all)
}

// Keys returns the peer ids with which new nodes connect now. A key stays valid for joinTimeout
// after its last use, so that the new node can fetch the member list.
func (l *List) Keys() []peer.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	var keys []peer.ID
	for _, i := range l.all {
		if now := l.cfg.Now(); now.Before(i.Until) && len(i.Joined) < i.Uses || now.Before(i.lastUsed.Add(joinTimeout)) {
			keys = append(keys, i.ID)
		}
	}
	return keys
}

// Revoke removes an invitation and reports whether there was one. Nodes that have joined stay.
func (l *List) Revoke(id peer.ID) (bool, error) {
	return l.revoke(func(i Invitation) bool { return i.ID == id })
}

// RevokeUsedBy removes the invitations with which a node has joined.
func (l *List) RevokeUsedBy(joiner peer.ID) error {
	_, err := l.revoke(func(i Invitation) bool { return slices.Contains(i.Joined, joiner) })
	return err
}

func (l *List) revoke(match func(Invitation) bool) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := slices.DeleteFunc(slices.Clone(l.all), match)
	if len(left) == len(l.all) {
		return false, nil
	}
	return true, l.save(left)
}

// use counts a node that joins. A node that asks again, because it lost the answer, counts
// once. The error is a text for the node. use calls admit while it holds mu, so no node is
// admitted after its invitation was revoked.
func (l *List) use(id, joiner peer.ID, admit func() error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.IndexFunc(l.all, func(i Invitation) bool { return i.ID == id })
	if at < 0 {
		return errors.New("the inviter does not know this invitation: it was revoked, or is too old; ask for a new one")
	}
	i := l.all[at]
	switch {
	case !l.cfg.Now().Before(i.Until):
		return fmt.Errorf("this invitation expired on %s; ask for a new one", i.Until.UTC().Format("2 Jan 2006 15:04 UTC"))
	case slices.Contains(i.Joined, joiner):
		return admit()
	case len(i.Joined) >= i.Uses:
		return fmt.Errorf("this invitation is used up: it was for %d; ask for a new one", i.Uses)
	}
	all := slices.Clone(l.all)
	all[at].Joined = append(slices.Clone(i.Joined), joiner)
	all[at].lastUsed = l.cfg.Now()
	if err := l.save(all); err != nil {
		return err
	}
	return admit()
}
