package follower

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

// lateBatches counts what a log has received after the next one began. The salts of the log that was
// running then, and all salts of its successor, state that count (protocol §9.10).
type lateBatches struct {
	Log     uint64 `json:"log"`
	Batches uint64 `json:"batches"`
	During  uint64 `json:"during"` // the number of the latest log at that time
}

// present returns the number of the log that gets the next line.
func (state seriesState) present() uint64 {
	if state.Ended != nil {
		return state.Log.Number + 1
	}
	return state.Log.Number
}

// lateToCover returns a copy of the counts that the present log has to state. A mark is a sum over all
// logs back to the oldest one with recent late batches. If it left out earlier late batches of these logs,
// they would make up for removed ones.
func (state seriesState) lateToCover() []lateBatches {
	oldest := state.present()
	for _, late := range state.Late {
		if late.During+1 >= state.present() {
			oldest = min(oldest, late.Log)
		}
	}
	return slices.DeleteFunc(slices.Clone(state.Late), func(late lateBatches) bool { return late.Log < oldest })
}

// lateMark returns the mark for the further salts of the present log.
func (state seriesState) lateMark() loglink.Late {
	var logs, batches uint64
	for _, late := range state.lateToCover() {
		logs, batches = max(logs, state.present()-late.Log), batches+late.Batches
	}
	return loglink.NewLate(logs, batches)
}

// noteLate saves how many late batches a dated receipt file has up to the batch last. If the marks do not
// reach back to its log yet, it also counts those of the later logs.
func (s *series) noteLate(ctx context.Context, dated, last string) error {
	late, err := s.countLate(ctx, dated, last)
	if err != nil || late.Batches == 0 {
		return err
	}
	if !slices.ContainsFunc(s.current().lateToCover(), func(other lateBatches) bool { return other.Log <= late.Log }) {
		all, err := receiptfile.Dated(s.receiptFile)
		if err != nil {
			return err
		}
		later := slices.DeleteFunc(all, func(path string) bool { return filepath.Base(path) <= filepath.Base(dated) })
		if err := s.recountLate(ctx, later); err != nil {
			return err
		}
	}
	return s.saveLate(late)
}

// countLate counts in the file, because a crash or another command may have left some late batches.
func (s *series) countLate(ctx context.Context, dated, last string) (late lateBatches, _ error) {
	f, err := os.Open(dated)
	if err != nil {
		return late, err
	}
	defer f.Close()
	batches, err := batchfile.BatchesUpTo(batchfile.FromStart(ctx, f), dated, last)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, b := range batches {
		if log, isLate := s.ended[b.Previous]; isLate && i > 0 {
			late = lateBatches{Log: log, Batches: uint64(len(batches) - i)}
		}
	}
	return late, err
}

func (s *series) saveLate(late lateBatches) error {
	return s.update(func(state *seriesState) {
		late.During = state.Log.Number
		others := slices.DeleteFunc(slices.Clone(state.Late), func(other lateBatches) bool { return other.Log == late.Log })
		state.Late = append(others, late)
	})
}

// recountLate saves the counts of dated receipt files, which the state has lost or dropped.
func (s *series) recountLate(ctx context.Context, dated []string) error {
	for _, path := range dated {
		f, err := os.Open(path)
		if err != nil {
			continue // an audit reports the files that cannot be read
		}
		last, err := batchfile.LastProved(batchfile.FromStart(ctx, f))
		_ = f.Close() // it was only read
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil || s.endsWith(last) {
			continue
		}
		late, err := s.countLate(ctx, path, last.String())
		if err == nil && late.Batches > 0 {
			err = s.saveLate(late)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// endsWith reports whether a start names the batch as the last one of its predecessor.
func (s *series) endsWith(b record.Batch) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ends := s.ended[loglink.HashOf(b.String())]
	return ends
}
