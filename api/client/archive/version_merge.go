package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// oldVersion reads a receipt file of a folder. Its zero value stands for an empty folder.
type oldVersion struct {
	path    string
	locked  *safefile.Locked
	reader  *record.BatchReader
	from    chain.Address
	leaf    *record.Leaf   // the next one that is not erased, or nil
	receipt *chain.Receipt // set at the end of the file, if that has one
}

func openNewest(ctx context.Context, folder string) (*oldVersion, error) {
	paths, err := versionFiles(folder)
	if errors.Is(err, ErrNoVersion) {
		return &oldVersion{}, nil
	} else if err != nil {
		return nil, err
	}
	return openVersion(ctx, paths[len(paths)-1])
}

// readVersion is openVersion, but reads the file to its end.
func readVersion(ctx context.Context, path string) (*oldVersion, error) {
	o, err := openVersion(ctx, path)
	for err == nil && o.leaf != nil {
		if err = o.advance(); err != nil {
			o.close()
		}
	}
	return o, err
}

// openVersion locks a receipt file, and reads its first leaf.
func openVersion(ctx context.Context, path string) (_ *oldVersion, err error) {
	o := &oldVersion{path: path}
	if o.locked, err = safefile.LockExisting(o.path); err != nil {
		return nil, err
	}
	if o.reader, err = record.NewBatchReader(batchfile.FromStart(ctx, o.locked)); err != nil {
		err = o.explain(err)
	} else if o.from = o.reader.From(); o.reader.Format() != record.Archive {
		err = batchfile.Existsf(o.path, "records a log: move it out of the folder")
	} else {
		err = o.advance()
	}
	if err != nil {
		o.close()
		return nil, err
	}
	return o, nil
}

func (o *oldVersion) close() {
	if o.locked != nil {
		_ = o.locked.Close() // finish syncs what it writes
	}
}

// checkChain returns an error if the version is of another chain.
func (o *oldVersion) checkChain(rules *chain.Rules) error {
	return (&batchfile.File{Locked: o.locked, Receipt: o.receipt}).CheckChain(rules)
}

func (o *oldVersion) advance() (err error) {
	if o.leaf, err = nextItem(o.reader); o.leaf != nil {
		return nil
	}
	o.receipt = o.reader.Receipt()
	sealed := o.receipt != nil || len(o.reader.Waiting()) > 0
	if damage, ok := errors.AsType[*record.DamageError](err); ok && damage.Cut && sealed {
		return nil
	} else if err == nil && !sealed {
		return batchfile.Existsf(o.path, "is cut off before its batch: get a whole copy, or move it out of the folder")
	}
	return o.explain(err)
}

func (o *oldVersion) explain(err error) error {
	if errors.As(err, new(*record.DamageError)) {
		return fmt.Errorf("%s is damaged in %w; use another copy, or move it out of the folder", o.path, err)
	}
	return err
}

// versionMerge writes the leaves of a directory, with the salts that the version before has for them.
type versionMerge struct {
	Version
	files    *tree
	old      *oldVersion
	next     *batchfile.File
	progress func(uint64)
	report   func(record.Difference) // or nil
	differs  bool                    // from the version before, if only in a gap
}

func (m *versionMerge) run(ctx context.Context) error {
	for l, e := range m.files.leaves(ctx) {
		if errors.Is(e.Err, fs.ErrNotExist) { // it was deleted during the walk
			m.files.failed--
			continue
		}
		if err := m.take(&l, e); err != nil {
			return err
		}
		m.progress(m.Items)
	}
	if err := m.files.checkNotEmpty(ctx, m.Items); err != nil {
		return err
	}
	return m.dropWhile(func(string) bool { return true })
}

// dropWhile passes the old leaves that the directory no longer has.
func (m *versionMerge) dropWhile(gone func(path string) bool) (err error) {
	for ; err == nil && m.old.leaf != nil && gone(m.old.leaf.Path); err = m.old.advance() {
		if m.differs = true; !m.old.leaf.IsGap() {
			m.note(record.Missing, m.old.leaf.Path, &m.Deleted)
		}
	}
	return err
}

func (m *versionMerge) take(l *record.Leaf, e record.Entry) error {
	if err := m.dropWhile(func(path string) bool { return path < e.Path }); err != nil {
		return err
	}
	old := m.old.leaf
	if old != nil && old.Path != e.Path && !(strings.HasSuffix(e.Path, "/") && strings.HasPrefix(old.Path, e.Path)) {
		old = nil
	}
	if !l.IsGap() {
		m.Items++
	}
	var err error
	switch {
	case old != nil && old.Path == l.Path && old.SHA256 == l.SHA256 && old.Size == l.Size:
		err = m.next.AddSalted(old)
	case old != nil && l.IsGap() && (!old.IsGap() || old.Path != l.Path):
		return fmt.Errorf("nothing is recorded, because %s cannot be read and would lose its date: %w (make it readable, or name it in %s)",
			filepath.Join(m.files.dir.Name(), e.Path), e.Err, record.IgnoreName)
	default:
		err = m.add(l, old)
	}
	if err != nil || old == nil {
		return err
	}
	return m.old.advance()
}

// add writes a leaf with a new salt. old is the leaf that had its path, or nil.
func (m *versionMerge) add(l, old *record.Leaf) error {
	switch m.differs = true; {
	case l.IsGap():
	case old == nil || old.IsGap():
		m.note(record.Added, l.Path, &m.Added)
	default:
		m.note(record.Changed, l.Path, &m.Changed)
	}
	m.New = m.Added + m.Changed
	return m.next.Add(l)
}

func (m *versionMerge) note(change record.Change, path string, count *uint64) {
	if *count++; m.report != nil && m.old.path != "" {
		m.report(record.Difference{Change: change, Path: path})
	}
}
