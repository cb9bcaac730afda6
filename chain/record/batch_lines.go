package record

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"hash"
	"io"

	"github.com/lp2pnode/lp2pnode/internal/stricttext"
)

// MaxLineBytes is the longest line of a log whose text a receipt file has. Of a longer line, it has
// the size and the SHA-256.
const MaxLineBytes = 1 << 20

// LineReader splits a log into lines (protocol §9.1). Its memory is bounded.
type LineReader struct {
	from  *bufio.Reader
	begun bool // the encoding is known
	leaf  Leaf
	long  []byte // the end of a line that does not fit into the buffer of from
}

// NewLineReader returns a reader of the lines of a log. It converts a log that begins with the byte
// order mark of UTF-16 to UTF-8.
func NewLineReader(log io.Reader) *LineReader {
	return &LineReader{from: bufio.NewReaderSize(log, 64<<10)}
}

// Next returns the next line as a leaf without salt, or io.EOF. The leaf is valid until the next call.
func (r *LineReader) Next() (*Leaf, error) {
	if !r.begun {
		r.begun = true
		text, err := stricttext.Decode(r.from)
		if err != nil {
			return nil, err
		}
		r.from = text
	}
	var sum hash.Hash
	var hashed int
	line, err := r.from.ReadSlice('\n')
	for r.long = r.long[:0]; errors.Is(err, bufio.ErrBufferFull); line, err = r.from.ReadSlice('\n') {
		if r.long = append(r.long, line...); len(r.long) > MaxLineBytes+1 {
			if sum == nil {
				sum = sha256.New()
			}
			last := len(r.long) - 1 // which may be the CR of the line's end
			sum.Write(r.long[:last])
			hashed, r.long = hashed+last, append(r.long[:0], r.long[last])
		}
	}
	if len(r.long) > 0 {
		r.long = append(r.long, line...)
		line = r.long
	}
	if err != nil && (len(line) == 0 || !errors.Is(err, io.EOF)) {
		return nil, err
	}
	line, ended := bytes.CutSuffix(line, []byte("\n"))
	line, cr := bytes.CutSuffix(line, []byte("\r"))
	if r.leaf = (Leaf{Line: line, Unended: !ended, afterCR: cr && !ended}); hashed+len(line) > MaxLineBytes {
		if sum == nil {
			sum = sha256.New()
		}
		sum.Write(line)
		r.leaf = Leaf{Size: uint64(hashed + len(line)), SHA256: [32]byte(sum.Sum(nil)), Unended: !ended}
	}
	return &r.leaf, nil
}
