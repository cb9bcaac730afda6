package store

import (
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// cursorFiles keeps the files of the cursors open, because each commit writes two of them before the ledger may show the
// new tip, and opening one takes ten system calls or more. It is safe for concurrent use.
//
// The next start reads whichever file has the name by then. If somebody has deleted or replaced the open one, a write to
// it would leave that start with no cursor or an outdated one, so that it could overlook lost blocks, or wait for a block
// that a recovery has given up. Each write therefore checks that the name still leads to the open file. Where files have
// no identity to compare, as on Windows, each write opens its file.
type cursorFiles struct {
	mu   sync.Mutex
	kept map[string]cursorFile // by path; guarded by mu
}

type cursorFile struct {
	vfs.File
	id fileID // zero if it is unknown
}

// fileID identifies a file for as long as it is open.
type fileID struct{ device, inode uint64 }

// idFrom returns the identity in the result of a Stat, or zero.
func idFrom(info vfs.FileInfo, err error) fileID {
	if err != nil {
		return fileID{}
	}
	return idOf(info)
}

// write overwrites the beginning of the file at path, and creates it if it is missing.
func (c *cursorFiles) write(files vfs.FS, path string, content []byte, sync bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	f, err := c.take(files, path)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil && sync {
		err = f.Sync()
	}
	if err != nil || f.id == (fileID{}) {
		return errors.Join(err, f.Close())
	}
	if c.kept == nil {
		c.kept = map[string]cursorFile{}
	}
	c.kept[path] = f
	return nil
}

// take returns the file that is at path now, which the caller has to close or keep. The caller holds mu.
func (c *cursorFiles) take(files vfs.FS, path string) (cursorFile, error) {
	if kept, ok := c.kept[path]; ok {
		delete(c.kept, path)
		if idFrom(files.Stat(path)) == kept.id {
			return kept, nil
		}
		_ = kept.Close() // Nobody reads that file any longer.
	}
	f, err := files.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return cursorFile{}, err
	}
	return cursorFile{f, idFrom(f.Stat())}, nil
}

// close closes the files. A later write opens its file again. A cursor that matters was synced when it was written, so
// an error here loses nothing.
func (c *cursorFiles) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.kept {
		_ = f.Close()
	}
	clear(c.kept)
}
