package audit

import (
	"cmp"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

func (l *log) isIdentical(other *log) bool { return other.outline != nil && other.text == l.text }

// neighbours has the nearest files before and after a log that their content alone identifies. Either
// may be nil.
type neighbours struct{ before, after *logFile }

// findNeighbours sets the neighbours of each log from the files that are paired so far.
func (s *series) findNeighbours() {
	var before, after *logFile
	for _, l := range s.logs {
		l.neighbours.before = before
		before = cmp.Or(l.file, before)
	}
	for _, l := range slices.Backward(s.logs) {
		l.neighbours.after = after
		after = cmp.Or(l.file, after)
	}
}

// enclose reports whether the name of a file fits between those of the neighbours.
func (n neighbours) enclose(f *logFile) bool {
	inOrder := func(a, b *logFile) bool { return a == nil || b == nil || a.name.Compare(b.name) <= 0 }
	if !inOrder(n.before, n.after) { // The names wrap around here.
		return inOrder(n.before, f) || inOrder(f, n.after)
	}
	return inOrder(n.before, f) && inOrder(f, n.after)
}

// reclaimFiles serves an auditor who has not been given the newest logs. If one of those is identical
// to a log of the range, pair may have given it that log's file. This moves such files back, in their
// order, and warns that they could belong to either log.
func (s *series) reclaimFiles() {
	if newest := s.logs[len(s.logs)-1].file; newest != nil && !newest.name.IsRotated() {
		return
	}
	var about Finding
	for i := s.lo; i <= s.hi; i++ {
		l := s.logs[i]
		hasItsFile := func(later *log) bool {
			return later.file != nil && later.file.text == l.text && l.isIdentical(later) && l.neighbours.enclose(later.file)
		}
		maySpareIt := func(later *log) bool { return later.neighbours.after == nil && hasItsFile(later) }
		if l.outline == nil || l.file != nil || !slices.ContainsFunc(s.logs[s.hi+1:], maySpareIt) {
			continue
		}
		later := s.logs[i+slices.IndexFunc(s.logs[i:], hasItsFile)]
		l.file, later.file = later.file, nil
		about = s.about(i)
		about.Other = later.path
	}
	if about.File != "" {
		s.add(record.Valid, CodeLogAmbiguous, about)
	}
}

// checkAmbiguousFiles looks for the removals that are hidden when a log of the range takes the file of
// an identical log before the range.
func (s *series) checkAmbiguousFiles() {
	for i := s.lo; i <= s.hi; i++ {
		if s.logs[i].file != nil {
			s.checkAmbiguousFile(i)
		}
	}
}

// checkAmbiguousFile warns if an identical log before the range has no file. Among identical logs, pair
// leaves the oldest without a file, whichever file was removed. Retention explains that only if all
// older files are gone too.
func (s *series) checkAmbiguousFile(i int) {
	l := s.logs[i]
	oldest := slices.IndexFunc(s.logs, func(l *log) bool { return l.file != nil })
	for j := i - 1; j > oldest; j-- {
		switch earlier := s.logs[j]; {
		case l.isIdentical(earlier) && j >= s.lo:
			return // That log has the finding, if there is one.
		case l.isIdentical(earlier) && earlier.file == nil:
			about := s.about(i)
			about.Other = earlier.path
			s.add(record.Valid, CodeLogAmbiguous, about)
			return
		case !l.isIdentical(earlier) && earlier.file != nil && earlier.file.name.Compare(l.file.name) < 0:
			return // The file's name is too new for any log before that one.
		}
	}
}
