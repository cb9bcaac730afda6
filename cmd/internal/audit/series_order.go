package audit

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// checkNames compares the names of the logs in the range with those of their neighbours.
func (s *series) checkNames() {
	latest, before := map[string]int{}, -1 // the last log with each shape of name, and with a receipt file
	contradict := func(earlier, later int, a, b string) {
		if earlier <= s.hi && later >= s.lo {
			about := s.about(later)
			about.File, about.Other = b, a
			s.add(record.Valid, CodeLogMisnamed, about)
		}
	}
	for i, l := range s.logs {
		if l.outline == nil {
			continue
		}
		if before >= 0 && slices.Index(s.outlines, l.outline) < slices.Index(s.outlines, s.logs[before].outline) {
			contradict(before, i, s.logs[before].path, l.path)
		}
		if before = i; l.file == nil {
			continue
		}
		newer := -1
		for _, j := range latest {
			if s.logs[j].file.name.Compare(l.file.name) > 0 && j <= s.hi {
				newer = max(newer, j)
			}
		}
		if newer >= 0 {
			contradict(newer, i, s.logs[newer].file.path, l.file.path)
		}
		latest[l.file.name.Shape] = i
	}
}

// checkDistantNames compares the names in the range with those outside it, unless names are in doubt
// already. Only full dates are sure to keep their order over a whole series. Other names are therefore
// compared only if a log may have taken the file of an identical one, which would hide a swap.
func (s *series) checkDistantNames() {
	if slices.ContainsFunc(s.findings, func(f Finding) bool { return f.Code == CodeLogMisnamed }) {
		return
	}
	outside, wraps := slices.Concat(s.logs[:s.lo], s.logs[s.hi+1:]), s.namesWrap()
	displaced := make([]bool, len(s.logs))
	for j, l := range s.logs {
		isTwin := func(other *log) bool { return other != l && l.isIdentical(other) }
		displaced[j] = !wraps && l.file != nil && !l.neighbours.enclose(l.file) && slices.ContainsFunc(s.logs, isTwin)
	}
	for i := s.lo; i <= s.hi; i++ {
		l := s.logs[i]
		if l.file == nil {
			continue
		}
		anyName := !wraps && slices.ContainsFunc(outside, l.isIdentical)
		for j, other := range s.logs {
			if other.file == nil {
				continue
			}
			isDated := (j < s.lo || j > s.hi) && other.file.text == other.text && l.file.name.HasDate() && other.file.name.HasDate()
			earlier, later := s.logs[min(i, j)], s.logs[max(i, j)]
			if (anyName || isDated || displaced[j]) && earlier.file.name.Compare(later.file.name) > 0 {
				about := s.about(max(i, j))
				about.Other = earlier.file.path
				s.add(record.Valid, CodeLogMisnamed, about)
				return
			}
		}
	}
}

// namesWrap reports whether the names of the rotated logs are in order except that they start again
// once, as the days of a month do.
func (s *series) namesWrap() bool {
	rotated := slices.DeleteFunc(slices.Clone(s.logs), func(l *log) bool { return l.file == nil || !l.file.name.IsRotated() })
	descents := 0
	for i, l := range rotated {
		if !l.file.name.MayWrap() {
			return false
		}
		if l.file.name.Compare(rotated[(i+1)%len(rotated)].file.name) > 0 {
			descents++
		}
	}
	return descents == 1 && rotated[0].file.name.Compare(rotated[len(rotated)-1].file.name) > 0
}
