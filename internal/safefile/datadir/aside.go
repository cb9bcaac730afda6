package datadir

import (
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// AsideSuffix follows the name of a database that does not open, while the node fetches the chain again.
const AsideSuffix = ".before-repair"

// HasAside reports whether a data directory has a database that was set aside, so that its store lacks
// blocks. It does not lock the directory.
func HasAside(fs vfs.FS, dir string) bool {
	_, err := fs.Stat(fs.PathJoin(dir, DatabaseName+AsideSuffix))
	return err == nil
}

// ReplacedDatabases returns the names of the databases that a restore or a repair has left beside the present one.
func ReplacedDatabases(fs vfs.FS, dir string) []string {
	names, _ := fs.List(dir) // They are only for advice.
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, DatabaseName+".old") && !strings.HasPrefix(name, DatabaseName+".damaged")
	})
}
