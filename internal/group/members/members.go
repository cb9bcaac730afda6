// Package members keeps the list of the nodes that a group admits. The owner of the group signs
// the list, and the members pass it on. Validators are admitted without being on the list, and
// they can name a new owner (protocol §8).
package members

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// Config is what a List needs.
type Config struct {
	Genesis  chain.Hash
	Self     chain.Address
	Seed     []byte                  // of this node's Ed25519 key
	Document *Document               // from an earlier run; nil admits everybody, unless Closed is set
	Save     func(line []byte) error // makes a new document durable
	Trusts   func(peer.ID) bool      // whether a node without a document may become a member of this peer's group; nil trusts nobody
	// OnIgnored, if not nil, gets each other peer whose list admits this node. It must not call the List.
	OnIgnored func(peer.ID)
	// OnExchange, if not nil, learns whether the other end of a connection enforces the list, and otherwise why not.
	OnExchange func(c network.Conn, failure error)

	// Sign, if not nil, signs instead of Seed, with a key that may be outside the program. Methods that
	// only read do not wait for it.
	Sign func(ctx context.Context, message []byte) (chain.Signature, error)

	Closed   bool // without a document, admit only the peers that Trusts accepts
	Restored bool // Document may be old, so the owner changes it only after it has seen a peer's

	// Validators returns the validators after the last final block, and a channel that is closed
	// when they may have changed. It returns none if it knows that they are out of date. It must
	// not block, and may be nil.
	Validators func() (chain.ProofStart, <-chan struct{})
	State      State                   // from an earlier run
	SaveState  func(line []byte) error // makes a new State durable; may be nil
	Logger     *slog.Logger            // may be nil
}

// List is the list of a running node. It is safe for concurrent use.
type List struct {
	cfg Config

	writing     chan struct{} // holds one during a change, which releases mu while it signs; taken before mu
	unconfirmed bool          // confirmOwner could not sign; guarded by writing

	mu       sync.Mutex
	doc      *Document    // guarded by mu; replaced and never changed
	changed  waits.Signal // notified at each change
	state    State        // guarded by mu; its maps are replaced and never changed
	current  bool         // guarded by mu; the chain of this node has reached state.Seq
	restored bool         // guarded by mu; see Config.Restored

	warnOpen sync.Once
	withheld sync.Map // for a peer.ID, the error of checkEnforced for its last answer
}

// New returns a list.
func New(cfg Config) *List {
	if cfg.Validators == nil {
		cfg.Validators = func() (chain.ProofStart, <-chan struct{}) { return chain.ProofStart{}, nil }
	}
	if cfg.Trusts == nil {
		cfg.Trusts = func(peer.ID) bool { return false }
	}
	if cfg.OnExchange == nil {
		cfg.OnExchange = func(network.Conn, error) {}
	}
	if cfg.SaveState == nil {
		cfg.SaveState = func([]byte) error { return nil }
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	restored := cfg.Restored && cfg.Document != nil && len(cfg.Document.Members) > 1
	l := &List{cfg: cfg, doc: cfg.Document, state: cfg.State, restored: restored, writing: make(chan struct{}, 1)}
	return l
}

// lock begins a change.
func (l *List) lock() {
	l.writing <- struct{}{}
	l.mu.Lock()
}

func (l *List) unlock() {
	l.mu.Unlock()
	<-l.writing
}

// signature signs a message. The caller has called lock, so others only read meanwhile.
func (l *List) signature(message []byte) (chain.Signature, error) {
	if l.cfg.Sign == nil {
		return chain.Signature(ed25519.Sign(ed25519.NewKeyFromSeed(l.cfg.Seed), message)), nil
	}
	l.mu.Unlock()
	defer l.mu.Lock()
	signature, err := l.cfg.Sign(context.Background(), message)
	if err != nil {
		return signature, fmt.Errorf("%w: %w", errUnsigned, err)
	}
	return signature, nil
}

// errUnsigned means that Config.Sign has failed. It matches ErrChange.
var errUnsigned = fmt.Errorf("%w: the node has not signed it", ErrChange)

var (
	// ErrOpen means that the group admits everybody.
	ErrOpen = errors.New("this node admits everybody; to admit only members, start the first node of the network with --members-only")
	// ErrNotOwner means that another node owns the list.
	ErrNotOwner = errors.New("only the owner of the network can change its members and invite")
	// ErrChange means that a change of the list is impossible.
	ErrChange = errors.New("invalid change of the members")
	// ErrWaiting means that the node first needs the list of a peer. It matches ErrChange.
	ErrWaiting = fmt.Errorf("%w: this node waits for the member list; connect it to a member (--bootstrap), or to make a new network, start it once without --bootstrap", ErrChange)
)

// Create makes a new group, with this node as its owner and only member.
func (l *List) Create() error {
	l.lock()
	defer l.unlock()
	return l.sign(Document{Invited: []chain.Address{}, Members: []chain.Address{l.cfg.Self}, Owner: l.cfg.Self})
}

// Document returns the newest version, or nil if the node admits everybody or waits for its first
// list. The caller must not change it.
func (l *List) Document() *Document {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doc
}

// Waiting reports whether the node belongs to a group, but does not have its list yet.
func (l *List) Waiting() bool { return l.cfg.Closed && l.Document() == nil }

// Admits reports whether a peer may connect.
func (l *List) Admits(id peer.ID) bool {
	l.mu.Lock()
	doc, state := l.doc, l.state
	l.mu.Unlock()
	if doc == nil {
		return !l.cfg.Closed || l.cfg.Trusts(id)
	}
	if final, _ := l.cfg.Validators(); state.reachedBy(final) {
		state.Validators = final.Validators // Run may not have seen them yet
	}
	a := chain.Address(id.String())
	return contains(doc.Members, a) || contains(doc.Invited, a) || state.admits(a)
}

func contains(sorted []chain.Address, a chain.Address) bool {
	_, found := slices.BinarySearch(sorted, a)
	return found
}

// Add adds a member. Only the owner can.
func (l *List) Add(member chain.Address) error {
	return l.change(func(d *Document) error {
		if len(d.Members) >= MaxMembers {
			return fmt.Errorf("%w: there are %d already", ErrChange, MaxMembers)
		}
		d.Members = append(d.Members, member)
		return nil
	})
}

// Remove removes a member, and reports whether there was one. Only the owner can.
func (l *List) Remove(member chain.Address) (removed bool, err error) {
	err = l.change(func(d *Document) error {
		if member == d.Owner {
			return fmt.Errorf("%w: %s owns the network", ErrChange, member)
		}
		removed = contains(d.Members, member)
		d.Members = slices.DeleteFunc(d.Members, func(a chain.Address) bool { return a == member })
		return nil
	})
	return removed && err == nil, err
}

// SetInvited replaces the keys of the invitations. Only the owner can.
func (l *List) SetInvited(keys []chain.Address) error {
	return l.change(func(d *Document) error {
		d.Invited = keys
		return nil
	})
}

// change signs a new version if f changes the newest one.
func (l *List) change(f func(*Document) error) error {
	l.lock()
	defer l.unlock()
	if err := l.requireDocument(); err != nil {
		return err
	}
	if l.owner() != l.cfg.Self || l.doc.Owner != l.cfg.Self {
		return fmt.Errorf("%w: %s", ErrNotOwner, l.owner())
	}
	next := *l.doc
	next.Members, next.Invited = slices.Clone(next.Members), slices.Clone(next.Invited)
	if err := f(&next); err != nil {
		return err
	}
	for _, list := range []*[]chain.Address{&next.Members, &next.Invited} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	if slices.Equal(next.Members, l.doc.Members) && slices.Equal(next.Invited, l.doc.Invited) {
		return nil
	}
	if l.restored {
		return fmt.Errorf("%w, since the restored list may be old; if no member is left, restart this node", ErrWaiting)
	}
	return l.sign(next)
}

// requireDocument returns an error if there is no document. The caller holds mu.
func (l *List) requireDocument() error {
	switch {
	case l.doc != nil:
		return nil
	case l.cfg.Closed:
		return ErrWaiting
	}
	return ErrOpen
}

// sign makes the next version of this node's own list. The caller holds mu.
func (l *List) sign(next Document) error {
	next.Version++
	signed, err := next.signedBytes(l.cfg.Genesis)
	if err != nil {
		return fmt.Errorf("encode the members: %w", err)
	}
	next.Signature, err = l.signature(signed)
	if err != nil {
		return err
	}
	return l.replace(&next)
}

// replace saves a new version and then uses it. The caller holds mu.
func (l *List) replace(next *Document) error {
	if err := l.cfg.Save(next.Line()); err != nil {
		return fmt.Errorf("save the members: %w", err)
	}
	before := l.doc
	l.doc = next
	l.notify()
	switch {
	case before == nil:
		return l.setState(l.state) // it shows that the list must not be missing
	case before.Owner != next.Owner:
		l.cfg.Logger.Info("the validators have named a new owner of the network", "owner", next.Owner)
		return l.confirmOwner()
	}
	return nil
}

// notify reports a change to Run. The caller holds mu.
func (l *List) notify() {
	l.changed.Notify()
}

// adopt takes what is new in the document and the state of a peer.
func (l *List) adopt(from peer.ID, line []byte, theirs State) error {
	next, err := Parse(line, l.cfg.Genesis)
	if err != nil || next == nil {
		return err
	}
	trusted := l.cfg.Trusts(from)
	l.lock()
	defer l.unlock()
	if l.doc == nil {
		return l.adoptFirst(from, next, theirs, trusted)
	}
	// The document counts before the nominations, so that a new owner starts from the last list of
	// the old one. It counts again after them, since they may name its owner.
	err = errors.Join(l.followValidators(), l.adoptNewer(next), l.merge(theirs), l.adoptNewer(next))
	if err != nil {
		return err
	}
	if next.Owner != l.doc.Owner && theirs.Validators == nil {
		return fmt.Errorf("the list of another network, which %s owns", next.Owner)
	}
	l.restored = l.restored && next.Owner != l.doc.Owner
	return l.takeOver()
}

// adoptFirst takes the first list of a new member. It takes the peer's validators too, since the
// chain of a new node begins with validators that may have left long ago. The caller holds mu.
func (l *List) adoptFirst(from peer.ID, next *Document, theirs State, trusted bool) error {
	if !contains(next.Members, l.cfg.Self) && !theirs.admits(l.cfg.Self) {
		return nil
	}
	if !trusted {
		if l.cfg.OnIgnored != nil {
			l.cfg.OnIgnored(from)
		}
		l.warnOpen.Do(func() {
			l.cfg.Logger.Warn("a peer counts this node as a member of a permissioned network, but this node admits everybody, and so gets nothing of its chain",
				"owner", next.Owner, "fix", "if this is your network, restart this node "+problems.WithMemberList)
		})
		return nil
	}
	if theirs.Validators != nil && theirs.Seq >= l.state.Seq {
		l.state = l.state.withValidators(theirs.Seq, theirs.Validators)
	}
	if err := errors.Join(l.merge(theirs), l.replace(next)); err != nil {
		return err
	}
	l.cfg.Logger.Info("this node has become a member of a permissioned network, and admits only members from now on")
	return nil
}

// adoptNewer takes a document of the present owner, unless it is old. The caller holds mu.
func (l *List) adoptNewer(next *Document) error {
	switch {
	case next.Owner != l.owner():
	case next.Owner != l.doc.Owner || next.Version > l.doc.Version:
		return l.replace(next)
	case next.Owner == l.cfg.Self && next.Version == l.doc.Version && next.Signature != l.doc.Signature:
		l.cfg.Logger.Warn("this node has changed an old copy of the member list; the list of the network replaces it",
			"fix", "run lp2pnode member list, and repeat your last changes")
		return l.sign(*next)
	}
	return nil
}
