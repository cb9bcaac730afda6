//go:build unix

package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// openInTempDir opens a store in a new directory of the real disk, where files have an identity.
func openInTempDir(t *testing.T, files vfs.FS, c *toy) *Store {
	t.Helper()
	lock, err := LockDir(filepath.Join(t.TempDir(), "node"), files)
	succeed(t, err)
	s, err := Open(lock, c.rules, Options{})
	succeed(t, err)
	t.Cleanup(func() { succeed(t, s.Close(), lock.Close()) })
	return s
}

// killedOnDisk returns what a killed process leaves of a store on the real disk.
func killedOnDisk(t *testing.T, s *Store) *vfs.MemFS {
	t.Helper()
	for {
		files := vfs.NewCrashableMem()
		_, err := vfs.Clone(vfs.Default, files, filepath.Dir(s.db.path), dataDir)
		if !errors.Is(err, os.ErrNotExist) { // Pebble may remove a file meanwhile.
			succeed(t, err)
			return files
		}
	}
}

func TestCommitsDoNotOpenTheCursorsAgain(t *testing.T) {
	t.Parallel()
	var opened atomic.Int32
	files := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpOpen && slices.Contains([]string{lastTipName, indexedName}, filepath.Base(op.Path)) {
			opened.Add(1)
		}
		return nil
	}))
	c := newToy(t, "toy")
	s := openInTempDir(t, files, c)
	tip := extend(t, s, c, c.genesis, 1)
	before := opened.Load()
	extend(t, s, c, tip, 3)
	if after := opened.Load(); before == 0 || after != before {
		t.Errorf("want the files opened only up to the first commit, got %d times and then %d", before, after)
	}
}

func TestCursorThatIsDeletedOrReplacedMisleadsNoLaterStart(t *testing.T) {
	for name, harm := range map[string]func(path string) error{
		"deleted":    os.Remove,
		"moved away": func(path string) error { return os.Rename(path, filepath.Join(t.TempDir(), "moved")) },
		"replaced by a copy": func(path string) error {
			content, err := os.ReadFile(path)
			return errors.Join(err, os.WriteFile(path+".new", content, 0o600), os.Rename(path+".new", path))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newToy(t, "toy")
			s := openInTempDir(t, vfs.Default, c)
			kept := extend(t, s, c, c.genesis, 2)
			succeed(t, s.db.writeCursor(finalName, kept.Cursor(), false), s.db.Flush())
			for _, name := range []string{lastTipName, indexedName, finalName} {
				succeed(t, harm(filepath.Join(s.db.path, name)))
			}

			// The start notices that the log has lost a later block.
			tip := extend(t, s, c, kept, 1)
			files := killedOnDisk(t, s)
			if got, err := readCursor(files, chainDir, indexedName); got != tip.Cursor() {
				t.Errorf("want the index at block %d, got %v, %v", tip.Height, got, err)
			}
			succeed(t, files.Remove(slices.Max(filesOf(t, files, ".log"))))
			refuses(t, files, c)

			// It does not miss a block that was removed on purpose.
			succeed(t, harm(filepath.Join(s.db.path, lastTipName)), s.Rollback(t.Context(), kept.Height, nil))
			requireTip(t, killedOnDisk(t, s), c, kept)

			// A repair does not wait for a final block that a recovery may have given up.
			recovery := chain.Recovery{Block: chain.Hash{7}, Height: 9, Seq: 1, Validators: chain.Validators{c.address(0): 1}}
			succeed(t, s.Finality().SaveRecovery(recovery))
			if got, err := readCursor(vfs.Default, s.db.path, finalName); got != (chain.Cursor{}) || err != nil {
				t.Errorf("want no final block after a recovery, got %v, %v", got, err)
			}
		})
	}
}
