package store

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// The names in a data directory.
const (
	databaseName = datadir.DatabaseName // Pebble's directory
	lockName     = "LOCK"               // locked while the directory is in use
	holderName   = "node.json"          // the LockHolder
)

// LockHolder is the process that uses a data directory.
type LockHolder struct {
	PID     int       `json:"pid"`
	API     string    `json:"api"` // address of its HTTP API, or ""
	Started time.Time `json:"started"`
}

// LockedError reports that a data directory is in use. Holder is zero if it
// cannot be read.
type LockedError struct {
	Dir    string
	Holder LockHolder
}

func (e *LockedError) Error() string {
	holder := "another process"
	if e.Holder.PID != 0 {
		holder = fmt.Sprintf("process %d", e.Holder.PID)
	}
	if e.Holder.API != "" {
		holder += ", API " + e.Holder.API
	}
	return fmt.Sprintf("data directory %s is in use by %s: stop it, or choose another directory", e.Dir, holder)
}

// Lock is the exclusive right to a data directory. It is not safe for
// concurrent use.
type Lock struct {
	dir       string
	fs        vfs.FS
	lock      io.Closer
	hasHolder bool // node.json was written by SetHolder
}

// LockDir makes dir if it does not exist, and locks it. It returns a
// *LockedError if another process, or another Lock of this process, holds it under any path.
func LockDir(dir string, fs vfs.FS) (*Lock, error) {
	if _, wrapped := fs.(retryFS); !wrapped {
		fs = retryFS{datadir.KeepOwner(fs)}
	}
	if err := datadir.CheckLinks(fs, dir); err != nil {
		return nil, err
	}
	if err := datadir.MakeDir(fs, dir); err != nil {
		return nil, fmt.Errorf("make data directory %s: %w", dir, err)
	}
	lock, err := fs.Lock(fs.PathJoin(dir, lockName))
	switch {
	case err == nil:
		return &Lock{dir: dir, fs: fs, lock: lock}, nil
	case isHeld(err):
		holder, _ := ReadHolder(fs, dir) // only for the message
		return nil, &LockedError{Dir: dir, Holder: holder}
	case safefile.IsUnsupported(err):
		return nil, fmt.Errorf("cannot lock the data directory %s: %w", dir, safefile.ErrNoLocks)
	}
	return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
}

// isHeld reports whether an error of vfs.FS.Lock means that somebody else holds the
// lock, and not that the file cannot be locked.
func isHeld(err error) bool {
	if errors.As(err, new(*fs.PathError)) || safefile.IsUnsupported(err) {
		return false // the lock file cannot be opened or locked
	}
	if number, ok := errors.AsType[syscall.Errno](err); ok {
		if runtime.GOOS == "windows" { // where opening the file locks it
			return safefile.InUse(err) || number == syscall.EAGAIN // A file system in memory returns the latter.
		}
		return !slices.Contains([]syscall.Errno{syscall.ENOLCK, syscall.ENOSYS, syscall.EINVAL, syscall.ENOSPC}, number)
	}
	return true // safefile.ErrBusy, or held by this process
}

// FS returns the file system of the directory. To create, open or rename a file that another program
// has open, it waits some seconds. What root creates on it gets the owner of the directory.
func (l *Lock) FS() vfs.FS { return l.fs }

// Close removes node.json and unlocks the directory. Close the Store first.
func (l *Lock) Close() error {
	var err error
	if l.hasHolder {
		err = l.fs.Remove(l.fs.PathJoin(l.dir, holderName))
		if safefile.InUse(err) || errors.Is(err, fs.ErrNotExist) {
			err = nil // it stays, as after a crash, or is gone already
		}
		l.hasHolder = false
	}
	return errors.Join(err, l.lock.Close())
}

// SetHolder writes node.json, which LockedError quotes to other processes.
func (l *Lock) SetHolder(h LockHolder) error {
	raw, err := json.Marshal(h)
	if err != nil {
		return fmt.Errorf("encode %s: %w", holderName, err)
	}
	if err := datadir.Replace(l.fs, l.fs.PathJoin(l.dir, holderName), append(raw, '\n')); err != nil {
		return err
	}
	l.hasHolder = true
	return nil
}

// ReadHolder returns the process that uses a data directory, or that used it before a crash.
func ReadHolder(fs vfs.FS, dir string) (LockHolder, error) {
	var h LockHolder
	f, err := datadir.OpenRegular(fs, fs.PathJoin(dir, holderName))
	if err != nil {
		return h, err
	}
	raw, err := io.ReadAll(io.LimitReader(f, 4096))
	if err := errors.Join(err, f.Close()); err != nil {
		return h, err
	}
	return h, json.Unmarshal(raw, &h)
}

// Exists reports whether a data directory has a chain. It does not lock it.
func Exists(dir string, files vfs.FS) (bool, error) {
	path := files.PathJoin(dir, databaseName)
	_, err := files.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = files.Stat(path + repairedSuffix) // Open puts it in place
	}
	if errors.Is(err, fs.ErrNotExist) || isUnused(files, path) {
		return false, nil
	}
	return err == nil, err
}

// IsForeign reports whether a directory has something else where a data directory has its
// database. It writes nothing.
func IsForeign(dir string, files vfs.FS) bool {
	path := files.PathJoin(dir, databaseName)
	info, err := files.Stat(path)
	if err != nil {
		return errors.Is(err, syscall.ENOTDIR) && !errors.Is(err, fs.ErrNotExist) // Windows has one number for both
	}
	if !info.IsDir() {
		return true
	}
	if names, err := files.List(path); err != nil || len(names) == 0 || isUnused(files, path) {
		return false
	}
	db, err := pebble.Peek(path, files)
	return err == nil && !db.Exists
}

// database returns the path of the database.
func (l *Lock) database() string { return l.fs.PathJoin(l.dir, databaseName) }

// putInPlace calls write with the path of a directory to write a database to, and
// makes it the database, which must not exist yet. After an error or a crash there is none.
func (l *Lock) putInPlace(write func(temporary string) error) error {
	path := l.database()
	if isUnused(l.fs, path) {
		if err := l.fs.RemoveAll(path); err != nil {
			return err
		}
	}
	if _, err := l.fs.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(err, fmt.Errorf("%s exists: choose another directory, or move it away", path))
	}
	temporary, err := temporaryPath(l.fs, path)
	if err == nil {
		err = write(temporary)
	}
	if err == nil {
		err = errors.Join(l.fs.Rename(temporary, path), datadir.SyncDir(l.fs, l.dir))
	}
	if err != nil {
		_ = l.fs.RemoveAll(temporary) // temporaryPath removes it too
	}
	return err
}

// temporaryPath returns a new path beside path, and removes what earlier calls have left
// there. Paths differ because a database that has failed keeps its own locked.
func temporaryPath(fs vfs.FS, path string) (string, error) {
	names, err := fs.List(fs.PathDir(path))
	for _, name := range names {
		if strings.HasPrefix(name, fs.PathBase(path)+".tmp-") {
			err = errors.Join(err, discard(fs, fs.PathJoin(fs.PathDir(path), name)))
		}
	}
	return path + ".tmp-" + rand.Text()[:8], err
}

// discard removes a directory beside the database. If the file system cannot remove a damaged file in it,
// discard gives it the name of a damaged chain instead, so that it is in nobody's way.
func discard(files vfs.FS, path string) error {
	err := files.RemoveAll(path)
	if pebbledb.IsUnreadable(err) {
		return files.Rename(path, damagedPath(files.PathJoin(files.PathDir(path), databaseName)))
	}
	return err
}
