package audit

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// checkIdenticalLogs looks for the removals and swaps that are hidden when a log of the range takes
// the file of an identical log outside the range.
func (s *series) checkIdenticalLogs() {
	for i := s.lo; i <= s.hi; i++ {
		if l := s.logs[i]; l.file != nil {
			s.checkAmbiguousFile(i)
			if slices.ContainsFunc(s.logs[:s.lo], l.isIdentical) || slices.ContainsFunc(s.logs[s.hi+1:], l.isIdentical) {
				s.checkDistantNames(i)
			}
		}
	}
}

func (l *log) isIdentical(other *log) bool { return other.outline != nil && other.text == l.text }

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

// checkDistantNames compares the name of a log's file with those of all other logs, unless names are
// in doubt already. checkNames compares only neighbours, because names may wrap around, as the days
// of a month do.
func (s *series) checkDistantNames(i int) {
	if slices.ContainsFunc(s.findings, func(f Finding) bool { return f.Code == CodeLogMisnamed }) {
		return
	}
	for j, other := range s.logs {
		earlier, later := s.logs[min(i, j)], s.logs[max(i, j)]
		if other.file != nil && earlier.file.name.Compare(later.file.name) > 0 {
			about := s.about(max(i, j))
			about.Other = earlier.file.path
			s.add(record.Valid, CodeLogMisnamed, about)
			return
		}
	}
}
