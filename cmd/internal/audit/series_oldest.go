package audit

import (
	"path"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// checkRetention checks that the logs before the oldest remaining one are really gone. Retention removes
// the oldest files first, so it leaves none in their place.
func (s *series) checkRetention() {
	oldest, gone := s.logs[s.lo], uint64(s.lo)
	if !s.Period.Since.IsZero() || oldest.file == nil {
		return
	}
	if begun := oldest.start; begun != nil && begun.Reason != loglink.Rotated {
		return // nothing came before it, or checkStart reports the loss
	} else if begun != nil {
		gone = max(gone, begun.Number-1)
	}
	i := s.lo - 1
	for _, f := range s.filesBefore(oldest.file) {
		hasReceipts := i >= 0 && s.logs[i].outline != nil
		if gone == 0 || f.isEmpty() && !hasReceipts {
			continue
		}
		var about Finding
		if hasReceipts {
			about = s.about(i)
		}
		about.File, about.standsIn, about.err, f.used = f.path, true, f.err, true
		switch {
		case f.err != nil:
			s.add(record.NotProved, record.CodeUnreadable, about)
		case hasReceipts && len(s.logs[i].head) > 0 && !f.isEmpty() && s.isAmongLogs(f):
			s.add(record.NotValid, CodeLogMissing, about)
		default: // a quiet day leaves an empty file too, and a log without its receipts may be intact
			s.add(record.NotProved, CodeLogUnrecorded, about)
		}
		if !f.isEmpty() {
			i, gone = i-1, gone-1
		}
	}
}

// filesBefore returns the files of no log whose names put them between the beginning of the series and
// its oldest file, the newest first.
func (s *series) filesBefore(oldest *logFile) (files []*logFile) {
	eve := s.logs[0].begin().time.AddDate(0, 0, -1) // the names may be in any time zone
	isAlone := s.lo == len(s.logs)-1                // so no log shows what a rotation does
	for _, f := range s.files {
		resembles := s.family.has(f.name) || isAlone && f.name.Shape != oldest.name.Shape
		if !f.used && resembles && f.name.Compare(oldest.name) < 0 && !f.name.IsDatedBefore(eve) {
			files = append(files, f)
		}
	}
	slices.SortStableFunc(files, func(a, b *logFile) int { return b.name.Compare(a.name) })
	return files
}

// isAmongLogs reports whether a file lies beside a log, or in a directory that is named after a date.
func (s *series) isAmongLogs(f *logFile) bool {
	return s.family.isBeside(f.name) || strings.Trim(path.Dir(f.name.Shape), "0-_./") == ""
}
