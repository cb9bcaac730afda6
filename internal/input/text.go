// Package input reads files and values as people save, paste and type them. Each function returns
// what the clean form would give, or an error that names the cause.
//
// Use it only at the border to people. What peers send, and what is hashed or signed, has one
// strict form.
package input

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

var (
	// ErrTooLarge means that an input has more bytes than its limit.
	ErrTooLarge = errors.New("too large")
	// ErrEncoding means that a text cannot be decoded.
	ErrEncoding = errors.New("save it as UTF-8")
)

const mark = "\uFEFF" // the byte order mark

// NewReader returns the text of r in UTF-8, without byte order marks at its start. It decodes
// UTF-16 that begins with a mark or with two characters of ASCII. All other bytes pass unchanged,
// line ends too.
func NewReader(r io.Reader) io.Reader { return &reader{from: bufio.NewReader(r)} }

type reader struct {
	from *bufio.Reader
	text io.Reader // nil before the first Read
	err  error     // of the first Read
}

func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil && r.err == nil {
		r.text, r.err = decode(r.from)
	}
	if r.err != nil {
		return 0, r.err
	}
	return r.text.Read(p)
}

// decode chooses the encoding by the first bytes.
func decode(from *bufio.Reader) (io.Reader, error) {
	start, err := from.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	is := func(prefix string) bool { return bytes.HasPrefix(start, []byte(prefix)) }
	ascii := func(low, high int) bool {
		return len(start) == 4 && start[high]|start[high+2] == 0 && start[low]-1 < 0x7f && start[low+2]-1 < 0x7f
	}
	switch {
	case is("\xff\xfe\x00\x00"), is("\x00\x00\xfe\xff"):
		return nil, fmt.Errorf("the text is UTF-32: %w", ErrEncoding)
	case is("\xff\xfe"), ascii(0, 1):
		from = bufio.NewReader(&utf16Reader{from: bufio.NewReader(from), order: binary.LittleEndian})
	case is("\xfe\xff"), ascii(1, 0):
		from = bufio.NewReader(&utf16Reader{from: bufio.NewReader(from), order: binary.BigEndian})
	}
	for range 4 { // a program that does not know the mark keeps it, and adds its own
		start, err := from.Peek(len(mark))
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if string(start) == mark {
			_, _ = from.Discard(len(mark)) // they are in the buffer
		}
	}
	return from, nil
}

// utf16Reader decodes UTF-16. Unlike the decoders of x/text, it replaces no character that it
// cannot read.
type utf16Reader struct {
	from    *bufio.Reader
	order   binary.ByteOrder
	offset  int64        // in from
	decoded bytes.Buffer // not returned yet
	err     error        // follows decoded
}

func (r *utf16Reader) Read(p []byte) (int, error) {
	for r.err == nil && (r.decoded.Len() == 0 || r.decoded.Len() < len(p) && r.from.Buffered() >= 4) {
		var c rune
		if c, r.err = r.readRune(); r.err == nil {
			r.decoded.WriteRune(c)
		}
	}
	if r.decoded.Len() == 0 {
		return 0, r.err
	}
	return r.decoded.Read(p)
}

func (r *utf16Reader) readRune() (rune, error) {
	first, err := r.readUnit()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	second, err := r.readUnit()
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	if c := utf16.DecodeRune(first, second); c != utf8.RuneError {
		return c, nil
	}
	return 0, r.damaged()
}

func (r *utf16Reader) readUnit() (rune, error) {
	unit, err := r.from.Peek(2)
	if len(unit) == 1 && errors.Is(err, io.EOF) {
		err = r.damaged()
	}
	if err != nil {
		return 0, err
	}
	c := rune(r.order.Uint16(unit))
	r.offset += 2
	_, err = r.from.Discard(2)
	return c, err
}

func (r *utf16Reader) damaged() error {
	return fmt.Errorf("the text is UTF-16, but cut off or mixed with another encoding near byte %d: %w", r.offset, ErrEncoding)
}

// ReadAll returns the text of r as [NewReader] does. If that has more than limit bytes, it reads no
// further, and the error matches ErrTooLarge.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	from := bufio.NewReaderSize(r, 16) // enough to choose the encoding; larger reads bypass it
	text, err := io.ReadAll(io.LimitReader(&reader{from: from}, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(text)) > limit {
		return nil, tooLarge(limit)
	}
	return text, nil
}

func tooLarge(limit int64) error { return fmt.Errorf("%w: want at most %d bytes", ErrTooLarge, limit) }

// Text is [ReadAll] for a text in memory, without a limit. The result may be raw itself.
func Text(raw []byte) ([]byte, error) {
	if len(raw) > 1 && raw[0] == '{' && raw[1] != 0 { // what programs send
		return raw, nil
	}
	return io.ReadAll(NewReader(bytes.NewReader(raw)))
}
