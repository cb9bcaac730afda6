package follower

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// lateLines adds to a dated receipt file what its log has got since it was finished. It works in a
// goroutine, so that the present log does not wait for it.
type lateLines struct {
	entry *entry
	text  digest // of the entry, when the work began
	done  chan struct{}

	result *batchfile.Result // is set before done is closed, as is err
	err    error
}

func (e *entry) owesLines() bool { return e.Late && e.Receipts != "" }

// look keeps the catalog up to date, and records late lines.
func (w *follower) look(ctx context.Context) error {
	if err := w.catalog.look(ctx); err != nil {
		return err
	}
	if w.late != nil {
		select {
		case <-w.late.done:
			return w.endLate(ctx)
		default:
			return nil
		}
	}
	isDue := time.Since(w.lateAt) >= w.Every || w.series.current().Ended != nil && w.catalog.hasLater() // the next log waits for them
	if i := slices.IndexFunc(w.catalog.Entries, (*entry).owesLines); i >= 0 && isDue && !w.catalog.unsettled {
		w.beginLate(w.catalog.Entries[i])
	}
	return nil
}

func (w *follower) beginLate(e *entry) {
	var log *batchfile.Source
	var err error
	if f, exists := w.catalog.fileOf(e); exists {
		if log, err = openListed(f); errors.Is(err, errMoved) {
			w.catalog.again = true
			return
		}
	}
	if log != nil && log.Format == "" && log.EndsWithZeros(0) && time.Since(e.seen) < settleTime {
		_ = log.Close() // it was only read
		return
	}
	late := &lateLines{entry: e, text: e.Text, done: make(chan struct{}), err: err}
	dated := filepath.Join(filepath.Dir(w.receiptFile), filepath.Base(e.Receipts))
	w.late = late
	w.lateAt = time.Now()
	w.spawn(func(ctx context.Context) {
		defer close(late.done)
		if late.err == nil {
			late.result, late.err = w.recordLate(ctx, log, dated)
		}
		if late.err == nil && late.result.Receipt != nil {
			late.err = w.series.noteLate(ctx, dated, late.result.Receipt.Transaction.Data)
		}
	})
}

// recordLate continues a dated receipt file, and closes the log. Without one, it only gets the missing receipts.
func (w *follower) recordLate(ctx context.Context, log *batchfile.Source, dated string) (*batchfile.Result, error) {
	if log != nil {
		defer log.Close()
	}
	written, err := os.Stat(dated)
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Chtimes(dated, written.ModTime(), written.ModTime()) }() // as in retire
	o := batchfile.Options{Follow: true, Finished: true}.WithDefaults()
	if log == nil {
		b, err := batchfile.OpenLog(ctx, w.sender, dated, safefile.Access{}, o, nil)
		if err != nil {
			return nil, err
		}
		return b.Take(ctx, func() error { return nil })
	}
	written = log.Info
	return batchfile.RecordSource(ctx, w.sender, log, dated, o)
}

// endLate takes the result of w.late, which is done.
func (w *follower) endLate(ctx context.Context) error {
	late, e := w.late, w.late.entry
	w.late = nil
	if ctx.Err() != nil || isFull(late.err) || batchfile.EndsRecording(late.err) {
		return batchfile.CauseOr(ctx, withFile(late.err, e.Path))
	}
	w.present.MarkLate(w.series.current().lateMark())
	precedes := w.series.current().Ended != nil && e == w.catalog.lastRecorded()
	switch {
	case late.err != nil:
		w.warn(fmt.Errorf("the late lines of %s are not recorded: %w", e.Path, late.err))
	case late.result.New > 0 && !precedes:
		w.warn(fmt.Errorf("%s received more lines after its end was recorded, so it is valid only with a warning: make its program open the new file after a rotation", e.Path))
	}
	e.Late = late.err == nil && e.Text != late.text
	if late.err != nil || !precedes || late.result.Receipt == nil {
		return w.catalog.save()
	}
	return w.series.update(func(state *seriesState) {
		if state.Files = w.files(); state.Ended != nil && state.Ended.Last != (chain.Hash{}) && !state.Ended.Lost {
			state.Ended.Last = loglink.HashOf(late.result.Receipt.Transaction.Data)
		}
	})
}

// lastRecorded returns the entry of the latest log that has a dated receipt file, or nil.
func (c *catalog) lastRecorded() (last *entry) {
	for _, e := range c.Entries {
		if e.Receipts != "" && (last == nil || strings.Compare(e.Receipts, last.Receipts) > 0) {
			last = e
		}
	}
	return last
}
