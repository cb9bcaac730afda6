package follower

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// matchKind is what a new match of a pattern is to the series.
type matchKind int

const (
	nextLog  matchKind = iota // it ends the present log
	olderLog                  // it is not recorded
	stray                     // it is no file of this log
)

// match is what classify knows about a file.
type match struct {
	path     string
	modified time.Time
	length   int64  // of its text
	copyOf   string // the path of another match that begins with that text, or ""
}

func matchOf(f listed) match { return match{path: f.path, modified: f.ModTime(), length: f.Size()} }

// presentLog is what classify knows about the log that is being recorded.
type presentLog struct {
	match
	isGone     bool
	begun      stamp    // of its file when the follower began it, or zero
	plainPaths []string // under which the program has written the log before
	precedes   func(path, other string) bool
}

// classify decides what a new match of a pattern is.
//
// While the present file has a date, a match is a stray if it is a copy of a known log, or if its name has no date and is
// not the log's plain name. Otherwise the dates in the names decide, except that a file whose name sorts earlier is the next
// log if it was modified after the present one, on the day that its name says. Where the names leave a doubt, a file is the
// next log unless it was last modified before the present one was begun.
func classify(f match, present presentLog) matchKind {
	name := logname.Parse(f.path)
	hasDate := logname.Parse(present.path).HasDate()
	namesDecide := hasDate && !present.isGone
	switch {
	case hasDate && !name.HasDate() && !present.couldRotateTo(f.path):
		return stray
	case hasDate && present.isCopy(f):
		return stray
	case namesDecide && present.precedes(present.path, f.path):
		return nextLog
	case namesDecide && present.precedes(f.path, present.path):
		if f.modified.After(present.modified) && name.IsDatedOn(f.modified) {
			return nextLog
		}
		return olderLog
	case present.begun != stamp{} && stamp{Modified: f.modified.UnixNano()}.isOlder(present.begun):
		return olderLog
	}
	return nextLog
}

// couldRotateTo reports whether the log's program could have chosen a name. That is the plain name, one that differs from
// the present name in its numbers, or one of the same length with digits, because a random part may or may not look like a date.
func (p presentLog) couldRotateTo(path string) bool {
	own, name := logname.Parse(p.path), logname.Parse(path)
	ownBase, base := filepath.Base(logname.Uncompressed(p.path)), filepath.Base(logname.Uncompressed(path))
	isPlain := base == own.Family || slices.Contains(p.plainPaths, path)
	mayBeRandom := len(base) == len(ownBase) && strings.ContainsAny(base, "0123456789")
	return isPlain || base != ownBase && (name.Kind == own.Kind || mayBeRandom)
}

// isCopy tells a copy from a new log that repeats a text by chance. A new day may have an earlier day's text, and any new
// file of the log may begin with the same short heading.
func (p presentLog) isCopy(f match) bool {
	if f.copyOf == "" || f.length == 0 {
		return false
	}
	name := logname.Parse(f.path)
	isNewDay := name.IsDatedAfter(logname.Parse(f.copyOf))
	if p.couldRotateTo(f.path) {
		return !isNewDay && f.length >= markBytes
	}
	return !isNewDay || !name.IsDatedAfter(logname.Parse(p.path))
}

// asPresent describes a file for classify while no log is being recorded yet.
func asPresent(f listed, plainPaths []string) presentLog {
	return presentLog{match: matchOf(f), plainPaths: plainPaths, precedes: func(path, other string) bool { return isNamedOlder(path, other, "") }}
}

// sortMatches is sortByAge for a pattern. It moves a file with a wrong date in the future before those that have followed it.
func sortMatches(files []listed) {
	sortByAge(files)
	for i := 1; i < len(files); i++ {
		if !files[i-1].ModTime().After(files[i].ModTime()) || !isDatedAhead(files[i]) {
			continue
		}
		for at := i; at > 0 && classify(matchOf(files[at-1]), asPresent(files[at], nil)) == nextLog; at-- {
			if !files[at-1].ModTime().After(files[at].ModTime()) {
				break
			}
			files[at-1], files[at] = files[at], files[at-1]
		}
	}
}

func isDatedAhead(f listed) bool { return logname.Parse(f.path).IsDatedAhead(f.ModTime()) }
