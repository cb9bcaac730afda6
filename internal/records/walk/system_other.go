//go:build !unix

package walk

import (
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// openEntry opens an entry of a directory, unless it is a link.
func openEntry(dir *os.File, name string) (*os.File, error) {
	path := filepath.Join(dir.Name(), name)
	if info, err := os.Lstat(path); err != nil {
		return nil, err
	} else if kindOf(info.Mode(), dir, name) == kindLink {
		return nil, ErrChanged
	}
	return os.Open(path)
}

func versionOf(f *os.File) (version, error) {
	info, err := f.Stat()
	if err != nil {
		return version{}, err
	}
	return version{isFile: safefile.IsFile(info.Mode()), size: info.Size(), modified: info.ModTime().UnixNano()}, nil
}

// hashSmall has no faster way on this system.
func hashSmall(*os.File, string, []byte, *Entry) bool { return false }
