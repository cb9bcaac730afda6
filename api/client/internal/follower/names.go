package follower

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// maxLearned limits the link targets, directories and shapes that a follower remembers.
const maxLearned = 16

// naming says which files are rotated files of a log. All paths are absolute, and their directories have no links.
type naming struct {
	Log    string          `json:"log"`             // as it was given, so with links
	Paths  []string        `json:"paths"`           // that of the log, and the present and former targets of its link
	Dirs   []string        `json:"dirs,omitzero"`   // others to which the log was rotated
	Shapes []logname.Shape `json:"shapes,omitzero"` // of the names under which the follower has found its file
	Glob   string          `json:"glob,omitzero"`   // of the user; it replaces the other rules
	Reused string          `json:"reused,omitzero"` // the name under which the program of a pattern writes each file before it is renamed

	pattern string // the resolved form of Log if that is a pattern, and otherwise ""; it replaces the other rules too
}

// globs returns the patterns that the user has given.
func (n naming) globs() []string {
	return slices.DeleteFunc([]string{n.pattern, n.Glob}, func(glob string) bool { return glob == "" })
}

// remember appends a value to a copy of a list, in which the first one always keeps its place.
func remember[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	if list = append(slices.Clone(list), v); len(list) > maxLearned {
		return slices.Delete(list, 1, 2)
	}
	return list
}

// learnRename notes that the present file of a pattern has got another name. The shortest former name counts, because
// logrotate renames app.log.1 too.
func (n *naming) learnRename(from, to string) {
	if name := baseOf(from); name != baseOf(to) && (n.Reused == "" || len(name) < len(n.Reused)) {
		n.Reused = name
	}
}

// directories returns where rotated files may be, without those of Glob.
func (n naming) directories() []string {
	dirs := slices.Clone(n.Dirs)
	for _, path := range n.Paths {
		if dir := filepath.Dir(path); n.pattern == "" || !strings.ContainsAny(dir, "*?") { // Windows rejects such a name
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// fits reports whether a file may be recorded as a rotated file of the log.
func (n naming) fits(path string) bool {
	if globs := n.globs(); len(globs) > 0 {
		return !logname.IsTemporary(path) && slices.ContainsFunc(globs, func(glob string) bool {
			whole, _ := filepath.Match(glob, path) // checkFollow and patternOf have checked the patterns
			plain, _ := filepath.Match(glob, logname.Uncompressed(path))
			return whole || plain
		})
	}
	for _, log := range n.Paths {
		if logname.HasUsualSuffix(path, log) {
			return true
		}
	}
	return slices.ContainsFunc(n.Shapes, func(s logname.Shape) bool { return s.Fits(filepath.Base(path)) }) && n.rotatesInto(filepath.Dir(path))
}

// resembles reports whether the name of a file begins like that of the log, as app-old.log does for app.log.
func (n naming) resembles(path string) bool {
	if n.pattern != "" {
		begins, _ := filepath.Match(n.pattern+"*", path) // patternOf has checked the pattern
		return begins
	}
	return slices.ContainsFunc(n.Paths, func(log string) bool { return logname.Resembles(path, log) })
}

func (n naming) shapeOf(path string) logname.Shape { return logname.ShapeOf(path, n.Paths) }

// learn notes that the log was rotated to a path. certain is false if only its content suggests that.
// Then the name has to have a number, because another log may have the same few lines.
func (n *naming) learn(path string, certain bool) {
	s := n.shapeOf(path)
	if !certain && !strings.Contains(s.Rest, "0") {
		return
	}
	n.learnDirectory(path)
	if len(n.globs()) == 0 && !n.fits(path) && !logname.IsTemporary(path) && filepath.Base(path) != filepath.Base(n.Log) {
		n.Shapes = remember(n.Shapes, s)
	}
}

// learnTarget notes where the path of the log leads. A link that has moved between two names of one
// shape has shown a rotation, even if its former file is gone.
func (n *naming) learnTarget(target string) {
	if slices.Contains(n.Paths, target) {
		return
	}
	former := n.Paths[len(n.Paths)-1]
	n.Paths = remember(n.Paths, target)
	if former != n.Paths[0] && n.shapeOf(former) == n.shapeOf(target) {
		n.learn(former, false)
	}
}

// learnDirectory notes that the log was moved to the directory of a path.
func (n *naming) learnDirectory(path string) {
	if dir := filepath.Dir(path); !slices.Contains(n.directories(), dir) {
		n.Dirs = remember(n.Dirs, dir)
	}
}

// resolveDir returns the absolute form of a path, without links in as much of its directory as exists.
func resolveDir(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	dir := filepath.Dir(path)
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		return filepath.Join(resolved, filepath.Base(path))
	} else if dir == path {
		return path
	}
	return filepath.Join(resolveDir(dir), filepath.Base(path))
}

// targetOf returns the path that a link leads to, also while that file does not exist.
func targetOf(path string) string {
	path = resolveDir(path)
	for range maxLearned {
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(path), target)
		}
		path = resolveDir(target)
	}
	return path
}

// resolveGlob is resolveDir for a pattern. The directories that it adds match only themselves.
func resolveGlob(pattern string) string {
	dir, rest := filepath.Dir(pattern), filepath.Base(pattern)
	for strings.ContainsAny(dir, "*?[") && dir != filepath.Dir(dir) {
		dir, rest = filepath.Dir(dir), filepath.Join(filepath.Base(dir), rest)
	}
	dir = filepath.Dir(resolveDir(filepath.Join(dir, "file")))
	return filepath.Join(quoteGlob(dir), rest)
}

// quoteGlob returns a pattern that matches only a path itself.
func quoteGlob(path string) string {
	return strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]").Replace(path)
}
