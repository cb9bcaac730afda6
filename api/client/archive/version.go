package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// ErrFolder means that a folder cannot have the receipt files of a directory.
var ErrFolder = errors.New("cannot be the folder of receipt files")

// Version is the state of a directory that a folder has as its newest.
type Version struct {
	Result         // New counts the added and the changed files
	File    string // its receipt file
	Earlier string // the receipt file that it was compared with, or ""; equals File if nothing has changed

	Added, Changed, Deleted uint64 // files
}

// RecordVersion records the state of a directory as an archive, unless that is the newest one in a
// folder of receipt files, and of the same key. It creates the folder.
//
// An unchanged file keeps its leaf, so [Extract] finds the first version that has it.
// You can repeat the call after any failure. If a recovery has given up the blocks of versions, it
// records these again, appends their new receipts, and reports that to Options.Warn.
//
// changed, unless it is nil, gets each file that differs from the version before, if there is one. If
// a file of that version cannot be read now, nothing is recorded, because it would lose its date.
//
// If the newest receipt file has the state of the directory, there is a Version also with an error.
func RecordVersion(ctx context.Context, sender Sender, dir, folder string, o Options, changed func(record.Difference)) (*Version, error) {
	s := batchfile.NewChain(sender)
	o = o.withDefaults()
	rules, err := s.Rules(ctx)
	if err != nil {
		return nil, err
	}
	files, err := openToRecord(ctx, dir, "", o)
	if err != nil {
		return nil, err
	}
	defer files.close()
	if err := prepareFolder(folder, files); err != nil {
		return nil, err
	}
	files.trackReaders(filepath.Join(folder, nextName))
	next, err := lockFolder(folder, safefile.Access{})
	if err != nil {
		return nil, err
	}
	defer next.Discard()
	m := &versionMerge{files: files, next: batchfile.Begin(next, record.Archive, s.Address()), progress: o.Progress, report: changed}
	if m.old, err = openNewest(ctx, folder); err != nil {
		return nil, err
	}
	defer m.old.close()
	if err := m.run(ctx); err != nil {
		return nil, err
	}
	if err := m.old.checkChain(rules); err != nil {
		return nil, err
	}
	if err := renewVersions(ctx, s, rules, folder, m.old, o.Warn); err != nil {
		return nil, err
	}
	v, err := m.conclude(ctx, s, folder)
	if err != nil {
		return v, err
	}
	return v, files.checkComplete()
}

// prepareFolder creates a folder. If that lies in the directory, the patterns have to leave it out:
// a verifier skips nothing that is not on record.
func prepareFolder(folder string, files *tree) error {
	err := os.Mkdir(folder, 0o777)
	created := err == nil
	switch {
	case created:
		err = errors.Join(safefile.InheritOwner(folder), safefile.SyncDir(filepath.Dir(filepath.Clean(folder))))
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s %w: create the directory above it first", folder, ErrFolder)
	case isDir(folder):
		err = nil
	case errors.Is(err, fs.ErrExist):
		return fmt.Errorf("%s %w: it is a file (choose another name)", folder, ErrFolder)
	}
	if err != nil {
		return err
	}
	path, inside := pathBelow(folder, files.dir.Name())
	if !inside || files.ignore.Match(norm.NFC.String(path)) {
		return nil
	}
	if created {
		_ = os.Remove(folder) // it is empty
	}
	if path == "" {
		return fmt.Errorf("%s %w: it is the recorded directory (choose a folder outside)", folder, ErrFolder)
	}
	return fmt.Errorf("%s %w: it lies in the recorded directory (choose a folder outside, or add the line /%s to %s)",
		folder, ErrFolder, path, filepath.Join(files.dir.Name(), record.IgnoreName))
}

// conclude finishes the version before, and then records the new one if there is any.
func (m *versionMerge) conclude(ctx context.Context, s batchfile.Chain, folder string) (*Version, error) {
	old := m.old
	m.Earlier, m.File = old.path, old.path
	own := old.from == s.Address() // another key may be stolen, and only itself can finish or name its version
	same := own && !m.differs
	if own && old.receipt == nil {
		if err := old.finish(ctx, s); err != nil {
			return nil, err
		}
	} else if same { // the node must have it, and it may lack its name
		if err := old.confirm(ctx, s); err != nil {
			return nil, err
		}
	}
	if m.Receipt = old.receipt; same {
		return &m.Version, nil
	}
	m.File, m.Receipt = versionAfter(folder, old.path), nil
	if _, err := m.next.Seal(); err != nil {
		return nil, err
	}
	if err := errors.Join(m.next.Flush(), m.next.Grant(m.files.readers.access), safefile.Check(m.File)); err != nil {
		return nil, err
	}
	if err := m.next.Publish(m.File); err != nil {
		return nil, err
	}
	err := m.next.Prove(ctx, s)
	m.Receipt = m.next.Receipt
	return &m.Version, err
}

// finish gets the receipt that an interrupted call has not written.
func (o *oldVersion) finish(ctx context.Context, s batchfile.Chain) error {
	f := batchfile.NewFile(o.locked)
	if err := f.Load(ctx, record.Archive, s.Address(), nil); err != nil {
		return err
	}
	if err := f.Prove(ctx, s); err != nil {
		return fmt.Errorf("cannot finish %s: %w", o.path, err)
	}
	o.receipt = f.Receipt
	return nil
}

// confirm records the version again if the chain has lost it, and keeps its receipt valid at the node.
func (o *oldVersion) confirm(ctx context.Context, s batchfile.Chain) error {
	r, err := batchfile.RecordAgain(ctx, s, o.receipt)
	if err != nil || r == o.receipt {
		return err
	}
	return o.appendReceipt(ctx, r)
}

func (o *oldVersion) appendReceipt(ctx context.Context, r *chain.Receipt) error {
	f := batchfile.NewFile(o.locked)
	if err := f.Load(ctx, record.Archive, o.from, nil); err != nil {
		return err
	}
	o.receipt = r
	return f.AppendReceipt(r)
}
