// Package keys keeps the keys that sign transactions. They are Ed25519 keys in
// libp2p's form, so an address is also a peer id. A Store is a directory with one
// file per key, encrypted with a passphrase by age unless the user declines. A
// running node does not use it: it has a key of its own, which identifies it to
// peers, signs a validator's blocks and votes, and receives mining rewards.
//
// No log line and no error contains a secret: Key and Passphrase print as
// "redacted". Only Key.Text returns the secret.
package keys

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	// SeedBytes is the length of an Ed25519 seed, which determines the key.
	SeedBytes = ed25519.SeedSize
	// MaxBytes limits a key in any form.
	MaxBytes = 8 << 10

	maxPassphraseBytes = 1024
)

// maxWorkFactor limits what decrypting a file may cost: 1 GiB. Tests lower it.
var maxWorkFactor = 20

var (
	// ErrLocked means that the key is encrypted and no passphrase was given.
	ErrLocked = errors.New("it is encrypted: give its passphrase")
	// ErrWrongPassphrase means that the passphrase does not decrypt the key.
	ErrWrongPassphrase = errors.New("wrong passphrase")
	// ErrNotKey means that the input is not an Ed25519 private key in any form.
	ErrNotKey = errors.New("not a private key")
)

// redacted replaces the text of a secret wherever fmt, slog or JSON prints it.
type redacted string

// Format implements fmt.Formatter, which fmt prefers for every verb.
func (r redacted) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "redacted "+string(r)) }

// MarshalText implements encoding.TextMarshaler.
func (r redacted) MarshalText() ([]byte, error) { return []byte("redacted " + r), nil }

// Key is a private key. It prints as its address.
type Key struct {
	redacted
	// private is a function because fmt prints the unexported fields of a struct
	// that contains a Key, without calling Format.
	private func() ed25519.PrivateKey
	address chain.Address
}

// Generate returns a new random key.
func Generate() Key {
	seed := make([]byte, SeedBytes)
	rand.Read(seed)
	return newKey(ed25519.NewKeyFromSeed(seed))
}

func newKey(private ed25519.PrivateKey) Key {
	address := chain.AddressOf(private[SeedBytes:])
	return Key{redacted("key of " + address), func() ed25519.PrivateKey { return private }, address}
}

// Address returns the key's address, which is also its peer id.
func (k Key) Address() chain.Address { return k.address }

// Sign returns t signed for a chain. From becomes the key's address.
func (k Key) Sign(rules *chain.Rules, t chain.Transaction) *chain.Transaction {
	return rules.Sign(t, k.private().Seed())
}

// Text returns the secret: base64 of libp2p's protobuf form, like node.key.
func (k Key) Text() string {
	if k.private == nil { // The zero Key has none.
		return ""
	}
	const header = "\x08\x01\x12\x40" // type Ed25519, and 64 bytes of data
	return base64.StdEncoding.EncodeToString(append([]byte(header), k.private()...))
}

// Passphrase encrypts a key. The zero Passphrase means no encryption.
type Passphrase struct {
	redacted
	text *string // a pointer for the same reason as in Key
	// literal has the byte order mark and line end too, which earlier releases kept. It only decrypts.
	literal *string
}

// NewPassphrase returns s as a passphrase, without a byte order mark before it and a line end
// after it. It must have 1 to 1024 bytes.
func NewPassphrase(s string) (Passphrase, error) {
	literal := s
	s = cmp.Or(strings.TrimRight(strings.TrimPrefix(s, "\uFEFF"), "\r\n"), s)
	if s == "" {
		return Passphrase{}, errors.New("the passphrase is empty: give one")
	}
	if len(s) > maxPassphraseBytes {
		return Passphrase{}, fmt.Errorf("want a passphrase of at most %d bytes, got %d", maxPassphraseBytes, len(s))
	}
	return Passphrase{"passphrase", &s, &literal}, nil
}

// IsZero reports whether p is the zero Passphrase.
func (p Passphrase) IsZero() bool { return p.text == nil }

// Equal reports whether p and q are the same passphrase.
func (p Passphrase) Equal(q Passphrase) bool {
	return p.IsZero() == q.IsZero() && (p.IsZero() || *p.text == *q.text)
}

// Decode reads a private key in any form: age text, base64 of libp2p's protobuf
// form, a seed of 64 hex digits, OpenSSH's format, or a file of a Store. Encrypted
// forms need the passphrase. Errors match ErrNotKey, ErrLocked or ErrWrongPassphrase.
func Decode(raw []byte, passphrase Passphrase) (Key, error) {
	if len(raw) > MaxBytes {
		return Key{}, fmt.Errorf("%w: want at most %d bytes", ErrNotKey, MaxBytes)
	}
	text := bytes.TrimSpace(input.Text(raw))
	switch {
	case bytes.HasPrefix(text, []byte(armor.Header)):
		return decrypt(trimLines(text), passphrase)
	case bytes.HasPrefix(text, []byte(openSSHHeader)):
		return decodeOpenSSH(trimLines(text), passphrase)
	case bytes.HasPrefix(text, []byte("{")):
		f, err := parseFile(text)
		if err == nil && f.SSHAgent {
			err = ErrInAgent
		}
		if err != nil {
			return Key{}, fmt.Errorf("%w: %w", ErrNotKey, err)
		}
		return f.key(passphrase)
	}
	return decodePlain(text)
}

// decodePlain reads a key that is not encrypted.
func decodePlain(text []byte) (Key, error) {
	if seed, err := input.Hash(string(text)); err == nil {
		return newKey(ed25519.NewKeyFromSeed(seed[:])), nil
	}
	raw, err := base64.StdEncoding.Strict().DecodeString(input.Token(string(text)))
	if err != nil || len(raw) == 0 {
		return Key{}, fmt.Errorf("%w: want age text, base64 of libp2p's form, OpenSSH's format, or a seed of 64 hex digits", ErrNotKey)
	}
	private, err := crypto.UnmarshalPrivateKey(raw)
	if err != nil {
		return Key{}, fmt.Errorf("%w: its base64 is not libp2p's form of an Ed25519 key", ErrNotKey)
	}
	if private.Type() != crypto.Ed25519 {
		return Key{}, fmt.Errorf("%w: want Ed25519, got %s", ErrNotKey, private.Type())
	}
	pair, _ := private.Raw() // never fails for Ed25519
	return keyOfPair(pair)
}

// keyOfPair returns the key that consists of a seed and its public key.
func keyOfPair(pair []byte) (Key, error) {
	if len(pair) != ed25519.PrivateKeySize || !bytes.Equal(pair, ed25519.NewKeyFromSeed(pair[:SeedBytes])) {
		return Key{}, fmt.Errorf("%w: its public half belongs to another key", ErrNotKey)
	}
	return newKey(pair), nil
}

// trimLines removes the indentation and the blank lines that armored text gets in a mail.
func trimLines(text []byte) (trimmed []byte) {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			trimmed = append(append(trimmed, line...), '\n')
		}
	}
	return trimmed
}

// decrypt reads armored age text.
func decrypt(text []byte, passphrase Passphrase) (Key, error) {
	if passphrase.IsZero() {
		return Key{}, ErrLocked
	}
	k, err := decryptWith(text, *passphrase.text)
	if errors.Is(err, ErrWrongPassphrase) && *passphrase.literal != *passphrase.text {
		runtime.GC() // or the second scrypt doubles the memory
		return decryptWith(text, *passphrase.literal)
	}
	return k, err
}

func decryptWith(text []byte, passphrase string) (Key, error) {
	identity, err := age.NewScryptIdentity(passphrase)
	if err != nil {
		return Key{}, err
	}
	identity.SetMaxWorkFactor(maxWorkFactor)
	var secret []byte
	plain, err := age.Decrypt(armor.NewReader(bytes.NewReader(text)), identity)
	if err == nil {
		secret, err = io.ReadAll(io.LimitReader(plain, MaxBytes))
	}
	if mismatch, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		if slices.Equal(mismatch.StanzaTypes, []string{"scrypt"}) {
			return Key{}, ErrWrongPassphrase
		}
		return Key{}, fmt.Errorf("%w: its age text is encrypted to a recipient, not with a passphrase", ErrNotKey)
	}
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), `"`) // age quotes a bad line, which may be the whole key
		return Key{}, fmt.Errorf("%w: cannot decrypt its age text: %s", ErrNotKey, strings.TrimRight(reason, ": "))
	}
	return decodePlain(bytes.TrimSpace(secret))
}

// encrypt returns the key as armored age text. work is log2 of scrypt's N.
func encrypt(k Key, passphrase Passphrase, work int) (string, error) {
	recipient, err := age.NewScryptRecipient(*passphrase.text)
	if err != nil {
		return "", err
	}
	recipient.SetWorkFactor(work)
	var b strings.Builder
	armored := armor.NewWriter(&b)
	w, err := age.Encrypt(armored, recipient)
	if err != nil {
		return "", err
	}
	_, err = io.WriteString(w, k.Text()+"\n")
	err = errors.Join(err, w.Close(), armored.Close())
	return b.String(), err
}
