package archive

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
)

// ErrPatterns means that the file .lp2pignore of a directory has an invalid line.
var ErrPatterns = walk.ErrPatterns

// tree is a directory as an archive has it: without links, devices and the receipt file.
type tree struct {
	dir     *walk.Dir
	receipt receiptPlace
	leftOut func(path string, why error)
	ignore  *record.Patterns // of its own file, or nil
	check   walk.IgnoreCheck
	warn    func(error) // gets what the lists fail to keep out; nil unless the tree is recorded
	readers *readers    // of a new receipt file, which the walk narrows; or nil
	failed  int         // entries that could not be read
}

// openTree opens a directory, which may itself be a link.
func openTree(dir, receiptFile string, leftOut func(string, error)) (*tree, error) {
	d, err := walk.Open(dir)
	if err != nil {
		return nil, err
	}
	return &tree{dir: d, receipt: locateReceipt(receiptFile, dir), leftOut: leftOut}, nil
}

// openToRecord is openTree with the patterns of the directory, and the limit of depth.
func openToRecord(ctx context.Context, dir, receiptFile string, o Options) (*tree, error) {
	t, err := openTree(dir, receiptFile, o.LeftOut)
	if err != nil {
		return nil, err
	}
	if t.ignore, err = t.dir.Obey(ctx, &t.check, true); err != nil {
		t.close()
		return nil, err
	}
	t.receipt.recording, t.dir.MaxDepth, t.warn = true, walk.MaxDepth, o.Warn
	return t, nil
}

func (t *tree) close() { _ = t.dir.Close() } // it was only read

// entries returns the files in the order of their paths, and what cannot be read. It reports that,
// and each entry that is no item. It ends early if ctx does. Use it once.
func (t *tree) entries(ctx context.Context) iter.Seq[record.Entry] {
	return func(yield func(record.Entry) bool) {
		for e := range t.dir.Hashes(ctx, t.receipt.skip) {
			if e.Err == nil && t.receipt.takeCopy(ctx, e) {
				e.Err = skippedCopy
			}
			if e.Err != nil && !errors.Is(e.Err, skippedReceipt) {
				t.leftOut(filepath.Join(t.dir.Name(), e.Path), e.Err)
			}
			if _, byRule := e.Err.(walk.Skipped); byRule {
				continue
			} else if e.Err != nil {
				t.failed++
			}
			if t.readers != nil {
				t.readers.narrow(e)
			}
			if !yield(record.Entry{Path: e.Normal, SHA256: e.SHA256, Size: e.Size, Err: e.Err}) {
				return
			}
		}
		for _, miss := range t.check.Misses() { // the chain gets no name, and the patterns are part of a verdict
			t.warn(miss)
		}
	}
}

// leaves returns what an archive of the directory has, without salts: a leaf for each file, and a gap
// for each entry that cannot be read. A leaf cannot have a name that is not UTF-8.
func (t *tree) leaves(ctx context.Context) iter.Seq2[record.Leaf, record.Entry] {
	return func(yield func(record.Leaf, record.Entry) bool) {
		for e := range t.ignore.Entries(t.entries(ctx)) {
			l := record.Leaf{Path: e.Path, SHA256: e.SHA256, Size: e.Size}
			if e.Err != nil {
				l = record.Gap(e.Path)
			}
			if e.Path != "" && !errors.Is(e.Err, walk.ErrName) && !yield(l, e) {
				return
			}
		}
	}
}

// checkNotEmpty returns an error if the walk has ended early, or has found no file.
func (t *tree) checkNotEmpty(ctx context.Context, files uint64) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case files == 0 && t.failed > 0:
		return fmt.Errorf("no file of %s can be read", t.dir.Name())
	case files == 0:
		return fmt.Errorf("%s %w", t.dir.Name(), ErrEmpty)
	}
	return nil
}

// checkComplete returns an error that matches ErrIncomplete if an entry could not be read.
func (t *tree) checkComplete() error {
	if t.failed == 0 {
		return nil
	}
	return fmt.Errorf("%d of the entries of %s %w: see those that are left out", t.failed, t.dir.Name(), ErrIncomplete)
}
