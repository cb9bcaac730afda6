package logname

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// shortDate is a date whose year has two digits, perhaps with an hour, as in the u_ex270301.log of IIS.
	shortDate = regexp.MustCompile(`(?:^|\D)\d\d` + month + day + `(?:\d\d)?` + end)
	// numbers is a run of numbers, such as a date with a time and a counter.
	numbers = regexp.MustCompile(`\d+(?:[._T: -]W?\d+)*Z?`)
	// longNumber has at least two digits, as each part of a date has.
	longNumber = regexp.MustCompile(`\d\d+`)
	// datedElements are the directories in a path with slashes that are a date together.
	datedElements = regexp.MustCompile(`/(?:20\d\d(?:[-_./]?\d\d){0,4}|\d\d[-_.]\d\d[-_.]20\d\d)/`)
	// wildcards are those that one can replace, because only separators lie between them.
	wildcards = regexp.MustCompile(`\*(?:[._-]\*)+`)
	// lastCounter is a counter after the extension.
	lastCounter = regexp.MustCompile(`\.\d+$`)
)

// HasDate is like Dated, but also accepts a year of two digits.
func (n Name) HasDate() bool { return n.Dated || shortDate.MatchString(n.base) }

// DifferInShortDate reports whether the first of some names has a date with a year of two digits, and another name does not
// have that date. Digits that all names share may be anything, such as the number of a host.
func DifferInShortDate(names []Name) bool {
	date := shortDate.FindString(names[0].base)
	return date != "" && slices.ContainsFunc(names, func(n Name) bool { return !strings.Contains(n.base, strings.TrimRight(date, "._-")) })
}

// PatternFor returns a path with * in place of what may be its date, or "" if it has no such part. isDated is
// false if that part may as well be something else, like the number in web-01.log.
func PatternFor(file string) (pattern string, isDated bool) {
	dir, base := filepath.Split(file)
	dir = datedElements.ReplaceAllStringFunc("/"+filepath.ToSlash(dir), func(date string) string {
		return strings.Repeat("/*", strings.Count(date, "/")-1) + "/"
	})[1:]
	isDated = Parse(file).HasDate()

	hasWeekday := false
	undated := word.ReplaceAllStringFunc(base, func(w string) string {
		if dropWeekday(w) != "" {
			return numberMonth(w)
		}
		hasWeekday = true
		return w[:1] + "*"
	})
	var name Name
	start := name.readDate(undated)
	hasDate := name.Dated
	if at := longNumber.FindStringIndex(undated); !hasDate && at != nil && !hasWeekday && !strings.Contains(dir, "*") {
		start = at[0]
		hasDate = true
	}
	if hasDate {
		rest := undated[start+len(numbers.FindString(undated[start:])):]
		undated = undated[:start] + "*" + lastCounter.ReplaceAllString(rest, "*")
	}
	pattern = filepath.FromSlash(dir) + wildcards.ReplaceAllString(undated, "*")
	if strings.Count(pattern, "*") == strings.Count(file, "*") {
		return "", false
	}
	return pattern, isDated || hasWeekday
}
