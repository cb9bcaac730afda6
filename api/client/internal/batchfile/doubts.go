package batchfile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// While the network is split, a log goes on although its node lacks some of the earlier batches. The next receipt
// hides that, so they are first noted in a hidden file beside the receipt file. That file has the batches
// themselves, so it outlives restarts and rotations. It is removed once no doubt is left.

// doubtLasts is how long a doubt is kept although the node in use has its block. The client may only have changed
// back to that half of the network, which can still lose.
const doubtLasts = 24 * time.Hour

// doubt is the batches that are lost if a block is given up.
type doubt struct {
	Block   chain.Cursor `json:"block"`
	Batches []string     `json:"batches"`
	Noted   time.Time    `json:"noted"`
}

func (f *File) doubtsPath() string { return receiptfile.DoubtsFile(f.Path) }

func (f *File) readDoubts() (doubts []doubt, _ error) {
	const advice = "if it is damaged, remove it, and verify the log at a node"
	raw, err := safefile.ReadFile(f.doubtsPath(), receiptfile.MaxNotesBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("%w (%s)", err, advice)
	}
	if err := json.Unmarshal(raw, &doubts); err != nil {
		return nil, fmt.Errorf("cannot read %s: %w (%s)", f.doubtsPath(), err, advice)
	}
	return doubts, nil
}

func (f *File) writeDoubts(doubts []doubt) error {
	if len(doubts) == 0 {
		return safefile.Retry(func() error { return os.Remove(f.doubtsPath()) })
	}
	raw, err := json.Marshal(doubts)
	if err != nil {
		return err
	}
	if len(raw) > receiptfile.MaxNotesBytes { // or the next start could not read it
		return fmt.Errorf("the node lacks more batches than %s can note: use a node that has them", f.doubtsPath())
	}
	return safefile.Replace(safefile.OS{}, f.doubtsPath(), raw)
}

// addDoubt notes the batches up to a receipt that the node lacks, and reports whether that is news.
func (f *File) addDoubt(ctx context.Context, s Chain, held *chain.Receipt) (bool, error) {
	doubts, err := f.readDoubts()
	if err != nil || slices.ContainsFunc(doubts, func(d doubt) bool { return d.Block == held.Tip.Cursor() }) {
		return false, err
	}
	lost, err := f.lostBatches(ctx, s, held.Transaction.Data)
	if err != nil || len(lost) == 0 {
		return false, err
	}
	d := doubt{Block: held.Tip.Cursor(), Noted: time.Now()}
	for _, b := range lost {
		d.Batches = append(d.Batches, b.String())
	}
	return true, f.writeDoubts(append(doubts, d))
}

// decide reports whether a doubt has ended, and whether its block is given up.
func (d doubt) decide(ctx context.Context, s Chain) (hasEnded, isGivenUp bool) {
	isGivenUp, err := s.Node.IsGivenUp(ctx, d.Block)
	return isGivenUp || err == nil && time.Since(d.Noted) > doubtLasts, isGivenUp
}

// hasEndedDoubt reports whether resolveDoubts has work to do, or an error to report.
func (f *File) hasEndedDoubt(ctx context.Context, s Chain) bool {
	if s.Node == nil {
		return false
	}
	doubts, err := f.readDoubts()
	return err != nil || slices.ContainsFunc(doubts, func(d doubt) bool {
		hasEnded, _ := d.decide(ctx, s)
		return hasEnded
	})
}

// resolveDoubts records the batches again whose block is given up by now. A crash before the file is written
// only repeats that, which records nothing twice.
func (f *File) resolveDoubts(ctx context.Context, s Chain) error {
	doubts, err := f.readDoubts()
	if err != nil {
		return err
	}
	var open []doubt
	for _, d := range doubts {
		hasEnded, isGivenUp := d.decide(ctx, s)
		if !hasEnded {
			open = append(open, d)
		} else if isGivenUp {
			if err := f.recordDoubted(ctx, s, d); err != nil {
				return err
			}
		}
	}
	if len(open) == len(doubts) {
		return nil
	}
	return f.writeDoubts(open)
}

func (f *File) recordDoubted(ctx context.Context, s Chain, d doubt) (err error) {
	batches := make([]record.Batch, len(d.Batches))
	for i, text := range d.Batches {
		if batches[i], err = record.ParseBatch(text); err != nil {
			return fmt.Errorf("cannot read %s: %w (remove it, and verify the log at a node)", f.doubtsPath(), err)
		}
	}
	if len(batches) == 0 {
		return nil
	}
	return recordAgain(ctx, s, batches, d.Batches[len(batches)-1])
}
