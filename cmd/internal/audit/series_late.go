package audit

import (
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// checkLateLines looks for batches that a log received after its end, and that were removed. No link
// names them, but the salts of later lines count them (protocol §9.10).
func (s *series) checkLateLines() {
	for _, l := range s.checked() {
		if l.outline != nil && l.start != nil {
			s.checkMark(l, l.proven.mark)
		}
	}
	l := s.logs[s.hi]
	if s.hi+1 < len(s.logs) {
		if next := s.logs[s.hi+1]; next.outline != nil && next.start != nil && next.firstMark != nil {
			s.checkMark(next, *next.firstMark) // its start signs the first batch
			return
		}
	}
	hasLaterLine := l.outline != nil && s.Period.precedes(l.running.time)
	if l.previous() != (chain.Hash{}) && s.isClosed(s.hi) && !hasLaterLine {
		s.add(record.Valid, CodeLateLinesUnchecked, Finding{Logs: &Span{l.start.Number + 1, l.start.Number + 1}})
	}
}

// previous returns the batch that the start of a log continues, or zero.
func (l *log) previous() (batch chain.Hash) {
	if l.start != nil {
		batch = l.start.Previous
	}
	return batch
}

// checkMark compares a mark in the salts of a log with the receipt files before it.
func (s *series) checkMark(marked *log, mark loglink.Late) {
	logs := Span{mark.First(marked.start.Number), marked.start.Number - 1}
	var late uint64
	number := logs.Last
	for i := slices.Index(s.logs, marked) - 1; i >= 0 && number >= logs.First; i, number = i-1, number-1 {
		l := s.logs[i]
		if l.outline == nil || l.err != nil || i < s.lo && !l.vouches {
			break
		}
		end, isLinked := l.linked[s.logs[i+1].previous()]
		if !isLinked {
			break
		}
		late += l.proven.number - min(l.proven.number, end.number)
	}
	isNew := !slices.ContainsFunc(s.findings, func(f Finding) bool { return f.Other != "" && f.Code == CodeLogCut && f.Logs.First == logs.First })
	switch {
	case late >= math.MaxUint8 && mark.Batches == math.MaxUint8 && !s.asked && !s.Period.Since.IsZero():
		s.add(record.Valid, CodeLateLinesUnchecked, Finding{Logs: &logs, Other: marked.path})
	case late >= uint64(mark.Batches) || !isNew:
	case number < logs.First:
		s.add(record.NotValid, CodeLogCut, Finding{Logs: &logs, Other: marked.path})
	case !s.Period.Since.IsZero():
		s.add(record.Valid, CodeLateLinesUnchecked, Finding{Logs: &Span{logs.First, number}})
	}
}
