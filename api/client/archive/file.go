package archive

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// maxUnproved is the number of batches without a receipt at which a torn line gets no further one.
// A receipt file may have 64.
const maxUnproved = 63

// file is a receipt file that this process has locked, and appends to.
type file struct {
	*safefile.Locked
	salts *bufio.Reader
	last  *record.Leaf // the last item that the file had when it was opened, or nil

	mu      sync.Mutex
	Result                      // guarded by mu
	to      *record.BatchWriter // nil after close; guarded by mu
	waiting []record.Batch      // sealed, and without a receipt; guarded by mu
	first   record.Batch        // of a log, if this process has sealed it; guarded by mu
	longer  uint64              // the line that was recorded again, until a warning has named it; guarded by mu
	marked  bool                // the log has begun as lost, which its salts say; guarded by mu
}

func newFile(l *safefile.Locked) *file {
	return &file{Locked: l, salts: bufio.NewReaderSize(rand.Reader, 16<<10)}
}

// createFile makes a receipt file, which gets its name only with all that fill has added.
func createFile(path string, format record.Format, from chain.Address, fill func(*file) error) (*file, error) {
	l, err := safefile.LockPartial(path, 0o666)
	if err != nil {
		return nil, err
	}
	f := newFile(l)
	f.to = record.NewBatchWriter(f, format, from)
	if err = safefile.Check(path); err == nil {
		err = fill(f)
	}
	if err == nil {
		err = f.flush()
	}
	if err == nil {
		err = safefile.Check(path)
	}
	if err == nil {
		err = l.Publish(path)
	}
	if err != nil {
		l.Discard()
		return nil, err
	}
	return f, nil
}

// openFile continues a receipt file. It gives each leaf to visit, unless that is nil.
func openFile(ctx context.Context, path string, format record.Format, from chain.Address, visit func(*record.Leaf) error) (*file, error) {
	l, err := safefile.LockExisting(path)
	if err != nil {
		return nil, err
	}
	f := newFile(l)
	if err := f.load(ctx, format, from, visit); err != nil {
		_ = l.Close() // nothing is buffered
		return nil, err
	}
	return f, nil
}

func (f *file) load(ctx context.Context, format record.Format, from chain.Address, visit func(*record.Leaf) error) error {
	r, err := record.NewBatchReader(f.reader(ctx))
	switch {
	case errors.As(err, new(*record.DamageError)), err == nil && r.Format() != format:
		return existsf(f.Path, "line 1 does not have the format %s: choose another name", format)
	case err != nil:
		return err
	case r.From() != from:
		return existsf(f.Path, "belongs to the key %s: sign with that key, or choose another name", r.From())
	}
	for salted := false; err == nil; {
		var l *record.Leaf
		if l, err = r.NextLine(); err == nil {
			if !salted && !l.IsErased() {
				salted, f.marked = true, format == record.Log && loglink.HasLostMark(l.Salt)
			}
			if f.Items, f.last = f.Items+1, l; visit != nil {
				err = visit(l)
			}
		}
	}
	damage, damaged := errors.AsType[*record.DamageError](err)
	f.to, f.waiting, f.Receipt = r.Continue(f), r.Waiting(), r.Receipt()
	switch {
	case damaged && (!damage.Cut || format == record.Archive && f.to.Open() > 0):
		return fmt.Errorf("%s is damaged in %w; use another copy, or choose another name", f.Path, err)
	case !damaged && !errors.Is(err, io.EOF):
		return err
	}
	return f.prepareEnd(ctx, damaged)
}

// prepareEnd makes the file end with a whole line in UTF-8, and syncs it: a process that was killed
// may have written a batch that is not on the disk yet.
func (f *file) prepareEnd(ctx context.Context, cut bool) error {
	var start [2]byte
	if _, err := f.ReadAt(start[:], 0); err != nil {
		return err
	}
	if isUTF16 := start[0] >= 0xfe || start[0] == 0 || start[1] == 0; isUTF16 {
		if err := f.Rewrite(func(to io.Writer) error {
			_, err := io.Copy(to, input.NewReader(f.reader(ctx)))
			return err
		}); err != nil {
			return err
		}
	}
	whole, size, err := wholeLines(f.File)
	if err == nil && cut {
		err = f.Shorten(whole)
	}
	if err == nil && !cut && whole < size {
		_, err = f.WriteString("\n")
	}
	if err != nil {
		return err
	}
	return f.Sync()
}

// wholeLines returns the size of a file up to its last line end, and its size.
func wholeLines(f *os.File) (whole, size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, 0, err
	}
	whole, err = lastLineEnd(f, 0, info.Size())
	return whole, info.Size(), err
}

// lastLineEnd returns the offset after the last line end between two offsets, or else the first of them.
func lastLineEnd(f *os.File, from, to int64) (int64, error) {
	block, lineEnd := make([]byte, min(64<<10, max(0, to-from))), lineEndOf(f)
	for end := to - to%int64(len(lineEnd)); end > from; {
		start := max(from, end-int64(len(block)))
		if _, err := f.ReadAt(block[:end-start], start); err != nil {
			return from, err
		}
		if isZeros(block[:end-start]) {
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

// lineEndOf returns LF in the encoding of a file (protocol §9.1).
func lineEndOf(f *os.File) []byte {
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

// reader reads the file from its start, until ctx ends.
func (f *file) reader(ctx context.Context) io.Reader { return fromStart(ctx, f) }

func fromStart(ctx context.Context, f io.ReaderAt) io.Reader {
	return walk.UntilDone(ctx, io.NewSectionReader(f, 0, math.MaxInt64))
}

type readerFunc func([]byte) (int, error)

func (read readerFunc) Read(p []byte) (int, error) { return read(p) }

// nextItem returns the next leaf that is not erased, or nil at the end.
func nextItem(r *record.BatchReader) (*record.Leaf, error) {
	for {
		if l, err := r.Next(); errors.Is(err, io.EOF) {
			return nil, nil
		} else if err != nil || !l.IsErased() {
			return l, err
		}
	}
}

// checkChain returns an error if the file has receipts of another chain.
func (f *file) checkChain(rules *chain.Rules) error {
	if f.Receipt == nil || rules.VerifyTransactions([]*chain.Transaction{chain.NewTransaction(f.Receipt.Transaction)}) == nil {
		return nil
	}
	return existsf(f.Path, "is not signed for chain %s: use a node of its chain, or choose another name", rules.Params.ChainID)
}

// write runs a function that uses f.to, unless the file is closed.
func (f *file) write(do func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.to == nil {
		return os.ErrClosed
	}
	return do()
}

// Write names the file in an error as it is named now, which was not so when it was opened.
func (f *file) Write(p []byte) (int, error) {
	n, err := f.Locked.Write(p)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		failed.Path = f.Path
	}
	return n, err
}

// syncFile is a variable because a test cannot cut the power.
var syncFile = (*os.File).Sync

// Sync waits until the disk has the file.
func (f *file) Sync() error { return syncFile(f.File) }

// salt gives a leaf a new salt, which has the mark of a restart exactly if the log has it (protocol §9.10).
func (f *file) salt(l *record.Leaf) error {
	for {
		if _, err := io.ReadFull(f.salts, l.Salt[:]); err != nil {
			return err
		}
		if f.marked {
			copy(l.Salt[:], loglink.LostMark)
		}
		if f.marked == loglink.HasLostMark(l.Salt) {
			return nil
		}
	}
}

// markRestarted gives all further salts the mark of a restart.
func (f *file) markRestarted() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.marked = true
}

func (f *file) isRestarted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.marked
}

// add gives a leaf its salt, and writes it.
func (f *file) add(l *record.Leaf) error {
	return f.write(func() error {
		err := f.salt(l)
		if err == nil {
			err = f.to.Add(l)
		}
		if err == nil {
			f.Items, f.New = f.Items+1, f.New+1
		}
		return err
	})
}

// extend takes all that there is so far of the unended last line. Call it before add.
func (f *file) extend(whole *record.Leaf) error {
	return f.write(func() error {
		same := f.last.IsErased() || sameLine(f.last, whole)
		switch {
		case same && whole.Unended:
			return nil
		case same:
			return f.to.EndLine()
		case len(f.waiting) >= maxUnproved:
			return fmt.Errorf("%s has %d batches without a receipt: let a node take them first", f.Path, len(f.waiting))
		}
		_, err := f.sealOpen()
		if err == nil {
			err = f.salt(whole)
		}
		if err == nil {
			f.New, f.longer = f.New+1, f.Items
			err = f.to.AddAgain(whole)
		}
		return err
	})
}

// seal adds the batch of the open leaves to f.waiting, if there are any. Sync before you send it.
func (f *file) seal() (sealed bool, err error) {
	err = f.write(func() error {
		sealed, err = f.sealOpen()
		return err
	})
	return sealed, err
}

// sealOpen is seal for a caller that holds mu.
func (f *file) sealOpen() (sealed bool, err error) {
	if f.to.Open() == 0 {
		return false, nil
	}
	b, err := f.to.Seal()
	if f.waiting = append(f.waiting, b); b.Previous == (chain.Hash{}) {
		f.first = b
	}
	return true, err
}

// unsent returns the batches that are not on their way, after the first ones, which are.
func (f *file) unsent(sent int) []record.Batch {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.waiting[sent:])
}

func (f *file) addReceipt(r *chain.Receipt) error {
	return f.write(func() error {
		if f.Receipt = r; len(f.waiting) > 0 {
			f.waiting = f.waiting[1:]
		}
		return f.to.AddReceipt(r)
	})
}

func (f *file) flush() error { return f.write(func() error { return f.to.Flush() }) }

// sync lets other goroutines add leaves while it waits for the disk.
func (f *file) sync() error {
	if err := f.flush(); err != nil {
		return err
	}
	return f.Sync()
}

func (f *file) result() *Result {
	f.mu.Lock()
	defer f.mu.Unlock()
	return new(f.Result)
}

// close writes what is buffered, and releases the lock.
func (f *file) close() error {
	return f.write(func() error {
		to := f.to
		f.to = nil
		if err := to.Flush(); err != nil {
			f.recount()
			_ = f.Close() // the first error says more
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

// recount sets the counts to what has reached the file, after a write has failed.
func (f *file) recount() {
	old, items := f.Items-min(f.Items, f.New), uint64(0)
	r, err := record.NewBatchReader(f.reader(context.Background()))
	for err == nil {
		if _, err = r.NextLine(); err == nil {
			items++
		}
	}
	f.Items, f.New = items, items-min(items, old)
}
