//go:build linux || darwin

package keys

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// isMountedSecret reports whether a file or directory is open to more than its owner in the way in which
// containers get their secrets: only to a group of this process, and not by a careless umask.
func isMountedSecret(path string, info fs.FileInfo) bool {
	if info.IsDir() && isReadOnlyMount(path) {
		return true // nobody can replace its files, which are checked one by one
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.Mode()&0o007 != 0 || !isOwnGroup(int(owner.Gid)) {
		return false
	}
	if info.Mode()&0o222 == 0 || int(owner.Uid) != os.Geteuid() || isReadOnlyMount(path) {
		return true
	}
	// Kubernetes gives a volume to a group: it sets this bit on directories, and opens their files to the group.
	if info.IsDir() {
		return info.Mode()&fs.ModeSetgid != 0
	}
	dir, err := os.Stat(filepath.Dir(path))
	return err == nil && dir.Mode()&fs.ModeSetgid != 0
}

func isOwnGroup(gid int) bool {
	groups, _ := os.Getgroups() // none after an error
	return gid == os.Getegid() || slices.Contains(groups, gid)
}

func isReadOnlyMount(path string) bool {
	const readOnly = 1 // ST_RDONLY of Linux, MNT_RDONLY of macOS
	var stat syscall.Statfs_t
	return syscall.Statfs(path, &stat) == nil && stat.Flags&readOnly != 0
}
