package store

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node/newfile"
)

// OpenRegular is [newfile.OpenRegular].
func OpenRegular(fs vfs.FS, path string) (vfs.File, error) { return newfile.OpenRegular(fs, path) }

// WriteFile is [newfile.Replace].
func WriteFile(fs vfs.FS, path string, content []byte) error {
	return newfile.Replace(fs, path, content)
}
