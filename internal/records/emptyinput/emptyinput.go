// Package emptyinput recognises what a failed program leaves in place of a document, such as a file without bytes.
package emptyinput

import (
	"bytes"
	"errors"
	"io"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

// MaxBytes is the greatest size of an input that counts as empty.
const MaxBytes = 512

// Describe returns the predicate of a sentence that says how an input is empty, or "" if it has content.
func Describe(content []byte) string {
	switch format := packed.Format(content); {
	case len(content) > MaxBytes:
		return ""
	case len(content) == 0:
		return "is empty"
	case len(bytes.TrimSpace(input.Text(content))) == 0: // A shell on Windows may write just a byte order mark.
		return "has only white space"
	case packed.Readable(format) && isAtEnd(packed.Unpack(format, bytes.NewReader(content))):
		return "is an empty file compressed with " + format
	}
	return ""
}

func isAtEnd(r io.Reader) bool {
	_, err := io.ReadFull(r, make([]byte, 1))
	return errors.Is(err, io.EOF)
}
