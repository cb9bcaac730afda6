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
