// Package bitmap encodes sets of small numbers for the wire.
package bitmap

import "encoding/hex"

// Set is a set of numbers. Bit i%8 of byte i/8 stands for i. In text it is lowercase hex.
type Set []byte

// New returns a set of numbers, which must be less than size.
func New(size uint64, numbers []int) Set {
	s := make(Set, (size+7)/8)
	for _, i := range numbers {
		s[i/8] |= 1 << (i % 8)
	}
	return s
}

// Has reports whether a number is in the set.
func (s Set) Has(i uint64) bool { return i/8 < uint64(len(s)) && s[i/8]>>(i%8)&1 == 1 }

// MarshalText implements encoding.TextMarshaler.
func (s Set) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, s), nil }

// UnmarshalText implements encoding.TextUnmarshaler. canonical.Unmarshal refuses uppercase.
func (s *Set) UnmarshalText(text []byte) (err error) {
	*s, err = hex.AppendDecode(nil, text)
	return err
}
