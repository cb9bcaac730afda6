// Package stricttext decodes the texts on which a hash or a key depends: logs (protocol §9.1), files of patterns
// (protocol §9.8) and passphrases. Package input reads all other texts.
//
// The decoders of x/text put U+FFFD in place of damaged UTF-16. A changed line could then pass for the recorded one, and
// a character that its writer has only begun would count as complete. This package returns an error instead.
package stricttext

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

// ErrEncoding means that a text begins with a byte order mark of UTF-16, but cannot be decoded.
var ErrEncoding = errors.New("save it as UTF-8")

const (
	mark = '\uFEFF' // the byte order mark

	// maxMarks is how many byte order marks a text loses at its start, because a program that does not know the mark
	// keeps it and adds its own. Stored receipts and keys depend on this number.
	maxMarks = 4
)

// Decode returns a text in UTF-8 without its marks if it begins with a byte order mark of UTF-16, and otherwise the
// text itself. It waits for no more bytes than the first line has. For an empty text, the error is io.EOF.
func Decode(text *bufio.Reader) (*bufio.Reader, error) {
	start, err := text.Peek(1)
	if err != nil || start[0] < 0xfe {
		return text, err
	}
	start, err = text.Peek(2)
	if err != nil && !errors.Is(err, io.EOF) {
		return text, err
	}
	switch string(start) {
	case "\xff\xfe":
		return bufio.NewReaderSize(&utf16Reader{from: text, order: binary.LittleEndian}, text.Size()), nil
	case "\xfe\xff":
		return bufio.NewReaderSize(&utf16Reader{from: text, order: binary.BigEndian}, text.Size()), nil
	}
	return text, nil
}

// Text is [Decode] for a text in memory, except that UTF-8 loses its marks too. An error matches ErrEncoding.
func Text(raw []byte) ([]byte, error) {
	if text, isMarked := bytes.CutPrefix(raw, []byte(string(mark))); isMarked {
		for range maxMarks - 1 {
			text = bytes.TrimPrefix(text, []byte(string(mark)))
		}
		return text, nil
	}
	text, _ := Decode(bufio.NewReader(bytes.NewReader(raw))) // It fails only for an empty text.
	return io.ReadAll(text)
}

// utf16Reader decodes UTF-16 that begins with a byte order mark.
type utf16Reader struct {
	from    *bufio.Reader
	order   binary.ByteOrder
	offset  int64        // in from
	marks   int64        // that were dropped at the start
	decoded bytes.Buffer // not returned yet
	err     error        // follows decoded
}

func (r *utf16Reader) Read(p []byte) (int, error) {
	for r.err == nil && (r.decoded.Len() == 0 || r.decoded.Len() < len(p) && r.from.Buffered() >= 4) {
		r.err = r.decodeRune()
	}
	if r.decoded.Len() == 0 {
		return 0, r.err
	}
	return r.decoded.Read(p)
}

// decodeRune adds the next character to r.decoded, unless it is one of the marks at the start.
func (r *utf16Reader) decodeRune() error {
	followsOnlyMarks := r.offset == 2*r.marks
	followsFFFE := r.offset == 2 && r.order == binary.LittleEndian
	c, err := r.readRune()
	switch {
	case err != nil:
		return err
	case c == 0 && followsFFFE:
		return fmt.Errorf("the text is UTF-32: %w", ErrEncoding)
	case c == mark && followsOnlyMarks && r.marks < maxMarks:
		r.marks++
	default:
		r.decoded.WriteRune(c)
	}
	return nil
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
