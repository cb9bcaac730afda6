package logname

import (
	"regexp"
	"strings"
)

// runDirectory matches a path up to its last date, with the time that may follow it.
var runDirectory = regexp.MustCompile(`^(.*\D|)(20\d\d` + gap + month + gap + day + `(?:[._/T -]?\d\d(?:[._:/-]?\d\d){0,2})?)` + end)

// run is the start of a program that makes a directory each time, as in runs/2027-03-14.09-15-00 or run-20270314T091500.
//
// It only orders the names in different directories, and does not make a name [Kind.Dated]. A log often lies in one such
// directory with all its rotated files, whose names then have to be read as anywhere else.
type run struct {
	parent string // the path before the date
	digits string // of the date and the time; "" if the directory has none
}

func runOf(dir string) run {
	groups := runDirectory.FindStringSubmatch(dir)
	if groups == nil {
		return run{}
	}
	return run{parent: groups[1], digits: strings.Join(digits.FindAllString(groups[2], -1), "")}
}

// IsOfOtherRun reports whether two names are those of one log in the directories of two runs.
func (n Name) IsOfOtherRun(other Name) bool {
	isLike := n.run.parent == other.run.parent && len(n.run.digits) == len(other.run.digits)
	return isLike && n.run != other.run && n.Family == other.Family
}
