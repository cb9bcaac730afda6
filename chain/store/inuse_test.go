//go:build !windows

package store

import (
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// holder is a program that has some files open.
type holder struct {
	mu    sync.Mutex
	paths []string
	ops   []errorfs.OpKind // that fail on them
}

func (h *holder) String() string { return "holder" }

func (h *holder) MaybeError(op errorfs.Op) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.Contains(h.paths, op.Path) && slices.Contains(h.ops, op.Kind) {
		return syscall.EBUSY
	}
	return nil
}

// hold opens the files of a store that end in suffix, and closes all others.
func (h *holder) hold(s *Store, suffix string, ops ...errorfs.OpKind) (paths []string) {
	names, _ := s.db.fs.List(s.db.path) // the caller checks the paths
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			paths = append(paths, s.db.fs.PathJoin(s.db.path, name))
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.paths, h.ops = paths, ops
	return paths
}

func TestStoreContinuesWhileItsFilesAreInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, reader, mem := newToy(t, "toy"), &holder{}, vfs.NewMem()
		s, tip := open(t, errorfs.Wrap(mem, reader), c.rules), c.genesis
		grow := func() { // with a new log, a new table, and a compaction
			for range 3 {
				next := c.on(t, tip, 1)
				commit(t, s, change(tip, next, next))
				if err := s.db.Compact(t.Context(), []byte{0}, []byte{255}, false); err != nil {
					t.Fatal(err)
				}
				tip = next
			}
			time.Sleep(time.Minute) // Pebble removes files slowly
		}
		grow()
		held := reader.hold(s, "", errorfs.OpCreate, errorfs.OpRemove, errorfs.OpRename, errorfs.OpReuseForWrite, errorfs.OpFileWriteAt)
		grow()
		reader.hold(s, "none")
		grow()
		for _, path := range held {
			if _, err := mem.Stat(path); err == nil && (strings.HasSuffix(path, ".sst") || strings.HasSuffix(path, ".log")) {
				t.Errorf("%s is obsolete, but still there", path)
			}
		}
		same(t, s, tip, tip.path())
		if last, err := s.db.readLastTip(); last.Hash != tip.Hash {
			t.Errorf("want the last tip %s, got %v, %v", tip.Hash, last, err)
		}

		table := reader.hold(s, ".sst", errorfs.OpOpen)[0]
		time.AfterFunc(time.Minute, func() { reader.hold(s, "none") })
		began := time.Now()
		if err := s.db.Copy(t.Context(), "/copy"); err != nil || time.Since(began) < time.Minute {
			t.Fatalf("want %s after a minute, got %v after %s", table, err, time.Since(began))
		}
	})
}
