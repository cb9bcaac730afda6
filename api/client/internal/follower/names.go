package follower

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
)

// maxLearned limits the link targets, directories and shapes that a follower remembers.
const maxLearned = 16

var (
	digits = regexp.MustCompile(`\d+`)
	// dateStart finds where the date in a name begins, whether it has the year first or last.
	dateStart = regexp.MustCompile(`(?:^|\D)(\d\d\D\d\d\D\d{4}(?:\D|$)|\d{4})`)
)

func stemOf(path string) string {
	name := filepath.Base(path)
	if stem := strings.TrimSuffix(name, filepath.Ext(name)); stem != "" {
		return stem
	}
	return name
}

// isTemporary reports whether a file has a name that programs use while they compress a log.
func isTemporary(path string) bool { return strings.HasSuffix(path, ".tmp") }

// shape stands for the names that differ from one only in their compression, and in the digits after Prefix.
type shape struct {
	Prefix string `json:"prefix"`
	Rest   string `json:"rest"` // with 0 for each number
}

func (s shape) fits(name string) bool {
	rest, ok := strings.CutPrefix(batchfile.UncompressedName(name), s.Prefix)
	return ok && digits.ReplaceAllString(rest, "0") == s.Rest
}

// naming says which files are rotated files of a log. All paths are absolute, and their directories have no links.
type naming struct {
	Log    string   `json:"log"`             // as it was given, so with links
	Paths  []string `json:"paths"`           // that of the log, and the present and former targets of its link
	Dirs   []string `json:"dirs,omitzero"`   // others to which the log was rotated
	Shapes []shape  `json:"shapes,omitzero"` // of the names under which the follower has found its file
	Glob   string   `json:"glob,omitzero"`   // of the user; it replaces the other rules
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

// directories returns where rotated files may be, without those of Glob.
func (n naming) directories() []string {
	dirs := slices.Clone(n.Dirs)
	for _, path := range n.Paths {
		dirs = append(dirs, filepath.Dir(path))
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// fits reports whether a file may be recorded as a rotated file of the log.
func (n naming) fits(path string) bool {
	if n.Glob != "" {
		whole, _ := filepath.Match(n.Glob, path) // checkFollow has checked the pattern
		plain, _ := filepath.Match(n.Glob, batchfile.UncompressedName(path))
		return (whole || plain) && !isTemporary(path)
	}
	for _, log := range n.Paths {
		if suffix, ok := strings.CutPrefix(batchfile.UncompressedName(path), log); ok && batchfile.RotationSuffix.MatchString(suffix) {
			return true
		}
	}
	return slices.ContainsFunc(n.Shapes, func(s shape) bool { return s.fits(filepath.Base(path)) }) && n.rotatesInto(filepath.Dir(path))
}

// resembles reports whether the name of a file begins like that of the log, as app-old.log does for app.log.
func (n naming) resembles(path string) bool {
	return slices.ContainsFunc(n.Paths, func(log string) bool {
		rest, ok := strings.CutPrefix(filepath.Base(path), stemOf(log))
		return ok && (rest == "" || strings.ContainsAny(rest[:1], ".-_ 0123456789"))
	})
}

// shapeOf returns the shape of a rotated file's name. Digits from the name of the log are fixed, and
// in a name without the log's, so are those before the date: web1-2026-03-01.log is not like web2-2026-03-01.log.
func (n naming) shapeOf(path string) shape {
	name, fixed := batchfile.UncompressedName(filepath.Base(path)), 0
	for _, log := range n.Paths {
		if stem := stemOf(log); strings.HasPrefix(name, stem) && filepath.Base(log) != name {
			fixed = max(fixed, len(stem))
		}
	}
	if date := dateStart.FindStringSubmatchIndex(name); fixed == 0 && date != nil {
		fixed = date[2]
	}
	return shape{Prefix: name[:fixed], Rest: digits.ReplaceAllString(name[fixed:], "0")}
}

// learn notes that the log was rotated to a path. certain is false if only its content suggests that.
// Then the name has to have a number, because another log may have the same few lines.
func (n *naming) learn(path string, certain bool) {
	s := n.shapeOf(path)
	if !certain && !strings.Contains(s.Rest, "0") {
		return
	}
	n.learnDirectory(path)
	if n.Glob == "" && !n.fits(path) && !isTemporary(path) && filepath.Base(path) != filepath.Base(n.Log) {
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
	return filepath.Join(strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]").Replace(dir), rest)
}
