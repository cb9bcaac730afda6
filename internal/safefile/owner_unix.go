//go:build unix

package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// InheritOwner gives a file of root the user and group of its directory, unless everybody may
// write there. That user may change the directory meanwhile, so InheritOwner follows no link.
func InheritOwner(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	path = filepath.Clean(path)
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return unlessRefused(err)
	}
	defer dir.Close()
	parent, err := dir.Stat(".")
	if err != nil {
		return err
	}
	owner := parent.Sys().(*syscall.Stat_t)
	if owner.Uid == 0 || parent.Mode()&0o002 != 0 {
		return nil
	}
	file, err := dir.Lstat(filepath.Base(path))
	if err != nil {
		return err
	}
	if now := file.Sys().(*syscall.Stat_t); now.Uid != 0 || !file.IsDir() && now.Nlink > 1 {
		return nil
	}
	return unlessRefused(dir.Lchown(filepath.Base(path), int(owner.Uid), int(owner.Gid)))
}

// CopyOwner gives a file that root has created the user and group of another file. For other users, it does nothing.
func CopyOwner(to *os.File, from fs.FileInfo) error {
	owner, hasOwner := from.Sys().(*syscall.Stat_t)
	if !hasOwner || os.Geteuid() != 0 {
		return nil
	}
	return unlessRefused(to.Chown(int(owner.Uid), int(owner.Gid)))
}

// unlessRefused drops the errors of containers and file systems in which root cannot set owners.
func unlessRefused(err error) error {
	if errors.Is(err, os.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}

// copyAccess gives a file the owner and permissions of another, as far as user and file system allow.
func copyAccess(to *os.File, path string, from fs.FileInfo) {
	if owner, ok := from.Sys().(*syscall.Stat_t); ok && to.Chown(int(owner.Uid), int(owner.Gid)) != nil {
		_ = to.Chown(-1, int(owner.Gid))
	}
	if setACL(to, aclOf(path)) == nil {
		_ = to.Chmod(from.Mode().Perm())
	}
}

// SameOwner reports whether two files belong to one user. It is true for files that have none.
func SameOwner(a, b fs.FileInfo) bool {
	first, hasFirst := a.Sys().(*syscall.Stat_t)
	second, hasSecond := b.Sys().(*syscall.Stat_t)
	return !hasFirst || !hasSecond || first.Uid == second.Uid
}
