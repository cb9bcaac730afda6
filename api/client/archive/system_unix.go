//go:build unix

package archive

import (
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// openAt follows no link, and does not block if a named pipe has taken the place of an entry.
func openAt(dir *os.File, name string) (fd int, err error) {
	for {
		fd, err = unix.Openat(int(dir.Fd()), name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if !errors.Is(err, unix.EINTR) {
			return fd, err
		}
	}
}

// openEntry opens an entry of a directory, unless it is a link.
func openEntry(dir *os.File, name string) (*os.File, error) {
	fd, err := openAt(dir, name)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), filepath.Join(dir.Name(), name)), nil
}

// hashSmall hashes a file that one read returns whole, with half the system calls of package os.
// It reports false for any other file, and after any error.
func hashSmall(dir *os.File, name string, buffer []byte, e *record.Entry) bool {
	fd, err := openAt(dir, name)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	var info unix.Stat_t
	if unix.Fstat(fd, &info) != nil || info.Mode&unix.S_IFMT != unix.S_IFREG || info.Size >= int64(len(buffer)) {
		return false
	}
	if n, err := unix.Read(fd, buffer); err != nil || int64(n) != info.Size {
		return false
	}
	e.SHA256, e.Size = sha256.Sum256(buffer[:info.Size]), uint64(info.Size)
	return true
}
