package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// sameDiskBytes is by how much the free space of one disk may differ between two measurements.
const sameDiskBytes = 16 << 20

// Fullest returns the directory with the least free space among those that a node writes to, and its disk. Those are
// the data directory and its database, which may be a link or a mount point.
func Fullest(files vfs.FS, dir string) (string, vfs.DiskUsage, error) {
	usage, err := files.GetDiskUsage(dir)
	database := files.PathJoin(dir, DatabaseName)
	own, ownErr := files.GetDiskUsage(database)
	if err != nil || ownErr != nil || own.AvailBytes >= usage.AvailBytes {
		return dir, usage, err
	}
	if own.TotalBytes == usage.TotalBytes && usage.AvailBytes-own.AvailBytes < sameDiskBytes {
		return dir, own, nil
	}
	return database, own, nil
}

// CheckLinks returns an error if a data directory, a directory above it, its database or its key is a link to something
// that does not exist. That usually means that a disk is not mounted, so nothing must be created in its place.
func CheckLinks(files vfs.FS, dir string) error {
	if vfs.Root(files) != vfs.Default {
		return nil
	}
	paths := []string{filepath.Join(dir, DatabaseName), filepath.Join(dir, NodeKeyName)}
	for above := filepath.Clean(dir); filepath.Dir(above) != above; above = filepath.Dir(above) {
		paths = append(paths, above)
	}
	for _, path := range paths {
		target, notLink := os.Readlink(path)
		if _, err := os.Stat(path); notLink == nil && errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s is a link to %s, which does not exist: mount its disk, or correct the link", path, target)
		}
	}
	return nil
}
