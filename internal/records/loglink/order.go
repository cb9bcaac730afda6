package loglink

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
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
	twoDigits   = regexp.MustCompile(`\d\d\D*$`)
	year        = regexp.MustCompile(`20\d\d`)
	// stamp is a number or a date that a rotation may have added to a name.
	stamp = regexp.MustCompile(`[._-]\d+(?:[._T:-]\d+)*Z?`)
	// counter is a last number that is neither a year nor a part of a date.
	counter = regexp.MustCompile(`(?:^|\D\D|[^\d._T:-]|^\D)(\d{1,3}|(?:1[0-8]|[03-9]\d)\d\d)\D*$`)
	// yearLast is a date such as 03-01-2026, which may have the day or the month first.
	yearLast = regexp.MustCompile(`(^|\D)(\d\d)[._-](\d\d)[._-]((?:19|20)\d\d)(\D|$)`)
	// yearFirst is a date such as 2026-03-01 or 20260301.
	yearFirst = regexp.MustCompile(`(?:^|\D)(20\d\d)[._-]?(0[1-9]|1[0-2])[._-]?([0-3]\d)(?:\D|$)`)
)

// LogName is the path of a log, as far as it says something about the order of the logs.
type LogName struct {
	Plain  string    // the path with slashes, without the suffix of a compression
	Shape  string    // Plain without its numbers
	Family string    // the base name without what rotations add
	Usual  Numbering // what its form suggests; empty if it has no counter

	day       string // the date in its base name, if that begins with the year
	numbers   []int64
	dayFirst  []int64 // the same if a date that ends with the year begins with the day
	backwards bool    // the last number is lower in a newer file
}

// ParseLogName reads a path with slashes. numbering may be empty.
func ParseLogName(relative string, numbering Numbering) LogName {
	n := LogName{Plain: compression.ReplaceAllString(relative, "")}
	n.Shape = digits.ReplaceAllString(n.Plain, "0")
	n.Family = stamp.ReplaceAllString(path.Base(n.Plain), "")
	n.numbers = numbersOf(yearLast.ReplaceAllString(n.Plain, "$1$4-$2-$3$5"))
	n.dayFirst = numbersOf(yearLast.ReplaceAllString(n.Plain, "$1$4-$3-$2$5"))
	if date := yearLast.FindStringSubmatch(n.Plain); date != nil && date[2] > "12" {
		n.numbers = nil
	} else if date != nil && date[3] > "12" {
		n.dayFirst = nil
	}
	if at := counter.FindStringSubmatchIndex(n.Plain); at != nil {
		n.Usual = Ascending
		if strings.HasSuffix(n.Plain[:at[2]], ".") {
			n.Usual = Descending
		}
		n.backwards = cmp.Or(numbering, n.Usual) == Descending
	}
	if date := yearFirst.FindStringSubmatch(path.Base(n.Plain)); date != nil {
		n.day = strings.Join(date[1:], "")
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

// Compare returns -1 if the names say that n is older than other, 1 if they say that it is newer, and 0
// if they say nothing.
func (n LogName) Compare(other LogName) int {
	switch {
	case n.isRotationOf(other):
		return -1
	case other.isRotationOf(n):
		return 1
	case n.Shape != other.Shape && n.Family == other.Family && n.day != "" && other.day != "":
		return cmp.Compare(n.day, other.day)
	case n.Shape != other.Shape:
		return 0
	}
	monthFirst, dayFirst := n.compareNumbers(n.numbers, other.numbers), n.compareNumbers(n.dayFirst, other.dayFirst)
	return cmp.Compare(monthFirst+dayFirst, 0)
}

// HasDate reports whether the name has a date that begins with the year.
func (n LogName) HasDate() bool { return n.day != "" }

// IsRotated reports whether the name has a number or a date that a rotation may have added.
func (n LogName) IsRotated() bool { return path.Base(n.Plain) != n.Family }

// MayWrap reports whether the name may be a date or a time without a year, such as app-31.log.
func (n LogName) MayWrap() bool {
	return !n.backwards && twoDigits.MatchString(n.Plain) && !year.MatchString(n.Plain)
}

// IsDatedBefore reports whether the name has a date that begins with the year, and is before the day of t in UTC.
func (n LogName) IsDatedBefore(t time.Time) bool {
	return n.day != "" && n.day < t.UTC().Format("20060102")
}

func (n LogName) compareNumbers(a, b []int64) int {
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
func (n LogName) isRotationOf(running LogName) bool {
	name, base := path.Base(n.Plain), path.Base(running.Plain)
	if n.Family != running.Family || len(name) <= len(base) || path.Base(n.Shape) == path.Base(running.Shape) {
		return false
	}
	same := 0
	for same < len(base) && name[same] == base[same] {
		same++
	}
	return strings.HasSuffix(name, base[same:])
}

// NumberingTo returns the numbering in which n is older than newer. It is empty unless the two names
// differ only in their counters.
func (n LogName) NumberingTo(newer LogName) Numbering {
	last := len(n.numbers) - 1
	switch {
	case n.Usual == "" || n.Usual != newer.Usual || n.Shape != newer.Shape || last < 0 || len(newer.numbers) != last+1:
	case !slices.Equal(n.numbers[:last], newer.numbers[:last]):
	case n.numbers[last] < newer.numbers[last]:
		return Ascending
	case n.numbers[last] > newer.numbers[last]:
		return Descending
	}
	return ""
}
