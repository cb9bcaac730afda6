package follower

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// datedDirectory matches the end of a directory's path that is a date, such as 2026-03 or 2026/03/01.
var datedDirectory = regexp.MustCompile(`[/\\]20\d\d(?:[-_./\\]?\d\d){0,3}$`)

// undated returns the directory in which a rotation makes dated ones, and whether dir is one of those.
// The directory of the log is never one, because those beside it belong to other logs.
func (n naming) undated(dir string) (parent string, isDated bool) {
	if !strings.ContainsAny(dir[max(0, len(dir)-1):], "0123456789") { // each scan asks for each file
		return dir, false
	}
	at := datedDirectory.FindStringIndex(dir)
	if at == nil || len(n.Paths) > 0 && dir == filepath.Dir(n.Paths[0]) {
		return dir, false
	}
	return filepath.Clean(dir[:at[0]+1]), true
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
		if path := filepath.Join(dir, e.Name()); datedDirectory.MatchString(path) {
			dirs = append(dirs, path)
		}
	}
	return dirs
}
