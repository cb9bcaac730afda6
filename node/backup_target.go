package node

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

const (
	// unfinishedName is a directory in a backup, from before its first file until after its last. The process that writes
	// the backup holds its lock. Without that mark, a chain could be somebody's data, and is never taken for remains.
	unfinishedName = "backup.unfinished"
	lockName       = "LOCK" // of store.LockDir
)

// temporaryChain matches the directories in which the store writes and checks a copy.
var temporaryChain = regexp.MustCompile(`^chain(\.tmp-[A-Z2-7]{8})+$`)

// backupTarget is the directory of a running backup. Call either keep or discard.
type backupTarget struct {
	fs   vfs.FS
	dir  string
	mark *store.Lock
}

// openBackupTarget makes and marks the directory of a backup, and removes what a killed one has left there. The error
// matches ErrBackupDir if the directory holds anything else, and is a *store.LockedError if another backup is writing to it.
func openBackupTarget(fs vfs.FS, dir string) (*backupTarget, error) {
	names, err := listRemains(fs, dir)
	if err != nil {
		return nil, err
	}
	mark, err := store.LockDir(fs.PathJoin(dir, unfinishedName), fs)
	if locked, ok := errors.AsType[*store.LockedError](err); ok {
		locked.Dir = dir
	} else if err != nil && len(names) == 0 {
		err = errors.Join(err, removeBackup(fs, dir))
	}
	if err != nil {
		return nil, fmt.Errorf("backup to %s: %w", dir, err)
	}
	t := &backupTarget{fs, dir, mark}
	if _, err := listRemains(fs, dir); err != nil { // Another backup has ended since the first look.
		return nil, errors.Join(err, t.keep())
	}
	if !slices.Contains(names, unfinishedName) {
		return t, nil
	}
	if err := t.clear(); err != nil {
		return nil, fmt.Errorf("backup to %s: %w", dir, errors.Join(err, mark.Close()))
	}
	return t, nil
}

// listRemains returns the names in the directory of a new backup, or an error if a killed backup has not left them all.
func listRemains(fs vfs.FS, dir string) ([]string, error) {
	if err := datadir.CheckLinks(fs, dir); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBackupDir, err)
	}
	if info, err := fs.Stat(dir); err == nil && !info.IsDir() { // on Windows, List says that it does not exist
		return nil, fmt.Errorf("%w: %s is not a directory", ErrBackupDir, dir)
	}
	names, err := fs.List(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: backup to %s: %w", ErrBackupDir, dir, err)
	}
	names = slices.DeleteFunc(names, datadir.IsSystemFile)
	isMarked := slices.Contains(names, unfinishedName)
	isLocked := slices.Contains(names, lockName)
	for _, name := range names {
		isOwn := name == unfinishedName || name == lockName || isMarked && isWrittenByBackup(name)
		isUnmarkedCopy := isLocked && temporaryChain.MatchString(name) // of an earlier release, which the store removes
		if !isOwn && !isUnmarkedCopy {
			return nil, fmt.Errorf("%w: %s is not empty; name a new one for each backup", ErrBackupDir, dir)
		}
	}
	return names, nil
}

// isWrittenByBackup reports whether a backup writes this name before its genesis file, which completes it.
func isWrittenByBackup(name string) bool {
	file, isPartial := strings.CutSuffix(name, datadir.PartialSuffix)
	if file == GenesisFile {
		return isPartial
	}
	written := datadir.Names(func(e datadir.Entry) bool { return e.Backups >= datadir.InMinedSnapshots })
	return slices.Contains(written, file) || temporaryChain.MatchString(name)
}

// clear removes what an unfinished backup has written, unless a process uses that. The mark stays, so that the next
// attempt goes on after a crash.
func (t *backupTarget) clear() error {
	lock, err := store.LockDir(t.dir, t.fs)
	if err != nil {
		return err
	}
	names, err := t.fs.List(t.dir)
	for _, name := range names {
		if isWrittenByBackup(name) {
			err = errors.Join(err, safefile.Retry(func() error { return t.fs.RemoveAll(t.fs.PathJoin(t.dir, name)) }))
		}
	}
	return errors.Join(err, lock.Close())
}

// keep removes only the mark. A crash before that can leave a complete backup that is still marked. The next
// attempt refuses to clear it, because a genesis file never counts as remains.
func (t *backupTarget) keep() error {
	err := t.mark.Close()
	return errors.Join(err, safefile.Retry(func() error { return t.fs.RemoveAll(t.fs.PathJoin(t.dir, unfinishedName)) }))
}

// discard removes a backup that has failed.
func (t *backupTarget) discard() error {
	_ = t.clear() // It takes long, so it comes while the mark is locked. removeBackup reports what stays.
	err := t.mark.Close()
	return errors.Join(err, removeBackup(t.fs, t.dir))
}
