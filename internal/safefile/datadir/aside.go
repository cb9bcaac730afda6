package datadir

import "github.com/cockroachdb/pebble/v2/vfs"

// AsideSuffix follows the name of a database that does not open, while the node fetches the chain again.
const AsideSuffix = ".before-repair"

// HasAside reports whether a data directory has a database that was set aside, so that its store lacks
// blocks. It does not lock the directory.
func HasAside(fs vfs.FS, dir string) bool {
	_, err := fs.Stat(fs.PathJoin(dir, DatabaseName+AsideSuffix))
	return err == nil
}
