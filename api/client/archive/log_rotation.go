package archive

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/loglink"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// rotationSuffix is what a rotation adds to the name of a log: a number, or a date.
var rotationSuffix = regexp.MustCompile(`^(?:\.(\d{1,4})|[.-](\d{4}[\d_T.-]*\d))(?:\.gz)?$`)

// isRotated reports whether a path has the name of a rotated log, and the present log lies beside it.
func isRotated(path string) bool {
	dir, name := filepath.Split(path)
	for at := 1; at < len(name); at++ {
		if rotationSuffix.MatchString(name[at:]) {
			if info, err := os.Stat(dir + name[:at]); err == nil && safefile.IsFile(info.Mode()) {
				return true
			}
		}
	}
	return false
}

// generation is one file of a log: the present one, or a rotated one.
type generation struct {
	fs.FileInfo
	path   string
	live   bool
	number int    // of a rotated file; a higher one is older
	date   string // in place of number
}

// generations are the files of a log, the oldest first.
type generations []generation

func listGenerations(logFile string) (all generations, err error) {
	dir, name := filepath.Split(logFile)
	entries, err := os.ReadDir(cmp.Or(dir, "."))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	live, err := os.Stat(logFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries { // by name, so a file comes before the copy that gzip still writes
		suffix, ok := strings.CutPrefix(e.Name(), name)
		if !ok {
			continue
		}
		parts := rotationSuffix.FindStringSubmatch(suffix)
		if parts == nil || slices.ContainsFunc(all, func(g generation) bool { return g.path+".gz" == dir+e.Name() }) {
			continue
		}
		if info, err := os.Stat(dir + e.Name()); err == nil && safefile.IsFile(info.Mode()) && !os.SameFile(info, live) {
			number, _ := strconv.Atoi(parts[1]) // 0 with a date
			all = append(all, generation{FileInfo: info, path: dir + e.Name(), number: number, date: parts[2]})
		}
	}
	slices.SortFunc(all, func(a, b generation) int { return cmp.Or(cmp.Compare(a.date, b.date), cmp.Compare(b.number, a.number)) })
	if live != nil && safefile.IsFile(live.Mode()) {
		all = append(all, generation{FileInfo: live, path: logFile, live: true})
	}
	return all, nil
}

// hasLines reports whether the present log exists, and is not empty.
func (all generations) hasLines() bool {
	return len(all) > 0 && all[len(all)-1].live && all[len(all)-1].Size() > 0
}

func (all generations) sameNames(other generations) bool {
	return slices.EqualFunc(all, other, func(a, b generation) bool { return a.path == b.path && os.SameFile(a.FileInfo, b.FileInfo) })
}

func (all generations) unchanged(other generations) bool {
	return slices.EqualFunc(all, other, func(a, b generation) bool { return a.path == b.path && isUnchanged(a.FileInfo, b.FileInfo) })
}

func isUnchanged(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// likeliest orders the files for a search, because several may begin with the same lines. The file
// known, which may be nil, comes first. Those that have changed since a time follow, the oldest first.
func (all generations) likeliest(known fs.FileInfo, since time.Time) generations {
	var same, changed, others generations
	for _, g := range all {
		switch {
		case os.SameFile(g.FileInfo, known):
			same = append(same, g)
		case g.ModTime().After(since):
			changed = append(changed, g)
		default:
			others = append(others, g)
		}
	}
	slices.Reverse(others)
	return slices.Concat(same, changed, others)
}

// search opens the files in turn, and returns the first that fits, or nil. It skips a rotated file
// that it cannot open.
func (all generations) search(fits func(*source) bool) (*source, error) {
	for _, g := range all {
		s, err := openSource(g.path)
		switch {
		case err == nil && fits(s):
			return s, nil
		case err == nil:
			_ = s.Close() // it was only read
		case g.live && !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	return nil, nil
}

// datedFiles returns the paths of the receipt files of a series whose logs have ended, the oldest first.
func datedFiles(receiptFile string) (paths []string, err error) {
	dir, name := filepath.Split(receiptFile)
	entries, err := os.ReadDir(cmp.Or(dir, "."))
	for _, e := range entries {
		if undated, _, ok := loglink.ParseDatedName(e.Name()); ok && undated == name {
			paths = append(paths, dir+e.Name())
		}
	}
	return paths, err
}

// lastDated returns the time in the last dated name of a receipt file, or zero.
func lastDated(receiptFile string) (last time.Time, err error) {
	paths, err := datedFiles(receiptFile)
	if len(paths) > 0 {
		_, last, _ = loglink.ParseDatedName(paths[len(paths)-1])
	}
	return last, err
}
