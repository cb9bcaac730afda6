// Package decoded marks the blocks and transactions that a decoder has accepted. Many rules apply only while decoding,
// so the ledger has to tell such a value from one that a program has built, without decoding it a second time.
package decoded

import "bytes"

// Mark names the chain whose decoder has accepted a value. The value embeds it under an unexported name.
//
// The genesis hash lies in the capacity of an empty slice, where reflect.DeepEqual does not look, so programs still
// find a decoded value equal to the one that they have built.
type Mark struct{ genesis []byte }

// For returns the mark of the chain with this genesis hash, which must never change.
func For(genesis *[32]byte) Mark { return Mark{genesis[:0]} }

// None returns the mark of a value that a program has built.
func None() Mark { return Mark{[]byte{}} }

type marked interface{ chain() []byte }

func (m *Mark) chain() []byte { return m.genesis[:cap(m.genesis)] }

// IsFor reports whether a value has the mark of the chain with this genesis hash.
func IsFor(value marked, genesis [32]byte) bool { return bytes.Equal(value.chain(), genesis[:]) }

// IsForeign reports whether a value has the mark of another chain.
func IsForeign(value marked, genesis [32]byte) bool {
	return len(value.chain()) > 0 && !IsFor(value, genesis)
}
