// Package input reads files and values as people save, paste and type them. Each function returns
// what the clean form would give, or an error that names the cause.
//
// Use it only at the border to people. What peers send, and what is hashed or signed, has one
// strict form.
package input

import (
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrTooLarge means that an input has more bytes than its limit.
var ErrTooLarge = errors.New("too large")

const mark = "\uFEFF" // the byte order mark

// NewReader returns the text of r in UTF-8, without the byte order mark at its start. It decodes UTF-16 that
// begins with that mark, and puts U+FFFD in place of a damaged character. All other bytes pass unchanged, line ends too.
// Package stricttext reads the texts in which no character may be replaced.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// ReadAll returns the text of r as [NewReader] does. If that has more than limit bytes, it reads no
// further, and the error matches ErrTooLarge.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(NewReader(r), limit+1))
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
func Text(raw []byte) []byte {
	if len(raw) > 0 && raw[0] == '{' { // What programs send needs no copy.
		return raw
	}
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), raw) // This decoder refuses nothing.
	return text
}
