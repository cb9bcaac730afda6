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
	mayWrap := n.before != nil && n.after == nil && n.before.name.MayWrap() && f.name.MayWrap()
	if mayWrap || !inOrder(n.before, n.after) { // The names may start again here.
		return inOrder(n.before, f) || inOrder(f, n.after)
	}
	return inOrder(n.before, f) && inOrder(f, n.after)
}

// orderIdentical sorts the files of identical logs between the same neighbours by name. A changed file is
// paired last, so it would otherwise go to the oldest of them, whichever log was changed.
func (s *series) orderIdentical() {
	type group struct {
		text digest
		neighbours
	}
	groups := map[group][]*log{}
	for _, l := range s.logs {
		if l.file != nil && !l.erased && l.neighbours.enclose(l.file) {
			key := group{l.text, l.neighbours}
			groups[key] = append(groups[key], l)
		}
	}
	for _, logs := range groups {
		var files []*logFile
		for _, l := range logs {
			files = append(files, l.file)
		}
		slices.SortStableFunc(files, func(a, b *logFile) int { return a.name.Compare(b.name) })
		for i, l := range logs {
			l.file = files[i]
		}
	}
}

// laterHolder returns a log after the range that may have taken the file of l, or nil. That happens if
// the two are identical and the auditor has not been given the newest logs.
func (s *series) laterHolder(l *log) *log {
	newest := s.logs[len(s.logs)-1].file
	isInItsPlace := func(f *logFile) bool { return !f.used && s.family.has(f.name) && l.neighbours.enclose(f) }
	if newest != nil && !newest.name.IsRotated() || slices.ContainsFunc(s.files, isInItsPlace) {
		return nil
	}
	var holders []*log
	for _, later := range s.logs[s.hi+1:] {
		if later.file != nil && later.file.text == l.text && later.neighbours.after == nil && l.neighbours.enclose(later.file) {
			holders = append(holders, later)
		}
	}
	missing := 0
	for _, other := range s.checked() {
		if other.file == nil && l.isIdentical(other) {
			missing++
		}
	}
	if len(holders) < missing {
		return nil
	}
	return holders[0]
}

// addWithoutFile reports a log of the range that has a receipt file, but no file with its lines.
func (s *series) addWithoutFile(l *log, about Finding) {
	if holder := s.laterHolder(l); holder != nil {
		about.File, about.Other = holder.file.path, holder.path
		s.add(record.NotProved, CodeLogAmbiguous, about)
	} else {
		s.addMissing(about)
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
