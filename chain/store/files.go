package store

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// OpenRegular opens a file for reading. It returns an error for a named pipe or a device.
func OpenRegular(fs vfs.FS, path string) (vfs.File, error) { return datadir.OpenRegular(fs, path) }

// WriteFile replaces a file completely or not at all.
func WriteFile(fs vfs.FS, path string, content []byte) error {
	return datadir.Replace(fs, path, content)
}
