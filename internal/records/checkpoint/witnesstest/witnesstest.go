// Package witnesstest has what tests of checkpoints need: keys, a witness, and a node whose chain they choose.
package witnesstest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
)

// Key is an Ed25519 key that follows from its name.
type Key struct {
	Name   string
	kind   byte
	secret ed25519.PrivateKey
}

// LogKey returns a key of a log. Each variant is another key.
func LogKey(origin, variant string) Key { return newKey(origin, variant, 1) }

// WitnessKey returns the key of a witness.
func WitnessKey(name string) Key { return newKey(name, "", 4) }

func newKey(name, variant string, kind byte) Key {
	seed := sha256.Sum256([]byte(name + variant))
	return Key{name, kind, ed25519.NewKeyFromSeed(seed[:])}
}

func (k Key) public() []byte { return append([]byte{k.kind}, k.secret[ed25519.SeedSize:]...) }

func (k Key) id() []byte {
	sum := sha256.Sum256(append([]byte(k.Name+"\n"), k.public()...))
	return sum[:4]
}

// String returns the key as a policy has it.
func (k Key) String() string {
	return fmt.Sprintf("%s+%x+%s", k.Name, k.id(), base64.StdEncoding.EncodeToString(k.public()))
}

// Sign returns the signature line of a log for the text of a checkpoint.
func (k Key) Sign(text string) string { return k.line(ed25519.Sign(k.secret, []byte(text))) }

// Cosign returns the signature line of a witness, with a time in Unix seconds.
func (k Key) Cosign(text string, at uint64) string {
	signature := ed25519.Sign(k.secret, fmt.Appendf(nil, "cosignature/v1\ntime %d\n%s", at, text))
	return k.line(append(binary.BigEndian.AppendUint64(nil, at), signature...))
}

func (k Key) line(signature []byte) string {
	return fmt.Sprintf("— %s %s\n", k.Name, base64.StdEncoding.EncodeToString(slices.Concat(k.id(), signature)))
}
