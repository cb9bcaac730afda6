//go:build unix

package follower

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// keepsLogOpen is true where an open file can be renamed and removed.
const keepsLogOpen = true

func inodeOf(info fs.FileInfo) uint64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Ino
	}
	return 0
}

// isRemoved reports whether an open file has lost its last name. NFS gives such a file a hidden one.
func isRemoved(f *os.File, info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0 || strings.HasPrefix(filepath.Base(lastPathOf(f)), ".nfs")
}

// lastPathOf returns the path that an open file has now or had last. It returns "" except on Linux.
func lastPathOf(f *os.File) string {
	path, _ := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd()))
	return strings.TrimSuffix(path, " (deleted)")
}
