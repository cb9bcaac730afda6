package follower

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// undated returns the directory in which a rotation makes dated ones, and whether dir is one of those.
// The directory of the log is never one, because those beside it belong to other logs.
func (n naming) undated(dir string) (parent string, isDated bool) {
	if len(n.Paths) > 0 && dir == filepath.Dir(n.Paths[0]) {
		return dir, false
	}
	return logname.Undated(dir)
}

// rotatesInto reports whether a directory of a listing may have rotated files. For a dated one, the
// follower must have seen a rotation into one like it, because it may also be a backup.
func (n naming) rotatesInto(dir string) bool {
	parent, isDated := n.undated(dir)
	return !isDated || slices.ContainsFunc(n.directories(), func(known string) bool {
		other, ok := n.undated(known)
		return ok && other == parent
	})
}

// datedSiblings returns the dated directories beside the known ones that are dated themselves.
func (n naming) datedSiblings() (dirs []string) {
	seen := map[string]bool{}
	for _, known := range n.directories() {
		parent, isDated := n.undated(known)
		if !isDated || seen[parent] {
			continue
		}
		seen[parent] = true
		entries, _ := os.ReadDir(parent) // the known directory is listed all the same
		dirs = append(dirs, datedAmong(parent, entries)...)
	}
	return dirs
}

// datedAmong returns the paths of the dated directories among the entries of a directory.
func datedAmong(dir string, entries []os.DirEntry) (dirs []string) {
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if _, isDated := logname.Undated(path); isDated {
			dirs = append(dirs, path)
		}
	}
	return dirs
}
