// Package invite brings new nodes into a network with one token, which fits a chat message.
// The token has the inviter's addresses and a secret. The secret makes a key, and the new node
// connects with this key to ask for the chain's parameters (protocol §8).
package invite

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/mr-tron/base58"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	tokenPrefix   = "lp2p1" // with the version
	maxTokenText  = 2048
	secretBytes   = 16
	checksumBytes = 4
	fixedBytes    = len(chain.Hash{}) + ed25519.PublicKeySize + secretBytes
	// MaxAddrs is how many addresses a token has at most. Each takes 15 to 75 characters.
	MaxAddrs = 4
)

// Token is an invitation as its receiver gets it.
type Token struct {
	Genesis chain.Hash
	Inviter peer.ID
	Secret  [secretBytes]byte
	Addrs   []ma.Multiaddr // of the inviter
	Trust   chain.Hash     // a final block, or zero; it takes the place of the last of MaxAddrs addresses
}

// trustPrefix and a hash make the multiaddr /ip4/127.0.0.1/tcp/1/certhash/<SHA-256 multihash>. A
// token has Trust in this form, which passes for one of its addresses and which no transport dials.
const trustPrefix = "\x04\x7f\x00\x00\x01\x06\x00\x01\xd2\x03\x22\x12\x20"

// String returns the text of the token: lp2p1 and then base58 of the genesis hash, the inviter's
// public key, the secret, the addresses, each after its length in one byte, and the first four
// bytes of the SHA-256 of all that.
func (t Token) String() string {
	raw := bytes.Clone(t.Genesis[:])
	public, err := t.Inviter.ExtractPublicKey()
	if err != nil {
		panic(fmt.Sprintf("invite: %s is not the id of a node: %v", t.Inviter, err))
	}
	key, _ := public.Raw() // an Ed25519 key always has its bytes
	raw = append(append(raw, key...), t.Secret[:]...)
	addrs := t.Addrs[:min(len(t.Addrs), MaxAddrs)]
	if t.Trust != (chain.Hash{}) {
		addrs = append(slices.Clone(addrs[:min(len(addrs), MaxAddrs-1)]), ma.Cast(append([]byte(trustPrefix), t.Trust[:]...)))
	}
	for _, a := range addrs {
		if text := a.Bytes(); len(text) < 256 {
			raw = append(append(raw, byte(len(text))), text...)
		}
	}
	sum := sha256.Sum256(raw)
	return tokenPrefix + base58.Encode(append(raw, sum[:checksumBytes]...))
}

// Parse reads a token. White space in it, such as a line break of a chat, does not matter.
func Parse(text string) (Token, error) {
	var t Token
	text = input.Token(text)
	rest, ours := strings.CutPrefix(text, tokenPrefix)
	if ours && len(text) > maxTokenText {
		return t, fmt.Errorf("the invitation is too long: want at most %d characters, got %d; copy only the token", maxTokenText, len(text))
	}
	if !ours {
		return t, fmt.Errorf("this is not an invitation to a lp2pnode network: it begins with %.10q, not with %s", text, tokenPrefix)
	}
	raw, err := base58.Decode(rest)
	end := len(raw) - checksumBytes
	if err != nil || end < fixedBytes {
		return t, errDamaged
	}
	if sum := sha256.Sum256(raw[:end]); !bytes.Equal(sum[:checksumBytes], raw[end:]) {
		return t, errDamaged
	}
	raw = raw[copy(t.Genesis[:], raw):end]
	if t.Inviter, err = peer.Decode(string(chain.AddressOf(raw[:ed25519.PublicKeySize]))); err != nil {
		return t, errDamaged
	}
	raw = raw[ed25519.PublicKeySize:]
	raw = raw[copy(t.Secret[:], raw):]
	for len(raw) > 0 {
		size := int(raw[0])
		if len(raw) <= size || len(t.Addrs) == MaxAddrs {
			return t, errDamaged
		}
		if hash, found := bytes.CutPrefix(raw[1:], []byte(trustPrefix)); found && len(hash) == len(t.Trust) && size == len(raw)-1 {
			t.Trust = chain.Hash(hash)
			break
		}
		addr, err := ma.NewMultiaddrBytes(raw[1 : 1+size])
		if err != nil {
			return t, errDamaged
		}
		t.Addrs, raw = append(t.Addrs, addr), raw[1+size:]
	}
	return t, nil
}

// IsIncomplete reports whether a text begins like a token, and could become a valid one if more text followed.
func IsIncomplete(text string) bool {
	rest, ours := strings.CutPrefix(input.Token(text), tokenPrefix)
	if !ours || len(rest) >= maxTokenText {
		return false
	}
	if _, err := base58.Decode(rest); err != nil && rest != "" {
		return false
	}
	_, err := Parse(text)
	return err != nil
}

// Entries returns the inviter's addresses, each with its peer id.
func (t Token) Entries() []string {
	var entries []string
	for _, a := range t.Addrs {
		entries = append(entries, a.String()+"/p2p/"+t.Inviter.String())
	}
	return entries
}

var errDamaged = errors.New("the invitation was changed on the way: copy the whole text again")

// key returns the key of the secret. The inviter knows only its public half.
func (t Token) key() (crypto.PrivKey, peer.ID) {
	seed := sha256.Sum256(append([]byte("lp2p invitation "), t.Secret[:]...))
	// Neither call fails for a key of the right length.
	key, _ := crypto.UnmarshalEd25519PrivateKey(ed25519.NewKeyFromSeed(seed[:]))
	id, _ := peer.IDFromPrivateKey(key)
	return key, id
}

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

// admitsAt reports whether a node may connect with the invitation's key.
func (i Invitation) admitsAt(now time.Time) bool {
	isOpen := now.Before(i.Until) && len(i.Joined) < i.Uses
	return isOpen || now.Before(i.lastUsed.Add(joinTimeout))
}

// Config is what a List needs.
type Config struct {
	Invitations []Invitation             // from an earlier run
	Save        func([]Invitation) error // writes all of them
	Now         func() time.Time
}

// List holds the invitations of a node. It is safe for concurrent use.
type List struct {
	cfg       Config
	admitting sync.Mutex // makes a revocation wait for an admission, which may wait for a signer; taken before mu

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
	all := slices.Clone(l.all)
	if len(all) >= MaxInvitations { // The oldest one that has ended makes room.
		if at := slices.IndexFunc(all, func(old Invitation) bool { return !old.admitsAt(now) }); at >= 0 {
			all = slices.Delete(all, at, at+1)
		}
	}
	if len(all) >= MaxInvitations {
		return Token{}, i, fmt.Errorf("%w: there are %d already; remove some with lp2pnode invite revoke", ErrInvalid, MaxInvitations)
	}
	return t, i, l.save(append(all, i))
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
		if i.admitsAt(l.cfg.Now()) {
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
	l.admitting.Lock()
	defer l.admitting.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	left := slices.DeleteFunc(slices.Clone(l.all), match)
	if len(left) == len(l.all) {
		return false, nil
	}
	return true, l.save(left)
}

// use counts a node that joins. A node that asks again, because it lost the answer, counts
// once. The error is a text for the node. use calls admit while it holds admitting, so no node
// is admitted after its invitation was revoked.
func (l *List) use(id, joiner peer.ID, admit func() error) error {
	l.admitting.Lock()
	defer l.admitting.Unlock()
	if err := l.count(id, joiner); err != nil {
		return err
	}
	return admit()
}

// count notes that a node uses an invitation, if it may.
func (l *List) count(id, joiner peer.ID) error {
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
		return nil
	case len(i.Joined) >= i.Uses:
		return fmt.Errorf("this invitation is used up: it was for %d; ask for a new one", i.Uses)
	}
	all := slices.Clone(l.all)
	all[at].Joined = append(slices.Clone(i.Joined), joiner)
	all[at].lastUsed = l.cfg.Now()
	return l.save(all)
}
