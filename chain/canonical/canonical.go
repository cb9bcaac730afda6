// Package canonical encodes and decodes the one byte form of every object
// (protocol §1): RFC 8785, restricted to integers from 0 to 2^53−1.
//
// It does not sort: types declare their fields in the order of their JSON names.
// Unmarshal checks this, because it accepts only the bytes that Marshal writes.
//
// The API of this package may change in any release.
package canonical

import (
	"bytes"
	"encoding/hex"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// MaxInteger is the largest integer of the protocol, 2^53−1.
const MaxInteger = 1<<53 - 1

var options = json.JoinOptions(
	json.Deterministic(true),
	json.RejectUnknownMembers(true),
	json.FormatNilSliceAsNull(false),
	json.FormatNilMapAsNull(false),
	json.WithUnmarshalers(json.JoinUnmarshalers(
		json.UnmarshalFromFunc(readInteger),
		json.UnmarshalFromFunc(rejectNull),
	)),
)

// Marshal returns the canonical bytes of v, whose struct fields must be in the
// order of their names. It fails on strings that are not UTF-8.
func Marshal(v any) ([]byte, error) {
	raw, err := json.Marshal(v, options)
	if err != nil {
		return nil, fmt.Errorf("marshal: %w", err)
	}
	return raw, nil
}

// Unmarshal reads raw into v, a pointer to a zero value. It fails unless raw is
// exactly what Marshal writes. The caller must limit len(raw).
func Unmarshal(raw []byte, v any) error {
	if err := json.Unmarshal(raw, v, options); err != nil {
		return err
	}
	want, err := Marshal(v)
	if err != nil {
		return err
	}
	if !bytes.Equal(raw, want) {
		return fmt.Errorf("differs from its canonical form at byte %d", firstDifference(raw, want))
	}
	return nil
}

// FromJSON reads an object written as ordinary JSON into v, a pointer to a zero
// value, and returns its canonical bytes. White space, escapes and the order of
// fields are free; everything else is as strict as in Unmarshal. The caller must
// limit len(raw). Errors are one line and name the field.
func FromJSON(raw []byte, v any) ([]byte, error) {
	if err := json.Unmarshal(raw, v, options); err != nil {
		return nil, describe(err)
	}
	want, err := Marshal(v)
	if err != nil {
		return nil, err
	}
	// Unmarshal reads a missing field as a zero value, so compare both forms. The
	// time that Format takes grows with the depth, which v's type has limited.
	got := jsontext.Value(bytes.Clone(raw))
	if err := got.Format(jsontext.ReorderRawObjects(true)); err != nil {
		return nil, describe(err)
	}
	if at := firstDifference(got, want); at < max(len(got), len(want)) {
		field, _, _ := bytes.Cut(want[bytes.LastIndexAny(want[:at+1], "{,")+1:], []byte(":"))
		return nil, fmt.Errorf("field %s is missing", field)
	}
	return want, nil
}

// describe returns an error of package json without the names of Go types.
func describe(err error) error {
	wrong, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return errors.New(strings.TrimPrefix(err.Error(), "jsontext: "))
	}
	why := wrong.Err
	if why == nil {
		why = fmt.Errorf("wrong type: %s", strings.NewReplacer("[", "array", "{", "object").Replace(wrong.JSONKind.String()))
	}
	field := strings.ReplaceAll(strings.TrimPrefix(string(wrong.JSONPointer), "/"), "/", ".")
	switch {
	case field == "":
		return why
	case errors.Is(why, json.ErrUnknownName):
		return fmt.Errorf("unknown field %.60q", field)
	}
	return fmt.Errorf("field %.60q: %w", field, why)
}

func firstDifference(a, b []byte) int {
	at := 0
	for at < len(a) && at < len(b) && a[at] == b[at] {
		at++
	}
	return at
}

// AppendString appends s as a canonical JSON string. s must be UTF-8.
func AppendString(b []byte, s string) []byte {
	b, _ = jsontext.AppendQuote(b, s)
	return b
}

// AppendInteger appends n as a canonical JSON integer.
func AppendInteger(b []byte, n uint64) []byte { return strconv.AppendUint(b, n, 10) }

func readInteger(dec *jsontext.Decoder, n *uint64) error {
	value, err := dec.ReadValue()
	if err != nil {
		return err
	}
	got, err := strconv.ParseUint(string(value), 10, 64)
	if err != nil || got > MaxInteger || (len(value) > 1 && value[0] == '0') {
		return fmt.Errorf("want an integer from 0 to %d, got %.40s", uint64(MaxInteger), value)
	}
	*n = got
	return nil
}

// rejectNull keeps null from passing for a zero value. In a list of hashes, five
// bytes would otherwise take 32 bytes of memory.
func rejectNull(dec *jsontext.Decoder, _ any) error {
	if dec.PeekKind() == 'n' {
		return errors.New("want a value, got null")
	}
	return errors.ErrUnsupported
}

// Scanner reads objects with known fields in their order, and accepts only their
// canonical form. After the first error everything reads as zero. It allocates
// only the strings that it returns.
type Scanner struct {
	raw []byte
	at  int
	err error
}

// NewScanner returns a Scanner at the first byte of raw, which it does not copy.
func NewScanner(raw []byte) *Scanner { return &Scanner{raw: raw} }

// Err returns the first error.
func (s *Scanner) Err() error { return s.err }

// Offset returns how many bytes were read.
func (s *Scanner) Offset() int { return s.at }

// Fail sets the error, unless there is one already.
func (s *Scanner) Fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf("at byte %d: %w", s.at, fmt.Errorf(format, args...))
		s.raw = nil
	}
}

// Literal reads exactly these bytes.
func (s *Scanner) Literal(want string) {
	if !s.Try(want) {
		s.Fail("want %s, got %q", want, start(s.rest()))
	}
}

// Try reads these bytes if they come next, and reports whether they did.
func (s *Scanner) Try(want string) bool {
	rest := s.rest()
	if len(rest) < len(want) || string(rest[:len(want)]) != want {
		return false
	}
	s.at += len(want)
	return true
}

// Skip skips size bytes.
func (s *Scanner) Skip(size int) { s.at += size }

// End fails if anything is left.
func (s *Scanner) End() {
	if rest := s.rest(); len(rest) > 0 {
		s.Fail("want nothing more, got %q", start(rest))
	}
}

func (s *Scanner) rest() []byte {
	if s.err != nil {
		return nil
	}
	return s.raw[s.at:]
}

// start limits what a message shows.
func start(b []byte) []byte { return b[:min(len(b), 40)] }

// Integer reads an integer from 0 to MaxInteger.
func (s *Scanner) Integer() uint64 {
	rest := s.rest()
	const digits = 16 // of MaxInteger
	var n uint64
	i := 0
	for i < len(rest) && i <= digits && rest[i]-'0' <= 9 {
		n = 10*n + uint64(rest[i]-'0')
		i++
	}
	if i == 0 || n > MaxInteger || i > 1 && rest[0] == '0' {
		s.Fail("want an integer from 0 to %d, got %q", uint64(MaxInteger), start(rest))
		return 0
	}
	s.at += i
	return n
}

// Text reads a string.
func (s *Scanner) Text() string {
	rest := s.rest()
	end := plainEnd(rest)
	if end > 0 && rest[end] == '"' && utf8.Valid(rest[1:end]) {
		s.at += end + 1
		return string(rest[1:end])
	}
	return s.escaped(rest)
}

// plainEnd returns the index of the first quote, escape or control character in
// the string at the beginning of b; 0 if there is none, or no string.
func plainEnd(b []byte) int {
	if len(b) == 0 || b[0] != '"' {
		return 0
	}
	for i, c := range b[1:] {
		if c < ' ' || c == '"' || c == '\\' {
			return i + 1
		}
	}
	return 0
}

// escaped reads a string with escapes, or fails if it is not canonical.
func (s *Scanner) escaped(rest []byte) string {
	size := stringSize(rest)
	var buffers [2][512]byte // most strings fit, and need no memory on the heap
	text, err := jsontext.AppendUnquote(buffers[0][:0], rest[:size])
	if err != nil {
		s.Fail("want a string: %w", err)
		return ""
	}
	if again, err := jsontext.AppendQuote(buffers[1][:0], text); err != nil || !bytes.Equal(again, rest[:size]) {
		s.Fail("want a string in its canonical form, got %q", start(rest[:size]))
		return ""
	}
	s.at += size
	return string(text)
}

// stringSize returns the length of the string at the beginning of b, with quotes
// and escapes; 0 if there is none.
func stringSize(b []byte) int {
	if len(b) == 0 || b[0] != '"' {
		return 0
	}
	for i := 1; i < len(b); i++ {
		switch b[i] {
		case '"':
			return i + 1
		case '\\':
			i++
		}
	}
	return 0
}

// Plain reads a string of exactly size bytes without escapes, and returns them
// as part of raw; nil if there is no such string.
func (s *Scanner) Plain(size int) []byte {
	rest := s.rest()
	if end := plainEnd(rest[:min(len(rest), size+2)]); end != size+1 || rest[end] != '"' {
		s.Fail("want a string of %d characters, got %q", size, start(rest))
		return nil
	}
	s.at += size + 2
	return rest[1 : size+1]
}

// Hex reads a string of lowercase hex digits that fills to.
func (s *Scanner) Hex(to []byte) {
	digits := s.Plain(hex.EncodedLen(len(to)))
	for _, c := range digits {
		if c-'A' <= 'F'-'A' {
			s.Fail("want lowercase hex, got %.80q", digits)
			return
		}
	}
	if _, err := hex.Decode(to, digits); err != nil {
		s.Fail("want hex: %w", err)
	}
}
