package token

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json/v2"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"
)

const (
	// MaxEntries is how many tokens a Set holds.
	MaxEntries = 1000

	prefix = "lp2pr_" // so that people and scanners recognise a token
)

// The errors of Add.
var (
	ErrName   = errors.New("want a name of at most 64 lowercase letters, digits and . _ @ -, such as anna or prometheus")
	ErrExists = errors.New("revoke it first, or choose another name")
	ErrFull   = errors.New("revoke one first")
)

var (
	nameForm = regexp.MustCompile(`^[a-z0-9][a-z0-9._@-]{0,63}$`)
	hashForm = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// Entry is what a server keeps of a token. It does not let anybody make the token.
type Entry struct {
	Name   string    `json:"name"`
	SHA256 string    `json:"sha256"` // of the token's text
	Since  time.Time `json:"since"`
	Once   bool      `json:"once,omitzero"` // the token serves only for one Exchange
}

// Decode parses a file of tokens, which is a JSON array of entries.
func Decode(raw []byte) ([]Entry, error) {
	var entries []Entry
	if err := json.Unmarshal(raw, &entries, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	if len(entries) > MaxEntries {
		return nil, fmt.Errorf("want at most %d tokens, got %d", MaxEntries, len(entries))
	}
	seen := map[string]bool{}
	for i, e := range entries {
		if !nameForm.MatchString(e.Name) || !hashForm.MatchString(e.SHA256) {
			return nil, fmt.Errorf("entry %d is invalid", i+1)
		}
		if seen["name "+e.Name] || seen[e.SHA256] {
			return nil, fmt.Errorf("entry %d repeats an earlier name or token", i+1)
		}
		seen["name "+e.Name], seen[e.SHA256] = true, true
	}
	return entries, nil
}

// Set is a list of named tokens. A change takes effect only once it is saved. It is safe for concurrent use.
type Set struct {
	save    func([]Entry) error
	writing sync.Mutex // held during a change, so that requests do not wait for the disk

	mu      sync.Mutex                     // guards all below
	entries []Entry                        // the oldest first; replaced, never changed
	uses    map[*context.CancelFunc]string // the SHA256 of the token of each request that runs
}

// NewSet returns a set with the entries from Decode. It calls save with all entries at each change.
func NewSet(entries []Entry, save func([]Entry) error) *Set {
	return &Set{save: save, entries: entries, uses: map[*context.CancelFunc]string{}}
}

// All returns the entries, the oldest first.
func (s *Set) All() []Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.entries)
}

// Add makes a token. Nobody can get it a second time.
func (s *Set) Add(name string, once bool) (secret string, _ Entry, _ error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	entries := s.All()
	switch {
	case !nameForm.MatchString(name):
		return "", Entry{}, fmt.Errorf("%w, got %.80q", ErrName, name)
	case slices.ContainsFunc(entries, func(e Entry) bool { return e.Name == name }):
		return "", Entry{}, fmt.Errorf("there is a token with the name %s: %w", name, ErrExists)
	case len(entries) >= MaxEntries:
		return "", Entry{}, fmt.Errorf("there are %d tokens: %w", len(entries), ErrFull)
	}
	secret = newSecret()
	e := Entry{Name: name, SHA256: hash(secret), Since: time.Now().UTC().Truncate(time.Second), Once: once}
	if err := s.replace(append(entries, e)); err != nil {
		return "", Entry{}, err
	}
	return secret, e, nil
}

// Revoke removes a token, ends the contexts of its uses, and reports whether there was one.
func (s *Set) Revoke(name string) (bool, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	entries := s.All()
	i := slices.IndexFunc(entries, func(e Entry) bool { return e.Name == name })
	if i < 0 {
		return false, nil
	}
	err := s.replace(slices.Delete(entries, i, i+1))
	return err == nil, err
}

// Exchange replaces a token that was made with once by a lasting one of the same name. So the
// first can pass through places that others see later. It returns "" for any other token.
func (s *Set) Exchange(secret string) (string, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	entries := s.All()
	i := find(entries, hash(secret))
	if i < 0 || !entries[i].Once {
		return "", nil
	}
	lasting := newSecret()
	entries[i].SHA256, entries[i].Once = hash(lasting), false
	if err := s.replace(entries); err != nil {
		return "", err
	}
	return lasting, nil
}

// Use reports whether a token is valid. If it is, the returned context ends when the token is
// revoked, and the caller must call done.
func (s *Set) Use(ctx context.Context, secret string) (_ context.Context, done func(), valid bool) {
	sum := hash(secret)
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := find(s.entries, sum); i < 0 || s.entries[i].Once {
		return nil, nil, false
	}
	ctx, cancel := context.WithCancel(ctx)
	s.uses[&cancel] = sum
	return ctx, func() {
		cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.uses, &cancel)
	}, true
}

// replace saves entries and puts them in force. The caller holds writing.
func (s *Set) replace(entries []Entry) error {
	if err := s.save(entries); err != nil {
		return fmt.Errorf("save the tokens: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries = entries
	for cancel, sum := range s.uses {
		if find(entries, sum) < 0 {
			(*cancel)()
		}
	}
	return nil
}

// find returns the index of the entry with a hash, or -1. Its time may tell a part of a hash, which
// does not help to find the token.
func find(entries []Entry, sum string) int {
	return slices.IndexFunc(entries, func(e Entry) bool { return e.SHA256 == sum })
}

func newSecret() string { return prefix + rand.Text() }

func hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}
