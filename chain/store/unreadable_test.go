package store

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// brokenInodes is a file system on which some files can be neither used, removed nor replaced. A file
// is broken if its directory has the same name with brokenSuffix, so it stays broken if that is renamed.
type brokenInodes struct {
	vfs.FS
	number syscall.Errno
}

const brokenSuffix = "-is-broken"

func (b brokenInodes) check(op, name string) error {
	if _, err := b.FS.Stat(path.Dir(name) + "/." + path.Base(name) + brokenSuffix); err != nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: b.number}
}

func (b brokenInodes) breakFile(t *testing.T, name string) {
	succeed(t, datadir.Replace(b.FS, path.Dir(name)+"/."+path.Base(name)+brokenSuffix, nil))
}

// unless calls f unless a file is broken.
func unless[T any](broken error, f func() (T, error)) (none T, _ error) {
	if broken != nil {
		return none, broken
	}
	return f()
}

func (b brokenInodes) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	return unless(b.check("open", name), func() (vfs.File, error) { return b.FS.Open(name, opts...) })
}

func (b brokenInodes) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return unless(b.check("open", name), func() (vfs.File, error) { return b.FS.OpenReadWrite(name, c, opts...) })
}

func (b brokenInodes) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return unless(b.check("open", name), func() (vfs.File, error) { return b.FS.Create(name, c) })
}

func (b brokenInodes) Stat(name string) (vfs.FileInfo, error) {
	return unless(b.check("stat", name), func() (vfs.FileInfo, error) { return b.FS.Stat(name) })
}

func (b brokenInodes) Lock(name string) (io.Closer, error) {
	return unless(b.check("open", name), func() (io.Closer, error) { return b.FS.Lock(name) })
}

func (b brokenInodes) Remove(name string) error {
	if err := b.check("remove", name); err != nil {
		return err
	}
	return b.FS.Remove(name)
}

func (b brokenInodes) Rename(from, to string) error {
	if err := errors.Join(b.check("rename", from), b.check("rename", to)); err != nil {
		return err
	}
	return b.FS.Rename(from, to)
}

func (b brokenInodes) RemoveAll(dir string) error {
	if names, _ := b.List(dir); slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, brokenSuffix) }) {
		return &fs.PathError{Op: "unlinkat", Path: dir, Err: b.number}
	}
	return b.FS.RemoveAll(dir)
}

func unreadableErrors() []syscall.Errno {
	if runtime.GOOS == "linux" {
		return []syscall.Errno{syscall.EIO, syscall.EBADMSG, 117} // EUCLEAN
	}
	return []syscall.Errno{syscall.EIO, syscall.EBADMSG}
}

// TestFileThatTheSystemCallsDamagedIsRepaired breaks each file of a stopped store, and does what a node does.
func TestFileThatTheSystemCallsDamagedIsRepaired(t *testing.T) {
	t.Parallel()
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	s, lock, err := openOn(mem, c.rules)
	succeed(t, err)
	tip := extend(t, s, c, c.genesis, 3)
	succeed(t, s.Close(), lock.Close())
	for i, name := range filesOf(t, mem, "") {
		t.Run(regexp.MustCompile(`\d`).ReplaceAllString(path.Base(name), ""), func(t *testing.T) {
			files := brokenInodes{killed(mem), unreadableErrors()[i%len(unreadableErrors())]}
			files.breakFile(t, name)
			s, lock, err := openOn(files, c.rules)
			if errors.Is(err, ErrDamaged) {
				lock, err = LockDir(dataDir, files)
				succeed(t, err, lock.SetAside(c.rules), lock.Close())
				s, lock, err = openOn(files, c.rules)
				succeed(t, err)
				commit(t, s, change(c.genesis, tip, tip.path()[1:]...))
			}
			succeed(t, err)
			next := extend(t, s, c, tip, 1)
			s.db.TestOnlyWaitForCleaning() // Pebble removes obsolete files in the background, and meets their damage only then
			if errors.Is(s.db.Scrub(t.Context(), 0), ErrDamaged) {
				succeed(t, s.Repair(t.Context(), &toyPeer{tip: next}, 0, nil))
			}
			succeed(t, s.Verify(t.Context(), nil), s.Damage())
			same(t, s, next, nil)
			succeed(t, s.Close(), lock.Close())
		})
	}
}

// TestRepairsGoOnBesideATableThatCannotBeRemoved breaks a table of an open store, again and again.
func TestRepairsGoOnBesideATableThatCannotBeRemoved(t *testing.T) {
	t.Parallel()
	c, files := newToy(t, "toy"), &brokenInodes{FS: vfs.NewMem()}
	s := open(t, files, c.rules)
	tip := extend(t, s, c, c.genesis, 3)
	succeed(t, s.db.Flush())
	for _, files.number = range unreadableErrors() {
		tables := filesOf(t, files, ".sst")
		files.breakFile(t, tables[len(tables)-1])
		if err := s.db.Scrub(t.Context(), 0); !errors.Is(err, ErrDamaged) {
			t.Fatalf("%v: the daily reading returns %v", files.number, err)
		}
		succeed(t, s.Repair(t.Context(), &toyPeer{tip: tip}, 0, nil), s.Verify(t.Context(), nil))
		same(t, s, tip, nil)
	}
}
