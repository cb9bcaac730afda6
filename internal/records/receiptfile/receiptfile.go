// Package receiptfile finds out, once, which kind of receipt a file has.
package receiptfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/records/prooffile"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// Kind is what a file is meant to be. Only a verdict says whether it is intact.
type Kind int

// The kinds.
const (
	Single    Kind = iota // the receipt of one record, or anything that is of no other kind
	Archive               // the receipt file of an archive
	Log                   // the receipt file of a log
	Item                  // the proof of one item
	TimeStamp             // an RFC 3161 time-stamp, perhaps in a reply or a signature
)

var kinds = map[record.Format]Kind{record.Archive: Archive, record.Log: Log, record.ItemProof: Item}

// File is a receipt of a known kind.
type File struct {
	Kind      Kind
	Body      io.Reader // the receipt in its original encoding, unwrapped from HTML
	InHTML    bool
	TLogProof []byte // that the HTML carries, or nil
}

// UnsupportedError means that a file is in a well-known format, which may hold a receipt or a
// time-stamp, but in which it cannot be checked.
type UnsupportedError struct {
	Format string // "PDF", or a compression such as "gzip"
}

func (e *UnsupportedError) Error() string {
	if e.Format == "PDF" {
		return "it is a PDF, but a receipt is needed: pass the document's receipt, or a signature that pdfsig -dump has saved"
	}
	return fmt.Sprintf("it is compressed with %s: unpack it first", e.Format)
}

// Read reads the start of a file, or the whole of a proof in HTML. Its error is an *UnsupportedError,
// or one of [prooffile.Read]. Other errors of reading come from Body.
func Read(file io.Reader) (File, error) {
	parts, whole, err := prooffile.Read(&stickyReader{r: file})
	if err != nil {
		return File{}, err
	}
	var f File
	if parts != nil {
		whole, f.InHTML = bytes.NewReader(parts.Receipt), true
		if len(parts.TlogProof) > 0 {
			f.TLogProof = parts.TlogProof
		}
	}
	buffered := bufio.NewReader(whole)
	switch start, _ := buffered.Peek(max(timestamp.HeadBytes, packed.MarkBytes)); { // Body repeats the error
	case bytes.HasPrefix(start, []byte("%PDF-")):
		return File{}, &UnsupportedError{"PDF"}
	case packed.Format(start) != "":
		return File{}, &UnsupportedError{packed.Format(start)}
	case timestamp.Looks(start):
		f.Kind, f.Body = TimeStamp, buffered
		return f, nil
	}
	var head bytes.Buffer
	format, _, _ := record.Detect(io.TeeReader(buffered, &head))
	f.Kind, f.Body = kinds[format], io.MultiReader(&head, buffered)
	return f, nil
}

// stickyReader repeats its first error. A terminal would otherwise wait for a second end.
type stickyReader struct {
	r   io.Reader
	err error
}

func (s *stickyReader) Read(p []byte) (n int, _ error) {
	if s.err == nil {
		n, s.err = s.r.Read(p)
	}
	return n, s.err
}
