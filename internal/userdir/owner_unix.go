//go:build unix

package userdir

import (
	"os"
	"syscall"
)

// Owns reports whether a directory belongs to the user of this process. Root can read the directories
// of other users, but does not own them.
func Owns(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(owner.Uid) == os.Geteuid()
}

// IsHiddenFromOwner reports whether the owner of a directory certainly cannot read a file.
func IsHiddenFromOwner(dir, file string) bool {
	var ofDir, ofFile syscall.Stat_t
	if syscall.Stat(dir, &ofDir) != nil || syscall.Stat(file, &ofFile) != nil {
		return false
	}
	isPrivate := ofFile.Mode&0o044 == 0
	return isPrivate && ofDir.Uid != 0 && ofDir.Uid != ofFile.Uid
}
