package follower

import (
	"cmp"
	"slices"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// named is a file with what its name says.
type named struct {
	listed
	name logname.Name
}

func compareTimes(a, b named) int { return a.ModTime().Compare(b.ModTime()) }

// sortByAge puts the oldest file first. The times of the files give the order, and the names correct it
// among those of one rotation, because a compression may have changed a time.
func sortByAge(files []listed) {
	slices.SortStableFunc(files, func(a, b listed) int { return a.ModTime().Compare(b.ModTime()) })
	places, kinds := map[logname.Kind][]int{}, map[logname.Kind][]named{}
	for i, f := range files {
		name := logname.Parse(f.path)
		places[name.Kind] = append(places[name.Kind], i)
		kinds[name.Kind] = append(kinds[name.Kind], named{f, name})
	}
	for kind, byTime := range kinds {
		for i, f := range sortKind(byTime) {
			files[places[kind][i]] = f.listed
		}
	}
}

// sortKind sorts the files of one rotation, which are in the order of their times. Those times decide in
// which direction a counter goes: logrotate gives the highest number to the oldest file, and Log4j to the newest.
// They also decide whether a dated file comes before or after its parts.
func sortKind(byTime []named) []named {
	var names []logname.Name
	for _, f := range byTime {
		names = append(names, f.name)
	}
	byName := func(numbering loglink.Numbering) ([]named, bool) {
		files := slices.Clone(byTime)
		return files, logname.Sort(logname.NewScheme(numbering, names...), files, func(f named) logname.Name { return f.name })
	}
	rising, isOrdered := byName(loglink.Ascending)
	falling, _ := byName(loglink.Descending)
	tests := []func([]named) bool{timesAgree}
	if isOrdered {
		tests = append(tests, timesAgreeApartFromCompression)
	}
	for _, agrees := range tests {
		for _, order := range [][]named{falling, rising, partsFirst(rising)} {
			if agrees(order) {
				return order
			}
		}
	}
	if isOrdered && (names[0].Dated || logname.DifferInShortDate(names)) {
		return rising
	}
	return byTime
}

// partsFirst moves each file behind its parts, which is the order of a program that renames its full files. A
// compressed file stays before an uncompressed part, in which its program has gone on.
func partsFirst(rising []named) []named {
	files := slices.Clone(rising)
	for i := 1; i < len(files); i++ {
		hasGoneOn := isCompressed(files[i-1]) && !isCompressed(files[i])
		if files[i].name.IsPartOf(files[i-1].name) && !hasGoneOn {
			files[i-1], files[i] = files[i], files[i-1]
		}
	}
	return files
}

func isCompressed(f named) bool { return f.path != logname.Uncompressed(f.path) }

func timesAgree(files []named) bool { return slices.IsSortedFunc(files, compareTimes) }

func timesAgreeApartFromCompression(files []named) bool {
	isPlain := func(f named) bool { return !isCompressed(f) }
	return timesAgree(slices.DeleteFunc(slices.Clone(files), isPlain)) && timesAgree(slices.DeleteFunc(slices.Clone(files), isCompressed))
}

// numberingOfFiles compares the name of the file that was recorded last with those of the older files.
// It returns the numbering that this name suggests, and the one on which all files agree. Each may be empty.
func (c *catalog) numberingOfFiles() (usual, seen loglink.Numbering) {
	last := c.lastRecorded()
	if last == nil || last.isGone() {
		return "", ""
	}
	newest := logname.Parse(last.Path)
	for _, e := range c.Entries {
		if newest.Usual == "" || e.Waiting || e.isGone() || e.Text.Length == 0 {
			continue
		}
		numbering := logname.NumberingOf(logname.Parse(e.Path), newest)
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
	if c.risesToNext() {
		usual, seen = loglink.Descending, loglink.Ascending
	}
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
	return isNamedOlder(path, n.Paths[1], loglink.Ascending)
}

// isNamedOlder reports whether two files have names of one rotation, in which the first is the older one.
func isNamedOlder(path, other string, numbering loglink.Numbering) bool {
	a, b := logname.Parse(path), logname.Parse(other)
	return a.Kind == b.Kind && logname.NewScheme(numbering, a, b).Compare(a, b) == logname.Older
}
