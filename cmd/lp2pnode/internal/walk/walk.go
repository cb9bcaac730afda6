// Package walk lists and reads the files of a directory that other programs may be changing.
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
	"syscall"
	"unicode/utf8"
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

var (
	errName    = errors.New("its name is not UTF-8 (rename it)")
	errChanged = errors.New("it changed while it was read")
)

// Entry is a file, or something that is left out with everything below it.
type Entry struct {
	Path string // relative to the directory
	Err  error  // why it is left out, or nil
}

// Dir is an open directory. No link leads out of it, even one that appears after List.
type Dir struct{ root *os.Root }

// Open opens a directory, which may itself be a link.
func Open(path string) (*Dir, error) {
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	return &Dir{root}, nil
}

// Close closes the directory.
func (d *Dir) Close() error { return d.root.Close() }

// List returns all entries but the readable directories, sorted by name. Unless hidden is true, it
// leaves out the names that begin with a dot.
func (d *Dir) List(ctx context.Context, hidden bool) ([]Entry, error) {
	entries := d.list(ctx, nil, ".", hidden)
	return entries, ctx.Err()
}

func (d *Dir) list(ctx context.Context, entries []Entry, dir string, hidden bool) []Entry {
	if ctx.Err() != nil {
		return nil
	}
	var found []fs.DirEntry
	f, err := d.open(dir)
	if err == nil {
		found, err = f.ReadDir(-1)
		_ = f.Close()
	}
	if err != nil {
		return append(entries, Entry{dir, withoutPath(err)})
	}
	slices.SortFunc(found, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	for _, one := range found {
		e := Entry{filepath.Join(dir, one.Name()), checkType(one.Type())}
		switch {
		case !hidden && strings.HasPrefix(one.Name(), "."):
			e.Err = Hidden
		case one.IsDir():
			entries = d.list(ctx, entries, e.Path, hidden)
			continue
		case e.Err == nil && !utf8.ValidString(one.Name()):
			e.Err = errName
		}
		entries = append(entries, e)
	}
	return entries
}

func checkType(mode fs.FileMode) error {
	switch {
	case mode&fs.ModeSymlink != 0:
		return Link
	case !mode.IsRegular():
		return Special
	}
	return nil
}

// open does not block if a named pipe has taken the place of an entry.
func (d *Dir) open(path string) (*os.File, error) {
	return d.root.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// Read calls read with the content of a file. If the file changes meanwhile, Read starts again,
// and fails after three tries. Its errors do not repeat the path.
func (d *Dir) Read(ctx context.Context, path string, read func(io.Reader) error) (err error) {
	for range 3 {
		if err = d.readOnce(ctx, path, read); !errors.Is(err, errChanged) {
			break
		}
	}
	return withoutPath(err)
}

func (d *Dir) readOnce(ctx context.Context, path string, read func(io.Reader) error) error {
	before, err := d.root.Lstat(path)
	if err != nil {
		return err
	}
	if err := checkType(before.Mode()); err != nil {
		return err
	}
	f, err := d.open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	defer context.AfterFunc(ctx, func() { _ = f.Close() })()
	if err := read(f); err != nil {
		return err
	}
	after, err := f.Stat()
	if err == nil && (!os.SameFile(before, after) || before.Size() != after.Size() || !before.ModTime().Equal(after.ModTime())) {
		return errChanged
	}
	return err
}

func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
