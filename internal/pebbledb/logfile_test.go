package pebbledb_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

func putRows(db *pebbledb.DB, prefix string, count int) error {
	for i := range count {
		if err := put(db, 300, fmt.Sprint(prefix, i)); err != nil {
			return err
		}
	}
	return nil
}

// wantRows opens a database, and fails unless it has the rows that putRows has written.
func wantRows(t *testing.T, disk vfs.FS, path, prefix string, count int) {
	t.Helper()
	db, err := pebbledb.Open(disk, path, pebbledb.Options{})
	succeed(t, err)
	for i := range count {
		_, value, err := db.Get(fmt.Append(nil, prefix, i))
		succeed(t, err)
		succeed(t, value.Close())
	}
	succeed(t, db.Close())
}

func TestCopyEndsTheCurrentLogAtItsLastWrite(t *testing.T) {
	grow := func(db *pebbledb.DB) error { return putRows(db, "later", 200) }
	rotate := func(db *pebbledb.DB) error {
		if err := grow(db); err != nil {
			return err
		}
		return db.Run(db.Flush)
	}
	for name, row := range map[string]struct {
		flushes   int // Pebble reuses a log after the second.
		during    errorfs.OpKind
		meanwhile func(*pebbledb.DB) error
	}{
		"a new log grows":                            {0, errorfs.OpFileWrite, grow},
		"a reused log grows":                         {3, errorfs.OpFileWrite, grow},
		"a reused log is closed":                     {3, errorfs.OpFileWrite, rotate},
		"a reused log is closed before it is opened": {3, errorfs.OpOpen, rotate},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			var db *pebbledb.DB
			pending := make(chan struct{}, 1)
			disk := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
				isCopyOfLog := strings.HasSuffix(op.Path, ".log") && (op.Kind == errorfs.OpOpen || strings.HasPrefix(op.Path, "/copy"))
				if op.Kind != row.during || !isCopyOfLog {
					return nil
				}
				select {
				case <-pending:
					return row.meanwhile(db)
				default:
					return nil
				}
			}))
			db, err := pebbledb.Open(disk, dir, pebbledb.Options{Create: true})
			succeed(t, err)
			for range row.flushes {
				succeed(t, putRows(db, "flushed", 300), db.Run(db.Flush))
			}
			succeed(t, putRows(db, "logged", 10))
			pending <- struct{}{}
			succeed(t, db.Copy(t.Context(), "/copy"), db.Close())
			if len(pending) > 0 {
				t.Error("nothing was written during the copy")
			}
			wantRows(t, mem, "/copy", "logged", 10)
		})
	}
}

func TestReplacementReadsAllOfALogWithTheNameOfTheCurrentOne(t *testing.T) {
	mem := vfs.NewMem()
	other, err := pebbledb.Open(mem, "/other", pebbledb.Options{Create: true})
	succeed(t, err)
	succeed(t, putRows(other, "logged", 10), other.Close())
	db, err := pebbledb.Open(mem, dir, pebbledb.Options{Create: true})
	succeed(t, err)
	succeed(t, db.Replace(func() error {
		succeed(t, mem.RemoveAll(dir))
		return mem.Rename("/other", dir)
	}), db.Close())
	wantRows(t, mem, dir, "logged", 10)
}
