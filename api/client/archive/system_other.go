//go:build !unix

package archive

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// openEntry opens an entry of a directory, unless it is a link.
func openEntry(dir *os.File, name string) (*os.File, error) {
	path := filepath.Join(dir.Name(), name)
	if info, err := os.Lstat(path); err != nil {
		return nil, err
	} else if info.Mode()&fs.ModeSymlink != 0 {
		return nil, errChanged
	}
	return os.Open(path)
}

// hashSmall has no faster way on this system.
func hashSmall(*os.File, string, []byte, *record.Entry) bool { return false }
