package pebbledb

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// maxFooterBytes is more than the footer of a table has. All else that Pebble reads of a table is a
// block, which ends in a checksum.
const maxFooterBytes = 256

// openTable waits for a table as long as another program has it, since a failed compaction ends the database.
func (d *databaseFS) openTable(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(path, opts...)
	if safefile.InUse(err) {
		d.db.log.Warn("waiting for a file of the database", "error", err)
		for safefile.InUse(err) && d.db.Failure() == nil {
			f, err = safefile.RetryOpen(func() (vfs.File, error) { return d.FS.Open(path, opts...) })
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, d.db.note(Damaged("%s is missing", path))
	}
	if err != nil {
		return nil, d.db.note(err)
	}
	return &tableFile{f, path, d.db}, nil
}

// tableFile checks each block before Pebble does. After a wrong checksum, Pebble would search for the
// flipped bit at every read, which takes ten seconds in a block of a megabyte.
type tableFile struct {
	vfs.File
	path string
	db   *DB
}

type tableBlock struct {
	path   string
	offset int64
}

func (f *tableFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	return info, f.db.note(unreadable(err))
}

func (f *tableFile) ReadAt(b []byte, offset int64) (int, error) {
	if known, ok := f.db.damage.blocks.Load(tableBlock{f.path, offset}); ok {
		return 0, known.(error)
	}
	n, err := f.File.ReadAt(b, offset)
	switch {
	case n < len(b) && errors.Is(err, io.EOF):
		err = Damaged("%s ends before byte %d", f.path, offset+int64(len(b)))
	case IsUnreadable(err):
		number, _ := errors.AsType[syscall.Errno](err)
		err = Damaged("%s cannot be read at byte %d: %v", f.path, offset, number)
	case err == nil && len(b) > maxFooterBytes && !hasChecksum(b):
		err = Damaged("%s has a wrong checksum in the block at byte %d", f.path, offset)
	default:
		return n, err
	}
	f.db.damage.blocks.Store(tableBlock{f.path, offset}, err)
	return 0, f.db.note(err)
}

// hasChecksum reports whether a block ends in its CRC-32C, rotated and shifted as in all of Pebble's formats.
func hasChecksum(block []byte) bool {
	end := len(block) - 4
	sum := crc32.Checksum(block[:end], crc32.MakeTable(crc32.Castagnoli))
	return (sum>>15|sum<<17)+0xa282ead8 == binary.LittleEndian.Uint32(block[end:])
}
