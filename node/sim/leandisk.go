package sim

import (
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// leanDisk is the disk of a lean node. It keeps nothing of the store's write-ahead logs, which
// a node reads only after a crash.
type leanDisk struct{ vfs.FS }

func (d leanDisk) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(path, c)
	return discardLog(path, f), err
}

func (d leanDisk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.ReuseForWrite(from, to, c)
	return discardLog(to, f), err
}

func discardLog(path string, f vfs.File) vfs.File {
	if f != nil && strings.HasSuffix(path, ".log") {
		return discardedFile{f}
	}
	return f
}

type discardedFile struct{ vfs.File }

func (discardedFile) Write(b []byte) (int, error)            { return len(b), nil }
func (discardedFile) WriteAt(b []byte, _ int64) (int, error) { return len(b), nil }
