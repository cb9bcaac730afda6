package archive

import (
	"context"
	"errors"
	"iter"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/walk"
)

// tree is a directory as an archive has it: without links, devices and the receipt file.
type tree struct {
	dir     *walk.Dir
	receipt receiptPlace
	leftOut func(path string, why error)
	failed  int // entries that could not be read
}

// openTree opens a directory, which may itself be a link.
func openTree(dir, receiptFile string, leftOut func(string, error)) (*tree, error) {
	d, err := walk.Open(dir)
	if err != nil {
		return nil, err
	}
	return &tree{dir: d, receipt: locateReceipt(receiptFile, dir), leftOut: leftOut}, nil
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
			if !yield(record.Entry{Path: e.Normal, SHA256: e.SHA256, Size: e.Size, Err: e.Err}) {
				return
			}
		}
	}
}
