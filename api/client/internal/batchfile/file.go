package batchfile

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// maxUnproved is the number of batches without a receipt at which a torn line gets no further one.
// A receipt file may have 64.
const maxUnproved = 63

// File is a receipt file that this process has locked, and appends to.
type File struct {
	*safefile.Locked
	salts *bufio.Reader
	Last  *record.Leaf // the last item that the file had when it was opened, or nil

	mu      sync.Mutex
	Result                      // guarded by mu
	to      *record.BatchWriter // nil after close; guarded by mu
	waiting []record.Batch      // sealed, and without a receipt; guarded by mu
	first   record.Batch        // of a log, if this process has sealed it; guarded by mu
	longer  uint64              // the line that was recorded again, until a warning has named it; guarded by mu
	marked  bool                // the log has begun as lost, which its salts say; guarded by mu
	late    loglink.Late        // what its further salts say about earlier logs; guarded by mu
	ended   bool                // the log has ended, which its further salts say
}

// NewFile wraps a locked file, which Load has to read before anything is added.
func NewFile(l *safefile.Locked) *File {
	return &File{Locked: l, salts: bufio.NewReaderSize(rand.Reader, 16<<10)}
}

// Begin starts a receipt file in an empty file.
func Begin(l *safefile.Locked, format record.Format, from chain.Address) *File {
	f := NewFile(l)
	f.to = record.NewBatchWriter(f, format, from)
	return f
}

// Create makes a receipt file, which gets its name only with all that fill has added.
func Create(path string, access safefile.Access, format record.Format, from chain.Address, fill func(*File) error) (*File, error) {
	l, err := access.LockPartial(path)
	if err != nil {
		return nil, err
	}
	f := Begin(l, format, from)
	if err = safefile.Check(path); err == nil {
		err = fill(f)
	}
	if err == nil {
		err = f.Flush()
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

// Open continues a receipt file. It gives each leaf to visit, unless that is nil.
func Open(ctx context.Context, path string, format record.Format, from chain.Address, visit func(*record.Leaf) error) (*File, error) {
	l, err := safefile.LockExisting(path)
	if err != nil {
		return nil, err
	}
	f := NewFile(l)
	if err := f.Load(ctx, format, from, visit); err != nil {
		_ = l.Close() // nothing is buffered
		return nil, err
	}
	return f, nil
}

// Load checks the whole file and prepares it for appending. It gives each leaf to visit, unless that is nil.
func (f *File) Load(ctx context.Context, format record.Format, from chain.Address, visit func(*record.Leaf) error) error {
	r, err := record.NewBatchReader(f.Reader(ctx))
	switch {
	case errors.As(err, new(*record.DamageError)), err == nil && r.Format() != format:
		return Existsf(f.Path, "line 1 does not have the format %s: choose another name", format)
	case err != nil:
		return err
	case r.From() != from:
		return Existsf(f.Path, "belongs to the key %s: sign with that key, or choose another name", r.From())
	}
	for salted := false; err == nil; {
		var l *record.Leaf
		if l, err = r.NextLine(); err == nil {
			if !salted && !l.IsErased() {
				salted, f.marked = true, format == record.Log && loglink.HasLostMark(l.Salt)
			}
			if format == record.Log && !l.IsErased() {
				f.late = loglink.LateIn(l.Salt)
			}
			if f.Items, f.Last = f.Items+1, l; visit != nil {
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
	if err := r.CheckRepeats(); err != nil {
		return fmt.Errorf("%s is damaged in %w; use another copy, or choose another name", f.Path, err)
	}
	return f.prepareEnd(ctx, damaged)
}

// prepareEnd makes the file end with a whole line in UTF-8, and syncs it: a process that was killed
// may have written a batch that is not on the disk yet.
func (f *File) prepareEnd(ctx context.Context, cut bool) error {
	if isUTF16 := len(LineEndOf(f.File)) > 1; isUTF16 {
		if err := f.Rewrite(func(to io.Writer) error {
			_, err := io.Copy(to, input.NewReader(f.Reader(ctx)))
			return err
		}); err != nil {
			return err
		}
	}
	whole, size, err := WholeLines(f.File)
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

// Reader reads the file from its start, until ctx ends.
func (f *File) Reader(ctx context.Context) io.Reader { return FromStart(ctx, f) }

// CheckChain returns an error if the file has receipts of another chain.
func (f *File) CheckChain(rules *chain.Rules) error {
	if f.Receipt == nil || rules.VerifyTransactions([]*chain.Transaction{chain.NewTransaction(f.Receipt.Transaction)}) == nil {
		return nil
	}
	return Existsf(f.Path, "is not signed for chain %s: use a node of its chain, or choose another name", rules.Params.ChainID)
}

// write runs a function that uses f.to, unless the file is closed.
func (f *File) write(do func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.to == nil {
		return os.ErrClosed
	}
	return do()
}

// Write names the file in an error as it is named now, which was not so when it was opened.
func (f *File) Write(p []byte) (int, error) {
	n, err := f.Locked.Write(p)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		failed.Path = f.Path
	}
	return n, err
}

// Sync waits until the disk has the file.
func (f *File) Sync() error { return safefile.SyncLog(f.File) }

// salt gives a leaf a new salt, which has a mark exactly if the log or the line has it (protocol §9.2 and §9.10).
func (f *File) salt(l *record.Leaf) error {
	for {
		if _, err := io.ReadFull(f.salts, l.Salt[:]); err != nil {
			return err
		}
		if f.marked {
			copy(l.Salt[:], loglink.LostMark)
		} else {
			f.late.Mark(&l.Salt)
		}
		if f.ended {
			loglink.MarkEnded(&l.Salt)
		}
		if l.Unended {
			loglink.MarkUnended(&l.Salt)
		}
		hasItsMarks := f.marked || !loglink.HasLostMark(l.Salt) && loglink.LateIn(l.Salt) == f.late
		if hasItsMarks && loglink.HasEndedMark(l.Salt) == f.ended && loglink.HasUnendedMark(l.Salt) == l.Unended {
			return nil
		}
	}
}

// MarkRestarted gives all further salts the mark of a restart.
func (f *File) MarkRestarted() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.marked = true
}

// MarkLate makes all further salts cover the late lines of earlier logs, unless they mark a restart.
func (f *File) MarkLate(late loglink.Late) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.late = cmp.Or(late, f.late)
}

// IsRestarted reports whether the salts have the mark of a restart.
func (f *File) IsRestarted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.marked
}

// Add gives a leaf its salt, and writes it.
func (f *File) Add(l *record.Leaf) error {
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

// AddSalted writes a leaf that keeps the salt of an earlier version.
func (f *File) AddSalted(l *record.Leaf) error {
	return f.write(func() error { return f.to.Add(l) })
}

// extend takes all that there is so far of the unended last line, which may be longer only if mayGoOn holds. Call it before Add.
func (f *File) extend(whole *record.Leaf) error {
	return f.write(func() error {
		same := f.Last.IsErased() || SameLine(f.Last, whole)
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

// Seal adds the batch of the open leaves to f.waiting, if there are any. Sync before you send it.
func (f *File) Seal() (sealed bool, err error) {
	err = f.write(func() error {
		sealed, err = f.sealOpen()
		return err
	})
	return sealed, err
}

// sealOpen is seal for a caller that holds mu.
func (f *File) sealOpen() (sealed bool, err error) {
	if f.to.Open() == 0 {
		return false, nil
	}
	b, err := f.to.Seal()
	if f.waiting = append(f.waiting, b); b.Previous == (chain.Hash{}) {
		f.first = b
	}
	return true, err
}

// Unsent returns the batches that are not on their way, after the first ones, which are.
func (f *File) Unsent(sent int) []record.Batch {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.waiting[sent:])
}

func (f *File) addReceipt(r *chain.Receipt) error {
	return f.write(func() error {
		if f.Receipt = r; len(f.waiting) > 0 {
			f.waiting = f.waiting[1:]
		}
		return f.to.AddReceipt(r)
	})
}

// Flush passes what is buffered to the operating system.
func (f *File) Flush() error { return f.write(func() error { return f.to.Flush() }) }

// Save flushes and syncs the file. It lets other goroutines add leaves while it waits for the disk.
func (f *File) sync() error {
	if err := f.Flush(); err != nil {
		return err
	}
	return f.Sync()
}

// Snapshot returns a copy of the Result.
func (f *File) Snapshot() *Result {
	f.mu.Lock()
	defer f.mu.Unlock()
	return new(f.Result)
}

// Finish writes what is buffered, and releases the lock.
func (f *File) Finish() error {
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
func (f *File) recount() {
	old, items := f.Items-min(f.Items, f.New), uint64(0)
	r, err := record.NewBatchReader(f.Reader(context.Background()))
	for err == nil {
		if _, err = r.NextLine(); err == nil {
			items++
		}
	}
	f.Items, f.New = items, items-min(items, old)
}
