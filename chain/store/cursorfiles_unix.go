//go:build unix

package store

import (
	"io/fs"
	"syscall"
)

// idOf returns zero for a file that is not on a real disk.
func idOf(info fs.FileInfo) fileID {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return fileID{}
	}
	return fileID{device: uint64(stat.Dev), inode: uint64(stat.Ino)}
}
