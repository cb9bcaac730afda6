package batchfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// WholeLines returns the size of a file up to its last line end, and its size.
func WholeLines(f *os.File) (whole, size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, 0, err
	}
	whole, err = LastLineEnd(f, 0, info.Size())
	return whole, info.Size(), err
}

// LastLineEnd returns the offset after the last line end between two offsets, or else the first of them.
func LastLineEnd(f *os.File, from, to int64) (int64, error) {
	block, lineEnd := make([]byte, min(64<<10, max(0, to-from))), LineEndOf(f)
	for end := to - to%int64(len(lineEnd)); end > from; {
		start := max(from, end-int64(len(block)))
		if _, err := f.ReadAt(block[:end-start], start); err != nil {
			return from, err
		}
		if IsZeros(block[:end-start]) {
			end = start
		}
		for ; end > start; end -= int64(len(lineEnd)) {
			if bytes.HasSuffix(block[:end-start], lineEnd) {
				return end, nil
			}
		}
	}
	return from, nil
}

// LineEndOf returns LF in the encoding of a file (protocol §9.1).
func LineEndOf(f *os.File) []byte {
	var mark [2]byte
	_, _ = f.ReadAt(mark[:], 0) // the next read returns the error
	switch mark {
	case [2]byte{0xff, 0xfe}:
		return []byte{'\n', 0}
	case [2]byte{0xfe, 0xff}:
		return []byte{0, '\n'}
	}
	return []byte{'\n'}
}

// FromStart reads a file from its first byte, until ctx ends.
func FromStart(ctx context.Context, f io.ReaderAt) io.Reader {
	return walk.UntilDone(ctx, io.NewSectionReader(f, 0, math.MaxInt64))
}

// ReaderFunc makes an io.Reader of a function.
type ReaderFunc func([]byte) (int, error)

func (read ReaderFunc) Read(p []byte) (int, error) { return read(p) }

// IsZeros reports whether all bytes are zero.
func IsZeros(p []byte) bool { return bytes.Count(p, []byte{0}) == len(p) }

// FirstLine returns the text of line 1 in a receipt file, if that can be read.
func FirstLine(receiptFile string) []byte {
	if info, err := os.Stat(receiptFile); err != nil || !safefile.IsFile(info.Mode()) {
		return nil
	}
	f, err := os.Open(receiptFile)
	if err != nil {
		return nil
	}
	defer f.Close()
	if r, err := record.NewBatchReader(f); err == nil {
		if l, err := r.Next(); err == nil {
			return l.Line
		}
	}
	return nil
}

// LastProved returns the last batch of a log that has a receipt.
func LastProved(file io.Reader) (none record.Batch, _ error) {
	r, err := record.NewBatchReader(file)
	if err != nil {
		return none, err
	}
	for err == nil {
		_, err = r.Next()
	}
	if damage, _ := errors.AsType[*record.DamageError](err); !errors.Is(err, io.EOF) && (damage == nil || !damage.Cut) {
		return none, err
	}
	if r.Format() != record.Log || r.Receipt() == nil {
		return none, fmt.Errorf("%w that is a line with a receipt: give the receipt file of a log that is partly proved", ErrNoItem)
	}
	return record.ParseBatch(r.Receipt().Transaction.Data)
}

// ErrNoItem means that a receipt file does not have an item.
var ErrNoItem = errors.New("has no item")

// FirstBatch returns the hash of the log's first batch, or zero if it has none.
func (f *File) FirstBatch(ctx context.Context) (none chain.Hash, _ error) {
	f.mu.Lock()
	first, unread := f.first, f.Last != nil
	f.mu.Unlock()
	if first.Lines == 0 && unread {
		var err error
		if first, err = receiptfile.FirstBatch(f.Reader(ctx)); err != nil {
			return none, err
		}
	}
	if first.Lines == 0 {
		return none, nil
	}
	return loglink.HashOf(first.String()), nil
}
