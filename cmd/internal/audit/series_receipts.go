package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// headLines is how many of its first lines help to find a log that was changed.
const headLines = 16

// digest stands for the first lines of a text. It only chooses which files are compared, so it
// need not be cryptographic.
type digest struct{ lines, sum uint64 }

func (d digest) with(seed maphash.Seed, line uint64) digest {
	return digest{d.lines + 1, maphash.Comparable(seed, [2]uint64{d.sum, line})}
}

func hashLine(seed maphash.Seed, l *record.Leaf) uint64 {
	if l.SHA256 != (chain.Hash{}) {
		return maphash.Bytes(seed, l.SHA256[:])
	}
	return maphash.Bytes(seed, bytes.TrimPrefix(l.Line, []byte("\uFEFF")))
}

// outline is what the check keeps of a receipt file. Its size does not depend on that of the file.
// Nothing in it is verified.
type outline struct {
	path string
	from chain.Address
	err  error // why the file could not be read to its end

	first, last  chain.Hash            // of its batches; zero if it has none
	linked       map[chain.Hash]uint64 // for each batch that a link names, the lines up to its end
	sealed       uint64                // the lines in batches
	began, ended position              // of its first and last receipt; zero if it has none

	text     digest
	head     []uint64 // its first lines that are not erased
	headEnd  uint64   // the number of the last of those
	lastLine uint64
	erased   bool

	batch   record.Batch   // the last one so far
	receipt *chain.Receipt // likewise; nil once the file is read
}

// receiptFiles returns the paths of the receipt files of a series by their names, the oldest first.
// member is one of them or the links file, and need not exist.
func receiptFiles(member string) (running string, paths []string, _ error) {
	if info, err := os.Stat(member); err == nil && info.IsDir() {
		return "", nil, fmt.Errorf("%s is a directory: pass the receipt file of the running log, such as %s", member, filepath.Join(member, "app.jsonl"))
	}
	running = strings.TrimSuffix(loglink.FileName(strings.TrimSuffix(member, loglink.Suffix)), loglink.Suffix)
	dir, name := filepath.Split(running)
	entries, err := os.ReadDir(filepath.Dir(running))
	if err != nil {
		return "", nil, err
	}
	for _, e := range entries {
		if undated, _, ok := loglink.ParseDatedName(e.Name()); ok && undated == name {
			paths = append(paths, dir+e.Name())
		}
	}
	if _, err = os.Stat(running); err == nil {
		paths = append(paths, running)
	} else if len(paths) == 0 {
		return "", nil, err
	}
	return running, paths, nil
}

// retired returns the time in the name of the receipt file, which is zero for the running log.
func (o *outline) retired() time.Time {
	_, t, _ := loglink.ParseDatedName(o.path)
	return t
}

// openRegular opens a file, unless it is a pipe or a device, which might block.
func openRegular(path string) (*os.File, error) {
	if info, err := os.Stat(path); err == nil && !safefile.IsFile(info.Mode()) {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return safefile.RetryOpen(func() (*os.File, error) { return os.Open(path) })
}

// errNoLog means that a file is the receipt file of an archive.
var errNoLog = errors.New("is not the receipt file of a log")

// readLog calls read with the reader of a log's receipt file. The end of the file is no error, even
// in the middle of a line that the recorder is still writing.
func readLog(ctx context.Context, path string, read func(*record.BatchReader) error) error {
	f, err := openRegular(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := record.NewBatchReader(walk.UntilDone(ctx, f))
	if err != nil {
		return err
	} else if r.Format() != record.Log {
		return fmt.Errorf("%s %w", path, errNoLog)
	}
	err = read(r)
	if damage, ok := errors.AsType[*record.DamageError](err); errors.Is(err, io.EOF) || ok && damage.Cut {
		return nil
	}
	return err
}

// readStart reads a receipt file up to its first batch.
func readStart(ctx context.Context, path string) *outline {
	o := &outline{path: path, linked: map[chain.Hash]uint64{}}
	o.err = readLog(ctx, path, func(r *record.BatchReader) error {
		o.from = r.From()
		first, err := r.FirstBatch()
		if err == nil {
			o.first = loglink.HashOf(first.String())
		}
		return err
	})
	return o
}

// readAll reads the whole receipt file. isLinked tells the batches that a link names.
func (o *outline) readAll(ctx context.Context, seed maphash.Seed, isLinked func(chain.Hash) bool) {
	o.err = readLog(ctx, o.path, func(r *record.BatchReader) error {
		var before digest     // the text without its last line
		var torn *record.Leaf // that line, if it has no end
		for {
			l, err := r.Next()
			o.noteBatches(r, isLinked)
			if err != nil {
				return err
			}
			if torn == nil || !l.Extends(torn) { // otherwise it takes the place of that line
				before = o.text
			}
			if torn = nil; l.Unended {
				torn = &record.Leaf{Line: bytes.Clone(l.Line)}
			}
			o.lastLine = hashLine(seed, l)
			o.text, o.erased = before.with(seed, o.lastLine), o.erased || l.IsErased()
			if len(o.head) < headLines && !l.IsErased() {
				o.head, o.headEnd = append(o.head, o.lastLine), o.text.lines
			}
		}
	})
	o.receipt = nil
}

// noteBatches takes note of what a reader has passed since the leaf before, which is at most one batch.
func (o *outline) noteBatches(r *record.BatchReader, isLinked func(chain.Hash) bool) {
	newest := o.batch
	if receipt := r.Receipt(); receipt != o.receipt {
		o.receipt, o.ended = receipt, positionOf(receipt)
		newest, _ = record.ParseBatch(receipt.Transaction.Data) // the reader takes no other receipt
	}
	if o.began == (position{}) {
		o.began = o.ended
	}
	if waiting := r.Waiting(); len(waiting) > 0 {
		newest = waiting[len(waiting)-1]
	}
	if newest == o.batch {
		return
	}
	o.batch, o.last, o.sealed = newest, loglink.HashOf(newest.String()), newest.After+newest.Lines
	if isLinked(o.last) {
		o.linked[o.last] = o.sealed
	}
}

// has reports whether the file has a batch that a link names.
func (o *outline) has(batch chain.Hash) bool {
	_, ok := o.linked[batch]
	return ok || batch == o.last && batch != chain.Hash{}
}
