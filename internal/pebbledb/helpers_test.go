package pebbledb_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

const dir = "/db"

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// put commits a value of some size under each key.
func put(db *pebbledb.DB, size int, keys ...string) error {
	batch := db.NewBatch()
	for _, key := range keys {
		if err := batch.Set([]byte(key), make([]byte, size), nil); err != nil {
			return err
		}
	}
	return db.Commit(batch, true)
}

// newestFile returns the path of the last file of the database that has a suffix.
func newestFile(t *testing.T, disk vfs.FS, suffix string) string {
	t.Helper()
	names, err := disk.List(dir)
	succeed(t, err)
	return disk.PathJoin(dir, slices.Max(slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) })))
}
