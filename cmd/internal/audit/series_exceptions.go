package audit

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Exception is a way to withhold lines that the files alone cannot show. Only a node rules it out.
type Exception string

// The exceptions.
const (
	ExceptNewest        Exception = "newest_lines"         // the period has no end, so the newest lines or logs may be gone
	ExceptOtherSeries   Exception = "other_series"         // another series may have the same name
	ExceptUncountedLate Exception = "uncounted_late_lines" // no later line among the files has counted them
	ExceptUnmarkedLate  Exception = "unmarked_late_batch"  // the batch that closes the period may be a late one without its mark
)

// exceptions returns what a VALID verdict leaves open because no node has answered.
func (s *series) exceptions() (all []Exception) {
	if s.hasNode() {
		return nil
	}
	_, end := s.endOf(s.hi)
	if s.Period.Until.IsZero() {
		all = append(all, ExceptNewest)
	} else if end == nil {
		all = append(all, ExceptUnmarkedLate)
	}
	hasLaterLog := slices.ContainsFunc(s.logs, func(l *log) bool { return l.start != nil && l.start.Number > 1 })
	if hasLaterLog || end != nil {
		all = append(all, ExceptUncountedLate)
	}
	if len(s.names()) > 0 {
		all = append(all, ExceptOtherSeries)
	}
	return all
}

// names returns the names under which the checked logs are recorded.
func (s *series) names() (names []string) {
	if name, err := record.CleanSubject(s.Subject); err == nil {
		names = append(names, name)
	}
	for _, l := range s.checked() {
		if l.start != nil && l.start.Name != "" && !slices.Contains(names, l.start.Name) {
			names = append(names, l.start.Name)
		}
	}
	return names
}
