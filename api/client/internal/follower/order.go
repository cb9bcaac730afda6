package follower

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// yearFirst matches the first number of a name that sorts by its date: a year, or the seconds since 1970.
var yearFirst = regexp.MustCompile(`^(?:(?:19|2\d)\d\d\d*|1\d{9,})$`)

// numbered is a file with the numbers in its name that a rotation has chosen.
type numbered struct {
	listed
	numbers []string
}

// compareNumbers compares numbers of any length by their value.
func compareNumbers(a, b numbered) int {
	return slices.CompareFunc(a.numbers, b.numbers, func(x, y string) int {
		x, y = strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
		return cmp.Or(cmp.Compare(len(x), len(y)), cmp.Compare(x, y))
	})
}

func compareTimes(a, b numbered) int { return a.ModTime().Compare(b.ModTime()) }

// sortByAge puts the oldest file first. The times of the files give the order, and the names correct it
// among those of one scheme, because a compression may have changed a time.
func (n naming) sortByAge(files []listed) {
	slices.SortStableFunc(files, func(a, b listed) int { return a.ModTime().Compare(b.ModTime()) })
	places, schemes := map[shape][]int{}, map[shape][]numbered{}
	for i, f := range files {
		s := n.shapeOf(f.path)
		numbers := digits.FindAllString(batchfile.UncompressedName(filepath.Base(f.path))[len(s.Prefix):], -1)
		if len(numbers) > 0 && yearFirst.MatchString(numbers[0]) {
			s.Rest = "0 with a date: " + s.Rest // app.log.1 and app.log.20260301 are two schemes
		}
		places[s], schemes[s] = append(places[s], i), append(schemes[s], numbered{f, numbers})
	}
	for s, scheme := range schemes {
		for i, f := range sortScheme(scheme) {
			files[places[s][i]] = f.listed
		}
	}
}

// sortScheme sorts files whose names have one shape, and which are in the order of their times.
func sortScheme(byTime []numbered) []numbered {
	rising := slices.Clone(byTime)
	slices.SortStableFunc(rising, compareNumbers)
	switch numbers := byTime[0].numbers; {
	case len(numbers) > 0 && yearFirst.MatchString(numbers[0]):
		return rising
	case len(numbers) != 1: // such as a date with the year last, and a counter
		slices.SortStableFunc(rising, compareTimes)
		return rising
	}
	falling := slices.Clone(rising) // logrotate gives the highest number to the oldest file, and Log4j to the newest
	slices.Reverse(falling)
	for _, agrees := range []func([]numbered) bool{timesAgree, timesAgreeApartFromCompression} {
		for _, order := range [][]numbered{falling, rising} {
			if agrees(order) {
				return order
			}
		}
	}
	return byTime
}

func timesAgree(files []numbered) bool { return slices.IsSortedFunc(files, compareTimes) }

func timesAgreeApartFromCompression(files []numbered) bool {
	isPlain := func(f numbered) bool { return f.path == batchfile.UncompressedName(f.path) }
	isCompressed := func(f numbered) bool { return !isPlain(f) }
	return timesAgree(slices.DeleteFunc(slices.Clone(files), isPlain)) && timesAgree(slices.DeleteFunc(slices.Clone(files), isCompressed))
}

// numberingOfFiles compares the name of the file that was recorded last with those of the older files.
// It returns the numbering that this name suggests, and the one on which all files agree. Each may be empty.
func (c *catalog) numberingOfFiles() (usual, seen loglink.Numbering) {
	last := c.lastRecorded()
	if last == nil || last.isGone() {
		return "", ""
	}
	newest := parseLogName(last.Path, "")
	for _, e := range c.Entries {
		if newest.Usual == "" || e.Waiting || e.isGone() || e.Text.Length == 0 {
			continue
		}
		numbering := parseLogName(e.Path, "").NumberingTo(newest)
		if numbering != "" && seen != "" && numbering != seen {
			return newest.Usual, ""
		}
		seen = cmp.Or(seen, numbering)
	}
	return newest.Usual, seen
}

// learnNumbering needs a recent scan between two logs.
func (c *catalog) learnNumbering() {
	usual, seen := c.numberingOfFiles()
	if seen == "" || c.Numberings[usual] != "" {
		return
	}
	if c.Numberings == nil {
		c.Numberings = map[loglink.Numbering]loglink.Numbering{}
	}
	c.Numberings[usual] = seen
}

// unusualNumbering returns the numbering that a start has to state, because the names suggest the other one.
func (c *catalog) unusualNumbering() loglink.Numbering {
	switch {
	case c.Numberings[loglink.Descending] == loglink.Ascending:
		return loglink.Ascending
	case c.Numberings[loglink.Ascending] == loglink.Descending:
		return loglink.Descending
	}
	return ""
}

// precedesTargets reports whether the name of a file is older than the first known target of the log's
// link. Such files are never renamed, so their counters ascend.
func (n naming) precedesTargets(path string) bool {
	if len(n.Paths) < 2 {
		return false
	}
	name, first := parseLogName(path, loglink.Ascending), parseLogName(n.Paths[1], loglink.Ascending)
	return name.Shape == first.Shape && name.Compare(first) < 0
}
