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
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit/pairing"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// headLines is how many of its first lines help to find a log that was changed.
const headLines = 16

func withLine(seed maphash.Seed, t pairing.Text, line uint64) pairing.Text {
	return pairing.Text{Lines: t.Lines + 1, Sum: maphash.Comparable(seed, [2]uint64{t.Sum, line})}
}

func hashLine(seed maphash.Seed, l *record.Leaf) uint64 {
	if l.SHA256 != (chain.Hash{}) {
		return maphash.Bytes(seed, l.SHA256[:])
	}
	return maphash.Bytes(seed, bytes.TrimPrefix(l.Line, []byte("\uFEFF")))
}

// outline is what the check keeps of a receipt file. Apart from batches, its size does not depend on
// that of the file. Only vouches is verified.
type outline struct {
	path string
	from chain.Address
	err  error // why the file could not be read to its end

	first, last  chain.Hash              // of its batches; zero if it has none
	linked       map[chain.Hash]batchEnd // the batches that a link names
	sealed       uint64                  // the lines in batches
	began, ended position                // of its first and last receipt; zero if it has none
	running      position                // of the last receipt whose batch shows that the log had not ended; or zero

	pairing.Log        // its sample has the first lines that are not erased, and the last line
	headEnd     uint64 // the number of the last of those first lines
	erased      bool
	vouches     bool // it has lines with a genuine receipt, so it accounts for a file even outside the range

	proven    batchEnd      // the last batch with a receipt
	firstMark *loglink.Late // of the first batch; nil if that has no salt left

	keepsBatches bool
	batches      []chain.Hash // those with a receipt, if keepsBatches is set

	batch   record.Batch   // the last one so far
	waiting []batchEnd     // those without a receipt
	receipt *chain.Receipt // the last one so far; nil once vouches is set

	runningReceipt *chain.Receipt // likewise, that of running
	isRunning      bool           // the last salt since the last batch has no mark of a late line
}

// batchEnd is the state of a log after one of its batches.
type batchEnd struct {
	hash          chain.Hash
	number, lines uint64
	mark          loglink.Late // of the last salt
	isRunning     bool         // as in outline
}

// receiptFiles returns the paths of the receipt files of a series by their names, the oldest first.
// member is one of them or the links file, and need not exist.
func receiptFiles(member string) (running string, paths []string, _ error) {
	if info, err := os.Stat(member); err == nil && info.IsDir() {
		return "", nil, fmt.Errorf("%s is a directory: pass the receipt file of the running log, such as %s", member, filepath.Join(member, "app.jsonl"))
	}
	running = strings.TrimSuffix(loglink.FileName(strings.TrimSuffix(member, loglink.Suffix)), loglink.Suffix)
	paths, err := receiptfile.Dated(running)
	if err != nil {
		return "", nil, err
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

// errNoLog means that a file is the receipt file of an archive.
var errNoLog = errors.New("is not the receipt file of a log")

// readLog calls read with the reader of a log's receipt file. The end of the file is no error, even
// in the middle of a line that the recorder is still writing.
func readLog(ctx context.Context, path string, read func(*record.BatchReader) error) error {
	f, err := safefile.OpenRegular(path)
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
	o := &outline{path: path, linked: map[chain.Hash]batchEnd{}}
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
		var before pairing.Text // the text without its last line
		var torn *record.Leaf   // that line, if it has no end
		var line uint64         // its hash
		var salt [16]byte       // the last one that is not erased
		for {
			l, err := r.Next()
			o.noteBatches(r, salt, isLinked)
			if err != nil {
				if line != 0 {
					o.Sample = append(o.Sample, line)
				}
				return err
			}
			if torn == nil || !l.Extends(torn) { // otherwise it takes the place of that line
				before = o.Text
			}
			torn, line = nil, 0
			if l.Unended {
				torn = &record.Leaf{Line: bytes.Clone(l.Line)}
			}
			if !l.IsErased() {
				line, salt = hashLine(seed, l), l.Salt
				o.isRunning = !loglink.HasEndedMark(salt)
			}
			o.Text, o.erased = withLine(seed, before, line), o.erased || l.IsErased()
			if len(o.Sample) < headLines {
				o.headEnd = o.Text.Lines
			}
			if len(o.Sample) < headLines && !l.IsErased() {
				o.Sample = append(o.Sample, line)
			}
		}
	})
}

// noteBatches takes note of what a reader has passed since the leaf before, which is at most one batch.
func (o *outline) noteBatches(r *record.BatchReader, salt [16]byte, isLinked func(chain.Hash) bool) {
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
	if newest != o.batch {
		o.batch, o.last, o.sealed = newest, loglink.HashOf(newest.String()), newest.After+newest.Lines
		end := batchEnd{o.last, o.proven.number + uint64(len(o.waiting)) + 1, o.sealed, loglink.LateIn(salt), o.isRunning}
		o.isRunning = false
		o.waiting = append(o.waiting, end)
		if end.number == 1 && len(o.Sample) > 0 {
			o.firstMark = new(end.mark)
		}
		if isLinked(o.last) {
			o.linked[o.last] = end
		}
	}
	for len(o.waiting) > len(r.Waiting()) {
		o.proven, o.waiting = o.waiting[0], o.waiting[1:]
		if o.keepsBatches {
			o.batches = append(o.batches, o.proven.hash)
		}
	}
	if o.proven.isRunning {
		o.running, o.runningReceipt = o.ended, o.receipt
	}
}

// vouch verifies the last receipt of a file, which signs all batches before it. Only a running log may
// have further lines. It also verifies the receipt that may close a period, if that is an earlier one.
func (s *series) vouch(ctx context.Context, o *outline) {
	isProved := o.path == s.running || o.Text.Lines <= o.proven.lines
	if o.receipt != nil && o.err == nil && isProved && len(o.Sample) > 0 {
		o.vouches = s.isGenuine(ctx, o.path, o.receipt)
	}
	if o.runningReceipt != nil && o.runningReceipt != o.receipt && !s.isGenuine(ctx, o.path, o.runningReceipt) {
		o.running = position{}
	}
	o.receipt, o.runningReceipt = nil, nil
}

func (s *series) isGenuine(ctx context.Context, path string, r *chain.Receipt) bool {
	trust := s.VerifyOptions
	trust.IfNeeded = true
	trust.Policy = nil
	trust.Checkpoints = ""
	v, err := verifyReceipt(ctx, path, r.Canonical(), trust)
	return err == nil && (v.Result == record.Valid || v.Code == record.CodeUntrustedRecovery && v.Signed)
}

// has reports whether the file has a batch that a link names.
func (o *outline) has(batch chain.Hash) bool {
	_, ok := o.linked[batch]
	return ok || batch == o.last && batch != chain.Hash{}
}
