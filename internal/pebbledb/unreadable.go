package pebbledb

import (
	"cmp"
	"errors"
	"io"
	"runtime"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The numbers of errors that package syscall does not name on every system.
const (
	linuxBrokenStructure = syscall.Errno(117)  // EUCLEAN
	windowsCRC           = syscall.Errno(23)   // ERROR_CRC
	windowsFileCorrupt   = syscall.Errno(1392) // ERROR_FILE_CORRUPT
	windowsDiskCorrupt   = syscall.Errno(1393) // ERROR_DISK_CORRUPT
)

// IsUnreadable reports whether err is one with which a file system reports damage that it has found
// itself: a sector that cannot be read (EIO), metadata with a wrong checksum (EBADMSG), or a broken
// structure (EUCLEAN). Often such a file can be neither removed nor replaced, but its directory can be renamed.
func IsUnreadable(err error) bool {
	number, ok := errors.AsType[syscall.Errno](err)
	switch {
	case !ok:
		return false
	case number == syscall.EIO || number == syscall.EBADMSG:
		return true
	case runtime.GOOS == "windows":
		return slices.Contains([]syscall.Errno{windowsCRC, windowsFileCorrupt, windowsDiskCorrupt}, number)
	}
	return runtime.GOOS == "linux" && number == linuxBrokenStructure
}

// unreadable returns an error of reading as damage if the file system has reported that, and otherwise as it is.
func unreadable(err error) error {
	if IsUnreadable(err) {
		return Damaged("the file system reports: %s", firstLine(err))
	}
	return err
}

// readingFS marks the damage that a file system reports for existing files. The same errors from
// creating or writing a file are failed writes, so they stay what they are.
type readingFS struct{ vfs.FS }

func (r readingFS) Unwrap() vfs.FS { return r.FS }

func (r readingFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := r.FS.Open(path, opts...)
	return f, unreadable(err)
}

func (r readingFS) Stat(path string) (vfs.FileInfo, error) {
	info, err := r.FS.Stat(path)
	return info, unreadable(err)
}

func (r readingFS) List(dir string) ([]string, error) {
	names, err := r.FS.List(dir)
	return names, unreadable(err)
}

func (r readingFS) Lock(path string) (io.Closer, error) {
	lock, err := r.FS.Lock(path)
	return lock, cmp.Or(r.damageOf(err, path), err)
}

// damageOf returns damage if a change of a file has failed with err because that file is damaged, and otherwise nil.
func (r readingFS) damageOf(err error, path string) error {
	if !IsUnreadable(err) {
		return nil
	}
	if _, err := ReadFile(r, path, 1<<16); errors.Is(err, ErrDamaged) {
		return err
	}
	return nil
}

// NoteIfDamaged is for an error of changing or removing a file in the database's directory. If the file
// system reports that file as damaged, it notes this for Damage and returns nil: a repair will leave the
// whole directory behind. It returns any other error as it is.
func (d *DB) NoteIfDamaged(err error, path string) error {
	if damage := (readingFS{d.disk}).damageOf(err, path); damage != nil {
		_ = d.note(damage) // Damage returns it
		return nil
	}
	return err
}
