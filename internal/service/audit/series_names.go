package audit

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Numbering says how a rotation counts the files that have a number and no date.
type Numbering string

// The numberings. Without one, a number after a dot descends and any other number ascends.
const (
	Descending Numbering = "descending" // the newest file has the lowest number, as with logrotate
	Ascending  Numbering = "ascending"  // the newest file has the highest number, as with Log4j
)

var (
	compression = regexp.MustCompile(`(?i)\.(gz|xz|zstd?|bz2|lz4|zip|7z|z|lzo?)$`)
	digits      = regexp.MustCompile(`\d+`)
	// stamp is a number or a date that a rotation may have added to a name.
	stamp = regexp.MustCompile(`[._-]\d+(?:[._T:-]\d+)*Z?`)
	// counter is a last number that is neither a year nor a part of a date.
	counter = regexp.MustCompile(`(?:^|\D\D|[^\d._T:-]|^\D)(\d{1,3}|(?:1[0-8]|[03-9]\d)\d\d)\D*$`)
	// yearLast is a date such as 03-01-2026, which may have the day or the month first.
	yearLast = regexp.MustCompile(`(^|\D)(\d\d)[._-](\d\d)[._-]((?:19|20)\d\d)(\D|$)`)
	// changing is the first part of a name that cannot belong to the name of the log itself.
	changing = regexp.MustCompile(`[._-]?(?:(?:19|20)\d\d|\d\d[._-]\d\d[._-]\d|\d+$)`)
)

// logName is the path of a log below the directory of the series, as far as it says something about
// the order of the logs.
type logName struct {
	plain     string // the path with slashes, without the suffix of a compression
	shape     string // plain without its numbers
	family    string // the base name without what rotations add
	numbers   []int64
	dayFirst  []int64 // the same if a date that ends with the year begins with the day
	backwards bool    // the last number is lower in a newer file
}

func parseName(relative string, numbering Numbering) logName {
	n := logName{plain: compression.ReplaceAllString(relative, "")}
	n.shape = digits.ReplaceAllString(n.plain, "0")
	n.family = stamp.ReplaceAllString(path.Base(n.plain), "")
	n.numbers = numbersOf(yearLast.ReplaceAllString(n.plain, "$1$4-$2-$3$5"))
	n.dayFirst = numbersOf(yearLast.ReplaceAllString(n.plain, "$1$4-$3-$2$5"))
	if date := yearLast.FindStringSubmatch(n.plain); date != nil && date[2] > "12" {
		n.numbers = nil
	} else if date != nil && date[3] > "12" {
		n.dayFirst = nil
	}
	if at := counter.FindStringSubmatchIndex(n.plain); at != nil {
		n.backwards = numbering == Descending || numbering == "" && strings.HasSuffix(n.plain[:at[2]], ".")
	}
	return n
}

func numbersOf(text string) []int64 {
	numbers := []int64{}
	for _, d := range digits.FindAllString(text, -1) {
		n, _ := strconv.ParseInt(d, 10, 64) // the highest value if there are too many digits
		numbers = append(numbers, n)
	}
	return numbers
}

// compare returns -1 if the names say that n is older than other, 1 if they say that it is newer, and 0
// if they say nothing.
func (n logName) compare(other logName) int {
	switch {
	case n.isRotationOf(other):
		return -1
	case other.isRotationOf(n):
		return 1
	case n.shape != other.shape:
		return 0
	}
	monthFirst, dayFirst := n.compareNumbers(n.numbers, other.numbers), n.compareNumbers(n.dayFirst, other.dayFirst)
	return cmp.Compare(monthFirst+dayFirst, 0)
}

func (n logName) compareNumbers(a, b []int64) int {
	if len(a) == 0 || len(a) != len(b) {
		return 0
	}
	last := len(a) - 1
	if n.backwards {
		return cmp.Or(slices.Compare(a[:last], b[:last]), cmp.Compare(b[last], a[last]))
	}
	return slices.Compare(a, b)
}

// isRotationOf reports whether n is the name of the running log with a number or a date added.
func (n logName) isRotationOf(running logName) bool {
	name, base := path.Base(n.plain), path.Base(running.plain)
	if n.family != running.family || len(name) <= len(base) || path.Base(n.shape) == path.Base(running.shape) {
		return false
	}
	same := len(commonPrefix(name, base))
	return strings.HasSuffix(name, base[same:])
}

func commonPrefix(a, b string) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// family tells which files a reader would take for logs of the series, from the names of those that are.
type family struct {
	names  map[string]bool
	dirs   map[string]bool
	prefix string // of all base names; it keeps worker-1.log and worker-2.log apart
}

func (f *family) add(n logName) {
	own := path.Base(n.plain)
	if at := changing.FindStringIndex(own); at != nil {
		own = own[:at[0]]
	}
	if f.names == nil {
		f.names, f.dirs, f.prefix = map[string]bool{}, map[string]bool{".": true}, own
	}
	f.names[n.family], f.dirs[path.Dir(n.shape)], f.prefix = true, true, commonPrefix(f.prefix, own)
}

func (f *family) has(n logName) bool {
	return f.names[n.family] && f.isBeside(n) && strings.HasPrefix(path.Base(n.plain), f.prefix)
}

func (f *family) isBeside(n logName) bool { return f.dirs[path.Dir(n.shape)] }
