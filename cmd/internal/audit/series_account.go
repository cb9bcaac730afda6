package audit

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// checkPairing reports a log that has no file, or whose file may be that of an identical log. Outside the
// range, a log may be gone, but a changed file is still named.
func (s *series) checkPairing(i int) {
	l, about := s.logs[i], s.about(i)
	inRange := s.lo <= i && i <= s.hi
	twin := slices.IndexFunc(l.Twins, func(j int) bool {
		if l.File == nil {
			return j > s.hi && s.logs[j].File != nil
		}
		return s.logs[j].File == nil && (j > s.hi || j < s.lo && !s.Period.Since.IsZero())
	})
	isTakenAsExpired := i < s.lo && s.Period.Since.IsZero() && !s.logs[s.lo].isRestart() // which may have skipped files
	eve := s.logs[0].begin().time.AddDate(0, 0, -1)                                      // of the series, in any time zone
	if l.StandIn != nil {
		about.File, about.err, about.standsIn = l.StandIn.Path, l.StandIn.Err, true
	}
	switch {
	case inRange && l.outline == nil:
		s.add(record.NotValid, CodeLogMissing, about)
	case s.Path == "":
	case inRange && about.err != nil:
		s.add(record.NotProved, record.CodeUnreadable, about)
	case inRange && l.File == nil && (twin < 0 || !s.mayLackLaterFiles(l)):
		s.add(record.NotValid, CodeLogMissing, about)
	case inRange && twin >= 0:
		other, result := s.logs[l.Twins[twin]], record.Valid
		if l.File == nil {
			about.File, result = other.File.Path, record.NotProved
		}
		about.Other = other.path
		s.add(result, CodeLogAmbiguous, about)
	case inRange, about.standsIn && l.StandIn.IsEmpty() && l.outline == nil: // a quiet day leaves such a file
	case about.standsIn && isTakenAsExpired && !l.StandIn.Name.IsDatedBefore(eve): // retention would have left no file
		s.add(record.NotProved, CodeLogUnrecorded, about)
	case about.standsIn, l.File != nil && (l.Similar || !l.vouches):
		about.standsIn = true
		s.add(record.Valid, CodeOtherFile, about)
	}
}

// mayLackLaterFiles reports whether the auditor may have been given only the files up to the end of the
// period. Identical later logs have then taken the files of l and its twins.
func (s *series) mayLackLaterFiles(l *log) bool {
	spare := 0
	for j, other := range s.logs {
		isTwin, isLater := slices.Contains(l.Twins, j), j > s.hi && other.File != nil && !other.Similar
		switch {
		case isLater && (other.Twins == nil || !other.File.Name.IsRotated()), isTwin && other.StandIn != nil:
			return false
		case isLater && isTwin:
			spare++
		case isTwin && other.File == nil && s.lo <= j && j <= s.hi:
			spare--
		}
	}
	return spare >= 0
}

// checkSwapWithTwin looks for a swap that leaves the names in order: the only log of the period has changed
// places with its neighbour, which now passes for an identical log on the other side.
func (s *series) checkSwapWithTwin() {
	if s.lo != s.hi || s.Period.Since.IsZero() || s.logs[s.lo].File == nil {
		return
	}
	before, after := max(0, s.lo-1), min(s.hi+1, len(s.logs)-1)
	for before > 0 && s.logs[before].File == nil {
		before--
	}
	for after+1 < len(s.logs) && s.logs[after].File == nil {
		after++
	}
	for side, opposite := range [][]*log{s.logs[s.hi+1 : after+1], s.logs[before:s.lo]} {
		i := []int{before, after}[side]
		if i == s.lo || s.logs[i].File == nil {
			continue
		}
		if at := slices.IndexFunc(opposite, func(l *log) bool { return l.File == nil && l.outline != nil && l.Text == s.logs[i].Text }); at >= 0 {
			about := s.about(i)
			about.Other = opposite[at].path
			s.add(record.Valid, CodeLogAmbiguous, about)
		}
	}
}

// checkOtherFiles names each file that has the content of no log. A name among those of the range makes
// that worse, because a reader would take the file for one of its logs.
func (s *series) checkOtherFiles() {
	for _, f := range s.pairs.Others {
		isOfOtherKey := !f.Inside && slices.ContainsFunc(s.outlines, func(o *outline) bool {
			hasGrown := o.path == s.running && slices.Contains(f.Extends, o.Text)
			return o.from != s.key && o.vouches && (hasGrown || slices.Contains(f.Has, o.Text))
		})
		inRange := s.lo <= f.After && f.After <= s.hi && (f.Inside || s.Period.Until.IsZero())
		switch {
		case isOfOtherKey:
		case inRange && f.Err == nil:
			s.add(record.NotProved, CodeLogUnrecorded, Finding{File: f.Path})
		default:
			s.add(record.Valid, CodeOtherFile, Finding{File: f.Path, err: f.Err})
		}
	}
	if len(s.ExcludeFiles) > 0 {
		s.add(record.Valid, record.CodeExcluded, Finding{})
	}
}

// checkNames reports the names of logs and receipt files that do not confirm the signed order.
func (s *series) checkNames() {
	unordered := false
	for _, d := range s.pairs.Disorders {
		about := s.about(d.Log)
		about.File, about.Other = d.File.Path, d.Other.Path
		if !d.Unknown {
			s.add(record.Valid, CodeLogMisnamed, about)
		} else if !unordered {
			unordered = true
			s.add(record.Valid, CodeLogUnordered, about)
		}
	}
	before := -1
	for i, l := range s.logs {
		at := slices.Index(s.outlines, l.outline)
		if at < 0 {
			continue
		}
		if at < before {
			about := s.about(i)
			about.File, about.Other = l.path, s.outlines[before].path
			s.add(record.Valid, CodeLogMisnamed, about)
		}
		before = at
	}
}

// checkHiddenFiles reports the logs whose files a reader would overlook. Any name without a number may
// be that of the running log, so the order of the names does not show them.
func (s *series) checkHiddenFiles() {
	if !slices.ContainsFunc(s.files, func(f *logFile) bool { return !f.IsEmpty() && !s.isHidden(f.Path) }) {
		return
	}
	for i := s.lo; i <= s.hi; i++ {
		if f := s.logs[i].File; f != nil && s.isHidden(f.Path) {
			s.add(record.Valid, CodeLogMisnamed, s.about(i))
		}
	}
}

// isHidden reports whether a file, or a directory between it and that of the logs, begins with a dot.
func (s *series) isHidden(path string) bool {
	name, _ := filepath.Rel(s.Path, path) // it lies below
	return strings.Contains("/"+filepath.ToSlash(name), "/.")
}
