package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/loglink"
)

// awaitNext returns the oldest file of the log that has text and no receipt file. Until there is one,
// it adds late lines to the last dated receipt file.
func (w *follower) awaitNext(ctx context.Context) (*source, error) {
	dated, err := w.lastDated()
	for before := generations(nil); err == nil; err = cmp.Or(err, sleep(ctx, pause)) {
		if !w.known && dated != "" {
			if err := w.finishDated(ctx, dated); err != nil {
				return nil, err
			}
		}
		var files, newer generations
		if files, err = listGenerations(w.logFile); err != nil || files.unchanged(before) {
			continue
		}
		if newer, err = w.newerFiles(files, modTime(cmp.Or(dated, w.receiptFile))); err != nil || !w.known && dated != "" {
			continue
		}
		next, err := w.firstWithText(ctx, newer)
		if after, _ := listGenerations(w.logFile); err != nil || next != nil && files.sameNames(after) {
			return next, err
		} else if next != nil { // a rotation is under way
			_ = next.Close() // it was only read
		}
		before = files
	}
	return nil, err
}

// newerFiles returns the files that follow the log of the last dated receipt file. If that is gone, they
// are those that have changed since a time. If it has grown, newerFiles clears w.known.
func (w *follower) newerFiles(files generations, since time.Time) (generations, error) {
	if w.previous != nil {
		log, rest, err := w.previous.find(rotatedOnly(files))
		if err != nil {
			return nil, err
		} else if log != nil {
			defer log.Close()
			w.known = !hasBytes(rest)
			files = files[1+slices.IndexFunc(files, func(g generation) bool { return g.path == log.Name() }):]
			since = w.previous.info.ModTime().Truncate(time.Second).Add(-1) // a program that compresses may round the time
		}
	}
	return slices.DeleteFunc(slices.Clone(files), func(g generation) bool { return !g.live && !g.ModTime().After(since) }), nil
}

func rotatedOnly(files generations) generations {
	return slices.DeleteFunc(slices.Clone(files), func(g generation) bool { return g.live })
}

func hasBytes(r io.Reader) bool {
	_, err := io.ReadFull(r, make([]byte, 1))
	return err == nil
}

// firstWithText opens the first file that is not empty, or returns nil. It names each rotated file
// that it must skip.
func (w *follower) firstWithText(ctx context.Context, files generations) (*source, error) {
	for _, g := range files {
		log, err := openSource(g.path)
		if err == nil {
			if err = log.secure(ctx); err == nil && hasBytes(log.from(0)) {
				return log, nil
			}
			_ = log.Close() // it was only read
		}
		switch {
		case err == nil, errors.Is(err, os.ErrNotExist):
		case g.live || ctx.Err() != nil:
			return nil, err
		default:
			w.Warn(fmt.Errorf("the rotated log %s is not recorded: %w", g.path, err))
			if err := w.series.end(nil, true); err != nil {
				return nil, err
			}
		}
	}
	return nil, nil
}

// finishDated adds to a dated receipt file what its log has got since, and sets w.previous.
func (w *follower) finishDated(ctx context.Context, dated string) error {
	written, t, lost := modTime(dated), &tail{logFile: w.logFile}, false
	var result *Result
	b, err := openLog(ctx, w.sender, dated, w.Options, nil)
	if err == nil {
		result, lost, err = w.copyLog(ctx, b, t, func(ctx context.Context) (*source, error) {
			for {
				files, err := listGenerations(w.logFile)
				if err != nil {
					return nil, err
				}
				if log, err := findRecorded(ctx, b.file, rotatedOnly(files).likeliest(nil, written.Add(-1))); log != nil || err != nil {
					return log, err
				}
				if after, _ := listGenerations(w.logFile); files.sameNames(after) {
					return nil, errLost
				}
			}
		})
	}
	if ctx.Err() != nil || isFull(err) {
		return causeOr(ctx, err)
	} else if err != nil {
		w.Warn(fmt.Errorf("late lines of the log before are not recorded: %w", err))
	}
	if w.previous, w.known = nil, true; err == nil && !lost {
		w.previous, written = &t.position, t.info.ModTime()
	}
	_ = os.Chtimes(dated, written, written) // as in retire
	if err != nil || result.Receipt == nil {
		return nil
	}
	return w.series.update(func(state *seriesState) {
		if e := state.Ended; e != nil && (e.Unnoted || e.Last != chain.Hash{}) {
			e.Last, e.Unnoted = loglink.HashOf(result.Receipt.Transaction.Data), e.Unnoted && lost
		}
	})
}
