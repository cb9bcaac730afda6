// Package logname is the only reader of the names that rotations give to logs. Nobody signs a name, so
// a [Scheme] orders two names only if all plausible readings agree, and otherwise answers [Unknown].
package logname

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

var (
	digits = regexp.MustCompile(`\d+`)
	// number is a number with the separator before it.
	number = regexp.MustCompile(`[._T: -]?\d+Z?`)
	// word is a word after a separator, which may be a month or a weekday.
	word = regexp.MustCompile(`[._-][A-Za-z]{3,9}`)
	// yearless is the last number of a name, or its last pairs of digits, as in 12-31.
	yearless = regexp.MustCompile(`(?:^|\D)(\d\d(?:[._T:-]\d\d)+|\d+)\D*$`)
)

// readings are the ways to read a date. Each expression matches at the first digit of a date, and order
// lists its groups from the most significant one.
var readings = [...]struct {
	date  *regexp.Regexp
	order []int
}{
	{regexp.MustCompile(`^` + year + gap + month + `(?:` + gap + day + `(\d{2,9})?)?` + end), []int{1, 2, 3, 4}},
	{regexp.MustCompile(`^` + day + gap + month + gap + year + `(\d{4}|\d{6})?` + end), []int{3, 2, 1, 4}},
	{regexp.MustCompile(`^` + month + gap + day + gap + year + `(\d{4}|\d{6})?` + end), []int{3, 1, 2, 4}},
	// This is a year before any numbers, such as a week, or the time since 1970.
	{regexp.MustCompile(`^(?:` + year + `[._/-]W?(\d{1,3})|(1[5-9]\d{8}(?:\d{3})*))` + end), []int{1, 2, 3}},
}

const (
	year  = `((?:19|20)\d\d)`
	month = `(0[1-9]|1[0-2])`
	day   = `(0[1-9]|[12]\d|3[01])`
	gap   = `[._/-]?`
	end   = `(?:\D|$)`
)

// Kind is equal for the names that one rotation gives.
type Kind struct {
	Family string // the base name without what a rotation has added
	Dated  bool   // the name has a date with a year, or its directory has

	prefix string // before a number that is no date
}

// Name is the path of a file, as far as it says something about the order of logs.
type Name struct {
	Kind
	Dir   string
	Usual loglink.Numbering // how its counter goes unless a recorder says otherwise; empty without a counter

	base string                 // without the suffix of a compression
	keys [len(readings)][]int64 // its numbers, the most significant first; nil if a reading does not apply
	run  run                    // zero if it is Dated

	isCompressed bool
}

// Parse reads a path.
func Parse(file string) Name {
	isCompressed := file != Uncompressed(file)
	file = filepath.ToSlash(Uncompressed(file))
	n := Name{Dir: path.Dir(file), base: word.ReplaceAllStringFunc(path.Base(file), numberMonth), isCompressed: isCompressed}
	start := n.readDate(n.base)
	last := yearless.FindStringSubmatchIndex(n.base)
	switch {
	case n.Dated:
	case last != nil:
		start = last[2]
		n.prefix, n.keys[0] = n.base[:start], numbersIn(n.base[start:])
	default:
		start = len(n.base)
	}
	if start < len(n.base) {
		n.Family = strings.TrimRight(n.base[:start], "._ -") + number.ReplaceAllString(n.base[start:], "")
		n.Usual = usualNumbering(n.base, start, last[2], last[3])
	} else {
		n.Family = word.ReplaceAllStringFunc(n.base, dropWeekday)
	}
	if date := datedDirectory.FindString("/" + n.Dir); date != "" && !n.Dated {
		n.Dated, n.prefix, n.keys[0] = true, "", append(numbersIn(date), n.keys[0]...)
	}
	if !n.Dated {
		n.run = runOf(n.Dir)
	}
	return n
}

// readDate sets the keys from the first date in a text, and returns where that date begins.
func (n *Name) readDate(text string) int {
	for _, run := range digits.FindAllStringIndex(text, -1) {
		rest := text[run[0]:]
		for i, r := range readings {
			groups := r.date.FindStringSubmatch(rest)
			if groups == nil {
				continue
			}
			for _, group := range r.order {
				n.keys[i] = append(n.keys[i], numbersIn(groups[group])...)
			}
			n.Dated, n.keys[i] = true, append(n.keys[i], numbersIn(rest[len(groups[0]):])...)
		}
		if n.Dated {
			return run[0]
		}
	}
	return 0
}

// usualNumbering applies protocol §9.10 to the last number of a name, which is name[from:to]. That is no
// counter if it is long, or directly continues the date that begins at start.
func usualNumbering(name string, start, from, to int) loglink.Numbering {
	continuesDate := from > start && digits.MatchString(name[max(start, from-3):from])
	switch {
	case to-from > 4 || continuesDate:
		return ""
	case strings.HasSuffix(name[:from], "."):
		return loglink.Descending
	}
	return loglink.Ascending
}

func numbersIn(text string) (numbers []int64) {
	for _, d := range digits.FindAllString(text, -1) {
		n, _ := strconv.ParseInt(d, 10, 64) // the highest value if there are too many digits
		numbers = append(numbers, n)
	}
	return numbers
}

// spells reports whether a word after its separator is an English name, or the first three letters of it.
func spells(word, name string) bool {
	return strings.EqualFold(word[1:], name) || strings.EqualFold(word[1:], name[:3])
}

func numberMonth(word string) string {
	for m := time.January; m <= time.December; m++ {
		if spells(word, m.String()) {
			return fmt.Sprintf("%s%02d", word[:1], m)
		}
	}
	return word
}

func dropWeekday(word string) string {
	for d := time.Sunday; d <= time.Saturday; d++ {
		if spells(word, d.String()) {
			return ""
		}
	}
	return word
}

// IsRotated reports whether the name has a number, a date or a weekday that a rotation may have added.
func (n Name) IsRotated() bool { return n.Dated || n.Family != n.base }

// IsRotationOf reports whether a rotation would give this name to a running log.
func (n Name) IsRotationOf(log Name) bool {
	if n.base == log.base {
		return n.Dated && !log.Dated
	}
	isSeparated := n.prefix == "" || strings.TrimRight(n.prefix, "._ -") != n.prefix // unlike app2.log
	return n.Family == log.base && isSeparated && (!log.Dated || n.Dir == log.Dir)
}

// IsPartOf reports whether the name adds a counter or a time to the dated name of a log, before or after its extension.
// That alone gives no order: Log4j 2 renames each full file to a part, whereas winston goes on in the next part.
func (n Name) IsPartOf(log Name) bool { return n.addedTo(log) != "" }

// addedTo returns what follows the stem of a log's name in the name of its part, or "" for any other name.
func (n Name) addedTo(log Name) string {
	if !n.Dated || n.Kind != log.Kind || n.Dir != log.Dir || len(n.base) <= len(log.base) {
		return ""
	}
	stem := log.base
	if extension := path.Ext(stem); !digits.MatchString(extension) {
		stem = strings.TrimSuffix(stem, extension)
	}
	added, hasStem := strings.CutPrefix(n.base, stem)
	if !hasStem || !strings.ContainsAny(added[:1], "._- ") {
		return ""
	}
	return added
}

// wasRenamedFrom reports whether the name is that of a part which is older than the log. A program adds a second date
// only when it renames a file, as lumberjack does, and it compresses no part while an older one stays uncompressed.
func (n Name) wasRenamedFrom(log Name) bool {
	added := n.addedTo(log)
	return added != "" && (n.isCompressed && !log.isCompressed || Parse(added).Dated)
}

// IsBeside reports whether two names are in one directory, or in two that differ only in their dates.
func (n Name) IsBeside(other Name) bool {
	if n.IsOfOtherRun(other) {
		return true
	}
	parent, isDated := Undated("/" + n.Dir)
	otherParent, otherIsDated := Undated("/" + other.Dir)
	return parent == otherParent && isDated == otherIsDated
}

// IsDatedBefore reports whether the name has a date that is before the day of t in each reading.
func (n Name) IsDatedBefore(t time.Time) bool {
	day := []int64{int64(t.Year()), int64(t.Month()), int64(t.Day())}
	return n.Dated && !slices.ContainsFunc(n.keys[:], func(key []int64) bool { return slices.Compare(key, day) >= 0 })
}
