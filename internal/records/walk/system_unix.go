//go:build unix

package walk

import (
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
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

func versionOf(f *os.File) (v version, err error) {
	conn, err := f.SyscallConn() // unlike Fd, this is safe while another goroutine closes f
	if err != nil {
		return v, err
	}
	closed := conn.Control(func(fd uintptr) { v, err = versionAt(int(fd)) })
	return v, errors.Join(closed, err)
}

func versionAt(fd int) (version, error) {
	var s unix.Stat_t
	err := unix.Fstat(fd, &s)
	for errors.Is(err, unix.EINTR) {
		err = unix.Fstat(fd, &s)
	}
	return version{
		isFile: s.Mode&unix.S_IFMT == unix.S_IFREG, size: s.Size, modified: s.Mtim.Nano(), changed: s.Ctim.Nano(),
		links: uint64(s.Nlink), device: uint64(s.Dev), inode: uint64(s.Ino),
	}, err
}

// hashSmall hashes a file that one read returns whole, with fewer system calls than package os.
// It reports false for any other file, and after any error or change.
func hashSmall(dir *os.File, name string, buffer []byte, e *Entry) bool {
	fd, err := openAt(dir, name)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	before, err := versionAt(fd)
	if err != nil || !before.isFile || before.size >= int64(len(buffer)) {
		return false
	}
	if n, err := unix.Read(fd, buffer); err != nil || int64(n) != before.size {
		return false
	}
	if after, err := versionAt(fd); err != nil || after != before {
		return false
	}
	e.SHA256, e.Size = sha256.Sum256(buffer[:before.size]), uint64(before.size)
	return true
}
