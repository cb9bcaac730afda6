package follower

import (
	"context"
	"os"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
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

// lateToCover returns a copy of the counts that the present log has to state.
func (state seriesState) lateToCover() (all []lateBatches) {
	for _, late := range state.Late {
		if late.During+1 >= state.present() {
			all = append(all, late)
		}
	}
	return all
}

// lateMark returns the mark for the further salts of the present log.
func (state seriesState) lateMark() loglink.Late {
	var logs, batches uint64
	for _, late := range state.lateToCover() {
		logs, batches = max(logs, state.present()-late.Log), batches+late.Batches
	}
	return loglink.NewLate(logs, batches)
}

// noteLate saves how many late batches a dated receipt file has up to the batch last. It counts them in the
// file, because a crash or another command may have left some.
func (s *series) noteLate(ctx context.Context, dated, last string) error {
	f, err := os.Open(dated)
	if err != nil {
		return err
	}
	defer f.Close()
	batches, err := batchfile.BatchesUpTo(batchfile.FromStart(ctx, f), dated, last)
	if err != nil {
		return err
	}
	return s.update(func(state *seriesState) {
		for i, b := range batches {
			if log, isLate := s.ended[b.Previous]; isLate && i > 0 {
				others := slices.DeleteFunc(state.lateToCover(), func(late lateBatches) bool { return late.Log == log })
				state.Late = append(others, lateBatches{Log: log, Batches: uint64(len(batches) - i), During: state.Log.Number})
			}
		}
	})
}

// recountLate restores the counts of a lost state from the dated receipt files.
func (s *series) recountLate(ctx context.Context, dated []string) error {
	for _, path := range dated {
		f, err := os.Open(path)
		if err != nil {
			continue // an audit reports the files that cannot be read
		}
		last, err := batchfile.LastProved(batchfile.FromStart(ctx, f))
		_ = f.Close() // it was only read
		if err != nil || s.endsWith(last) {
			continue
		}
		if err := s.noteLate(ctx, path, last.String()); err != nil {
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
