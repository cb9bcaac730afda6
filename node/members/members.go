// Package members keeps the list of the nodes that a group admits. The owner of the group signs
// the list, and the members pass it on (protocol §8).
package members

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

const (
	// MaxMembers is how many nodes a group has at most, and how many invitations.
	MaxMembers = 4096
	// MaxBytes is the size of the largest document.
	MaxBytes = 2*MaxMembers*64 + 1024
)

// Document is a version of the list, as its owner has signed it.
type Document struct {
	Invited   []chain.Address `json:"invited"` // keys of invitations, with which new nodes connect
	Members   []chain.Address `json:"members"`
	Owner     chain.Address   `json:"owner"`
	Signature chain.Signature `json:"signature"`
	Version   uint64          `json:"version"`
}

// signedBytes returns the bytes that the owner signs.
func (d *Document) signedBytes(genesis chain.Hash) ([]byte, error) {
	return canonical.Marshal(struct {
		Chain   chain.Hash      `json:"chain"`
		Invited []chain.Address `json:"invited"`
		Members []chain.Address `json:"members"`
		Owner   chain.Address   `json:"owner"`
		Version uint64          `json:"version"`
	}{genesis, d.Invited, d.Members, d.Owner, d.Version})
}

// Line returns the document as peers and the data directory get it: canonical JSON and a line
// feed. Without a document, the line is empty.
func (d *Document) Line() []byte {
	if d == nil {
		return []byte("\n")
	}
	raw, err := canonical.Marshal(d)
	if err != nil {
		panic(fmt.Sprintf("members: encode the list: %v", err)) // addresses are ASCII
	}
	return append(raw, '\n')
}

// Parse reads the line of a document for the chain with this genesis hash, and checks its
// signature. It returns nil for an empty line.
func Parse(line []byte, genesis chain.Hash) (*Document, error) {
	if len(line) == 0 || len(line) > MaxBytes || line[len(line)-1] != '\n' {
		return nil, fmt.Errorf("want a line of at most %d bytes, got %d", MaxBytes, len(line))
	}
	if len(line) == 1 {
		return nil, nil
	}
	var d Document
	if err := canonical.Unmarshal(line[:len(line)-1], &d); err != nil {
		return nil, err
	}
	for _, list := range [][]chain.Address{d.Invited, d.Members} {
		if len(list) > MaxMembers || !slices.IsSorted(list) {
			return nil, fmt.Errorf("want at most %d addresses in order, got %d", MaxMembers, len(list))
		}
	}
	signed, err := d.signedBytes(genesis)
	if err != nil {
		return nil, err
	}
	key, err := d.Owner.Key()
	if err != nil || !ed25519.Verify(key, signed, d.Signature[:]) {
		return nil, fmt.Errorf("the list is not signed by its owner %q for this chain", d.Owner)
	}
	return &d, nil
}

// Config is what a List needs.
type Config struct {
	Genesis  chain.Hash
	Self     chain.Address
	Seed     []byte                  // of this node's Ed25519 key
	Document *Document               // from an earlier run; nil admits everybody
	Save     func(line []byte) error // makes a new document durable
	Trusts   func(peer.ID) bool      // whether a node without a document may become a member of this peer's group; nil trusts nobody
}

// List is the list of a running node. It is safe for concurrent use.
type List struct {
	cfg Config

	mu      sync.Mutex
	doc     *Document     // guarded by mu; replaced and never changed
	changed chan struct{} // guarded by mu; closed at the next change
}

// New returns a list.
func New(cfg Config) *List {
	return &List{cfg: cfg, doc: cfg.Document, changed: make(chan struct{})}
}

var (
	// ErrOpen means that the group admits everybody.
	ErrOpen = errors.New("this node admits everybody; to admit only members, start the first node of the group with --members-only")
	// ErrNotOwner means that another node owns the list.
	ErrNotOwner = errors.New("only the owner of the group can change its members and invite")
	// ErrChange means that a change of the list is impossible.
	ErrChange = errors.New("invalid change of the members")
)

// Create makes a new group, with this node as its owner and only member.
func (l *List) Create() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sign(Document{Invited: []chain.Address{}, Members: []chain.Address{l.cfg.Self}, Owner: l.cfg.Self})
}

// Document returns the newest version, or nil if the group admits everybody. The caller must not
// change it.
func (l *List) Document() *Document {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doc
}

// Admits reports whether a peer may connect.
func (l *List) Admits(id peer.ID) bool {
	doc := l.Document()
	return doc == nil || contains(doc.Members, chain.Address(id.String())) || contains(doc.Invited, chain.Address(id.String()))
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
			return fmt.Errorf("%w: %s owns the group", ErrChange, member)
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
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.doc == nil {
		return ErrOpen
	}
	if l.doc.Owner != l.cfg.Self {
		return fmt.Errorf("%w: %s", ErrNotOwner, l.doc.Owner)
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
	return l.sign(next)
}

// sign makes the next version of this node's own list. The caller holds mu.
func (l *List) sign(next Document) error {
	next.Version++
	signed, err := next.signedBytes(l.cfg.Genesis)
	if err != nil {
		return fmt.Errorf("encode the members: %w", err)
	}
	next.Signature = chain.Signature(ed25519.Sign(ed25519.NewKeyFromSeed(l.cfg.Seed), signed))
	return l.replace(&next)
}

// replace saves a new version and then uses it. The caller holds mu.
func (l *List) replace(next *Document) error {
	if err := l.cfg.Save(next.Line()); err != nil {
		return fmt.Errorf("save the members: %w", err)
	}
	l.doc = next
	close(l.changed)
	l.changed = make(chan struct{})
	return nil
}

// adopt takes the document of a peer if it is a newer version of the same list, or the first
// list of a new member.
func (l *List) adopt(from peer.ID, line []byte) error {
	next, err := Parse(line, l.cfg.Genesis)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case next == nil:
		return nil
	case l.doc == nil:
		if !contains(next.Members, l.cfg.Self) || l.cfg.Trusts == nil || !l.cfg.Trusts(from) {
			return nil
		}
	case next.Owner != l.doc.Owner:
		return fmt.Errorf("the list of another group, which %s owns", next.Owner)
	case next.Version <= l.doc.Version:
		return nil
	}
	return l.replace(next)
}

const (
	// Protocol is the protocol with which members exchange their lists.
	Protocol = "/lp2p/members/1"
	timeout  = 10 * time.Second // of an exchange
	retry    = 10 * time.Second // after a failed exchange
)

// Serve answers Protocol: it reads the list of a peer and sends the newest one that it knows.
func (l *List) Serve(st network.Stream) {
	defer time.AfterFunc(timeout, func() { _ = st.Reset() }).Stop()
	line, err := readLine(st)
	if err == nil {
		err = l.adopt(st.Conn().RemotePeer(), line)
	}
	if err == nil {
		_, err = st.Write(l.Document().Line())
	}
	if err != nil {
		_ = st.Reset()
		return
	}
	_ = st.Close()
}

func readLine(from io.Reader) ([]byte, error) {
	return bufio.NewReader(io.LimitReader(from, MaxBytes+1)).ReadBytes('\n')
}

// exchange sends a line to a connected peer, and returns the answer.
func exchange(ctx context.Context, h host.Host, id peer.ID, line []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	st, err := h.NewStream(network.WithNoDial(ctx, Protocol), id, Protocol)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", Protocol, err)
	}
	defer context.AfterFunc(ctx, func() { _ = st.Reset() })()
	if _, err = st.Write(line); err == nil {
		err = st.CloseWrite()
	}
	if err == nil {
		line, err = readLine(st)
	}
	if err != nil {
		_ = st.Reset()
		return nil, fmt.Errorf("exchange the members: %w", err)
	}
	return line, st.Close()
}

// Ask returns the list of a connected peer, or nil if it admits everybody.
func Ask(ctx context.Context, h host.Host, id peer.ID, genesis chain.Hash) (*Document, error) {
	line, err := exchange(ctx, h, id, (*Document)(nil).Line())
	if err != nil {
		return nil, err
	}
	return Parse(line, genesis)
}

// Network is what Run needs of p2p.
type Network interface {
	Handshaked() []peer.ID    // connected peers of this chain
	Changed() <-chan struct{} // closed when Handshaked may have changed
}

// Run exchanges the list with each new peer, and with all after a change, until ctx ends. It
// disconnects peers that the list does not admit any more. update is called every few seconds.
func (l *List) Run(ctx context.Context, h host.Host, net Network, log *slog.Logger, update func() error) error {
	if doc, changed := l.watch(); doc == nil { // until a member sends its list
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			log.Info("this node has become a member of a group, and admits only members from now on")
		}
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	sent := map[peer.ID]uint64{} // the newest version that each peer got
	var failed sync.Map          // peers to try again at the next tick
	for tick := time.Tick(retry); ; {
		netChanged := net.Changed()
		doc, changed := l.watch()
		for _, id := range slices.DeleteFunc(h.Network().Peers(), l.Admits) {
			log.Info("disconnecting a peer that is not a member", "peer", id)
			_ = h.Network().ClosePeer(id)
		}
		connected := net.Handshaked()
		maps.DeleteFunc(sent, func(id peer.ID, _ uint64) bool { return !slices.Contains(connected, id) })
		for _, id := range connected {
			if sent[id] == doc.Version || !l.Admits(id) {
				continue
			}
			sent[id] = doc.Version
			workers.Go(func() {
				if err := l.send(ctx, h, id, doc); err != nil {
					log.Debug("members not exchanged", "peer", id, "error", err)
					failed.Store(id, nil)
				}
			})
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-netChanged:
		case <-tick:
			for id := range failed.Range {
				failed.Delete(id)
				delete(sent, id.(peer.ID))
			}
			if err := update(); err != nil {
				log.Error("cannot update the members", "error", err)
			}
		}
	}
}

// watch returns the newest version, and a channel that is closed at the next one.
func (l *List) watch() (*Document, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doc, l.changed
}

// send sends a document to a peer, and adopts the answer if it is newer.
func (l *List) send(ctx context.Context, h host.Host, id peer.ID, doc *Document) error {
	line, err := exchange(ctx, h, id, doc.Line())
	if err != nil {
		return err
	}
	if len(line) == 1 {
		return errors.New("the peer has no list yet")
	}
	return l.adopt(id, line)
}
