// Package walk lists, reads and hashes files that other programs may be changing. It follows no link
// below a directory, and notices a file that changes while it is read.
package walk

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Skipped is why an entry is left out by rule, and not because something failed.
type Skipped string

func (s Skipped) Error() string { return string(s) }

// The rules.
const (
	Link    Skipped = "it is a symbolic link"
	Special Skipped = "it is not a regular file"
	Hidden  Skipped = "it is hidden"
)

// ErrName means that the name of an entry cannot be put into a record.
var ErrName = errors.New("its name is not UTF-8 (rename it)")

// Entry is a file, or something that is left out with everything below it. Both paths are relative to
// the walked directory, and have slashes. Those of a directory are empty or end in a slash.
type Entry struct {
	Path   string // as on disk
	Normal string // as in an archive (protocol §9.1); entries come in this order
	Err    error  // why it is left out, without its path, or nil

	SHA256 [32]byte // only from Hashes
	Size   uint64   // likewise
}

// Dir is an open directory. Walk it once, with List or Hashes.
type Dir struct {
	// Exclude, if not nil, reports whether an entry is passed over in silence, with all below it. It gets
	// Entry.Normal, and may run in another goroutine.
	Exclude func(path string) bool
	// MaxDepth, if not 0, is the number of levels of directories that are read below this one.
	MaxDepth int

	root    *os.File
	ignored *treeCheck // set by Obey
}

// MaxDepth is the limit for recording. A walk keeps one directory open for each level.
const MaxDepth = 1000

// ErrDepth means that a directory lies below Dir.MaxDepth.
var ErrDepth = errors.New("it lies too many directories deep (move it up, or pack it into a file)")

// Open opens a directory, which may itself be a link.
func Open(path string) (*Dir, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if !info.IsDir() {
		return nil, &fs.PathError{Op: "open", Path: path, Err: errors.New("not a directory")}
	}
	root, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return &Dir{root: root}, nil
}

// Name returns the path that Open got.
func (d *Dir) Name() string { return d.root.Name() }

// Close closes the directory.
func (d *Dir) Close() error { return d.root.Close() }

// HasFile reports whether the directory has a regular file with exactly this name, also where the file
// system ignores case.
func (d *Dir) HasFile(name string) (bool, error) {
	info, err := os.Lstat(filepath.Join(d.Name(), name))
	if err != nil || !safefile.IsFile(info.Mode()) {
		return false, nil // the walk reports a directory that it cannot read
	}
	if other, err := os.Lstat(filepath.Join(d.Name(), strings.ToUpper(name))); err != nil || !os.SameFile(info, other) {
		return true, nil
	}
	entries, err := os.ReadDir(d.Name())
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name }), err
}

// List returns all entries but the readable directories. Unless hidden is true, it leaves out the
// names that begin with a dot. The names of directories need not be UTF-8.
func (d *Dir) List(ctx context.Context, hidden bool) ([]Entry, error) {
	var entries []Entry
	w := walker{Dir: d, hidden: hidden, visit: func(_ *os.File, _ string, e Entry) { entries = append(entries, e) }}
	w.leave = func(dir *os.File) { _ = dir.Close() } // it was only read
	w.walk(ctx, d.root, Entry{})
	return entries, ctx.Err()
}

// Read is like ReadFile for the Path of an entry. No link leads out of the directory, even one that
// appears after List. Its errors do not repeat the path.
func (d *Dir) Read(ctx context.Context, path string, read func(io.Reader) error) error {
	return withoutPath(retryChanged(func() error {
		f := d.root
		for name := range strings.SplitSeq(filepath.ToSlash(path), "/") {
			next, err := openEntry(f, name)
			if f != d.root {
				_ = f.Close() // it was only read
			}
			if f = next; err != nil {
				return err
			}
		}
		defer f.Close()
		before, err := fileVersion(f)
		if err != nil {
			return err
		}
		return readVersion(ctx, f, before, read)
	}))
}

// walker is one pass over a tree. It keeps one directory open for each level.
type walker struct {
	*Dir
	depth      int                                      // of the directory that it is in
	hidden     bool                                     // names that begin with a dot are not left out
	wholePaths bool                                     // the names of directories have to be UTF-8 too
	visit      func(dir *os.File, name string, e Entry) // name is that of e in dir
	leave      func(dir *os.File)                       // closes a directory below the root, after its last entry
}

// walk visits the entries in and below a directory.
func (w *walker) walk(ctx context.Context, dir *os.File, at Entry) {
	names, err := readNames(dir)
	if err != nil {
		at.Err = withoutPath(err)
		w.visit(dir, "", at)
	}
	defer w.ignored.enter(dir, at, names)()
	for i := 0; i < len(names) && ctx.Err() == nil; i++ {
		inPath, onDisk, kind := names[i].parts()
		names[i] = ""
		e := at.below(inPath, onDisk, kind)
		if w.Exclude != nil && w.Exclude(e.Normal) {
			w.ignored.excluded(e)
			continue
		}
		e.Err = w.check(onDisk, kind)
		if e.Err == nil && kind == kindFile {
			w.ignored.included(e)
		}
		if e.Err != nil || kind == kindFile {
			w.visit(dir, onDisk, e)
		} else if below, err := openEntry(dir, onDisk); err != nil {
			e.Err = withoutPath(err)
			w.visit(dir, onDisk, e)
		} else {
			w.depth++
			w.walk(ctx, below, e)
			w.depth--
			w.leave(below)
		}
	}
}

// check returns why an entry is left out, or nil.
func (w *walker) check(name string, kind byte) error {
	switch {
	case !w.hidden && strings.HasPrefix(name, "."):
		return Hidden
	case kind == kindLink:
		return Link
	case kind == kindSpecial:
		return Special
	case !utf8.ValidString(name) && (kind == kindFile || w.wholePaths):
		return ErrName
	case kind == kindDirectory && w.MaxDepth > 0 && w.depth == w.MaxDepth:
		return ErrDepth
	}
	return nil
}

// below returns an entry of the directory e. Its two paths share their memory if they are equal.
func (e Entry) below(inPath, onDisk string, kind byte) Entry {
	if kind == kindDirectory {
		onDisk += "/"
	}
	normal := e.Normal + inPath
	if e.Path == e.Normal && inPath == onDisk {
		return Entry{Path: normal, Normal: normal}
	}
	return Entry{Path: e.Path + onDisk, Normal: normal}
}

func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
