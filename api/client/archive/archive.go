package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Sender gets the batches into the chain. A *client.Sender is one. Give that a Dir, so that a batch
// is recorded only once across a crash. A type that wraps a *client.Sender should embed it, because its
// methods Client and RenewReceipt find an old copy of a receipt file and a receipt that the chain has lost.
// Without them, a call that continues a log reports to Options.Warn that it cannot check either.
type Sender interface {
	Address() chain.Address
	Rules(context.Context) (*chain.Rules, error)
	RecordOnce(ctx context.Context, text string) (*chain.Receipt, error)
}

// Options has functions that a call reports to, in the caller's goroutine. Each may be nil.
type Options struct {
	// LeftOut gets each entry of a directory that is not an item, and a log file's unfinished last line.
	LeftOut func(path string, why error)
	// Progress gets the number of items in the receipt file so far.
	Progress func(items uint64)
	// Delay gets the reason why the batches of a log have to wait.
	Delay func(error)
	// Rotated gets the new name of a receipt file whose log has ended under Follow, and its number of lines.
	Rotated func(receiptFile string, lines uint64)
	// Warn gets each problem that does not end the call, such as a pattern of .lp2pignore without effect.
	Warn func(error)

	// Finished says that nobody writes to the log of RecordLog any more, so it is recorded to its last byte.
	Finished bool
	// Follow makes RecordLog wait for new lines, and begin a new receipt file after each rotation.
	Follow bool
	// RotatedFiles is a pattern for the paths of the rotated files under Follow, as for filepath.Match.
	// The suffix of a compression may follow it. Without one, RecordLog takes the names that logrotate
	// gives, and names like those under which it has found the log after a rotation.
	RotatedFiles string
	// Every is the shortest time between two batches of a log, if that is longer than a block interval. Lines
	// have no protection until their batch is recorded. The last batch of a log or a stream does not wait.
	Every time.Duration
}

func (o Options) withDefaults() Options { return Options(batchfile.Options(o).WithDefaults()) }

// Result is what a receipt file has after a call.
type Result struct {
	Items   uint64         // files or lines
	New     uint64         // those that this call has added
	Receipt *chain.Receipt // of the last batch that has one, or nil
}

var (
	// ErrExists means that the receipt file exists, and is not that of this directory, log, key and chain.
	ErrExists = safefile.ErrExists
	// ErrBusy means that another program is writing the receipt file.
	ErrBusy = safefile.ErrBusy
	// ErrEmpty means that a directory has no file to record.
	ErrEmpty = errors.New("has no files to record")
	// ErrIncomplete means that an archive is recorded without some files, which could not be read.
	ErrIncomplete = errors.New("could not be recorded")
)

// Record records the files in and below a directory as one batch, and waits for its receipt. If the
// receipt file exists, Record continues with it, so you can repeat the call after any failure.
// On Unix, a new receipt file has only the readers who can read every file that it lists.
//
// If the receipt file is on the disk, Record returns a Result also with an error.
func Record(ctx context.Context, sender Sender, dir, receiptFile string, o Options) (*Result, error) {
	s := batchfile.NewChain(sender)
	o = o.withDefaults()
	rules, err := s.Rules(ctx)
	if err != nil {
		return nil, err
	}
	files, err := openToRecord(ctx, dir, receiptFile, o)
	if err != nil {
		return nil, err
	}
	defer files.close()
	var differs error
	f, err := batchfile.Open(ctx, receiptFile, record.Archive, s.Address(), nil)
	if errors.Is(err, fs.ErrNotExist) {
		files.trackReaders(receiptFile)
		f, err = batchfile.Create(receiptFile, safefile.Access{}, record.Archive, s.Address(), func(f *batchfile.File) error { return addFiles(ctx, f, files, o) })
	} else if err == nil {
		differs = compareAgain(ctx, f, files)
	}
	if err != nil {
		return nil, err
	}
	defer f.Finish()
	if err := f.CheckChain(rules); err != nil {
		return nil, err
	}
	if differs != nil && (f.Receipt != nil || !errors.Is(differs, ErrExists)) {
		return nil, differs
	}
	if err := f.Prove(ctx, s); err != nil { // also if the directory differs: the root may be on its way
		return (*Result)(&f.Result), err
	}
	if differs != nil {
		return (*Result)(&f.Result), differs
	}
	return (*Result)(&f.Result), files.checkComplete()
}

func addFiles(ctx context.Context, f *batchfile.File, files *tree, o Options) error {
	var added uint64
	for l := range files.leaves(ctx) {
		if err := f.Add(&l); err != nil {
			return err
		}
		if !l.IsGap() {
			added++
		}
		o.Progress(added)
	}
	if err := files.checkNotEmpty(ctx, added); err != nil {
		return err
	}
	if err := f.Grant(files.readers.access); err != nil {
		return err
	}
	_, err := f.Seal()
	f.Items, f.New = added, added
	return err
}

// compareAgain returns an error that matches ErrExists unless an archive has the files of a directory.
func compareAgain(ctx context.Context, f *batchfile.File, files *tree) error {
	if f.Receipt == nil && len(f.Unsent(0)) == 0 {
		return fmt.Errorf("%s is cut off before its batch: get a whole copy, or choose another name", f.Path)
	}
	r, err := record.NewBatchReader(f.Reader(ctx))
	if err != nil {
		return err
	}
	next := func() (*record.Leaf, error) {
		l, err := nextItem(r)
		for ; l != nil && l.IsGap(); l, err = nextItem(r) {
			f.Items--
		}
		return l, err
	}
	first := ""
	l, err := next()
	for e := range files.leaves(ctx) {
		if e.IsGap() {
			continue
		} else if l == nil || l.Path != e.Path || l.SHA256 != e.SHA256 {
			if first = e.Path; l != nil {
				first = min(first, l.Path)
			}
			break
		}
		l, err = next()
	}
	if first == "" && l != nil {
		first = l.Path
	}
	if err = errors.Join(ctx.Err(), err); err != nil || first == "" {
		return err
	}
	return batchfile.Existsf(f.Path, "records %s as it was before %q changed: to record it as it is, choose another name", files.dir.Name(), first)
}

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
