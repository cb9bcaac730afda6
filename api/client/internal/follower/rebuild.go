package follower

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// openCatalog takes the known files from the state. It reports whether the state has any.
func (w *follower) openCatalog() (known bool) {
	c := &catalog{
		logFile: w.logFile, receiptFile: resolveDir(w.receiptFile), warn: w.warn, save: w.saveFiles,
		contents: map[stamp]content{}, damaged: map[string]sighting{},
	}
	known = json.Unmarshal(w.series.current().Files, &c.knownFiles) == nil && !slices.Contains(c.Entries, nil)
	if !known {
		c.knownFiles = knownFiles{}
	}
	c.names = c.Names
	if log, _ := filepath.Abs(w.logFile); c.names.Log != log { // the files were moved, and are known by their content
		c.hasNewPath = true
		if patternOf(c.names.Log) == "" && patternOf(w.logFile) != "" { // A file that was no part of the series may be the next one now.
			c.Entries = slices.DeleteFunc(c.Entries, func(e *entry) bool { return !e.Waiting && e.Receipts == "" })
		}
		c.names = naming{Log: log, Paths: remember([]string{resolveDir(log)}, targetOf(log)), Shapes: c.names.Shapes, Glob: c.names.Glob}
		c.Names = c.names
	}
	c.names.pattern = patternOf(w.logFile)
	if c.names.Glob = ""; w.RotatedFiles != "" {
		c.names.Glob = resolveGlob(w.RotatedFiles)
	}
	for _, e := range c.Entries {
		e.seen = time.Now()
	}
	w.catalog = c
	return known
}

// rebuildCatalog finds out which files are recorded, without a state that says so. At the first start,
// that leaves out all rotated files, or all matches of a pattern but the newest. present is the receipt file, or nil if that is damaged.
func (w *follower) rebuildCatalog(ctx context.Context, present *batchfile.File) error {
	c, written := w.catalog, modTime(w.receiptFile)
	c.Names, c.Since, c.save = c.names, written.UnixNano(), func() error { return nil } // only the result is saved
	defer func() { c.save = w.saveFiles }()
	dated, err := receiptfile.Dated(w.receiptFile)
	if err != nil {
		return err
	}
	hasLines := present != nil && present.Snapshot().Items > 0
	c.locating = true
	for err = c.scan(ctx); err == nil && c.unsettled; err = c.scan(ctx) {
		waits.Sleep(ctx, batchfile.Pause) // the scan returns the error
	}
	if err != nil {
		return err
	}
	last := w.pairWithDated(ctx, dated)
	if len(dated) > 0 && !hasLines {
		written = modTime(dated[len(dated)-1])
	}
	waits := func(_ int, e *entry) bool { return e.Stamp.Modified > written.UnixNano() }
	if at := slices.Index(c.Entries, last); at >= 0 {
		waits = func(i int, _ *entry) bool { return i > at }
	}
	if hasLines {
		if log, _ := c.find(0, func(log *batchfile.Source) int64 { // the follower repeats the search, and reports its errors
			n, _ := recordedBytes(ctx, present.Reader(ctx), present.Snapshot().Items, log)
			return n
		}); log != nil {
			_ = log.Close() // it was only read
			if at := slices.Index(c.Entries, c.ownEntry); at >= 0 || os.SameFile(c.own, c.files.live) {
				waits = func(i int, _ *entry) bool { return at >= 0 && i >= at }
			}
		}
	}
	isFirst := len(dated) == 0 && present != nil && !hasLines
	current := c.currentMatch()
	for i, e := range c.Entries {
		if e.Waiting && !waits(i, e) && e.Path != current {
			e.Waiting = false
			hasWrongDate := current != "" && logname.Parse(e.Path).IsDatedAhead(time.Unix(0, e.Stamp.Modified)) && c.precedes(current, e.Path)
			if !isFirst || hasWrongDate {
				w.warn(fmt.Errorf("no receipt file has the lines of %s, which is older than the present log: if you need them, record it with a receipt file of its own", e.Path))
			}
		}
	}
	c.own, c.ownEntry, c.locating, c.Similar = nil, nil, false, c.similarFiles()
	if err := w.series.recountLate(ctx, dated); err != nil {
		return batchfile.CauseOr(ctx, err)
	}
	return batchfile.CauseOr(ctx, w.noteRebuilt(ctx, last))
}

// noteRebuilt saves the catalog. If the entry of the last dated receipt file was found, its log was rotated.
func (w *follower) noteRebuilt(ctx context.Context, last *entry) error {
	var batch record.Batch
	if last != nil {
		if f, err := os.Open(filepath.Join(filepath.Dir(w.receiptFile), last.Receipts)); err == nil {
			batch, _ = batchfile.LastProved(batchfile.FromStart(ctx, f)) // without a batch, the next log begins as restarted
			_ = f.Close()                                                // it was only read
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return w.series.update(func(state *seriesState) {
		if state.Files = w.files(); state.Ended != nil && !state.Ended.Lost && state.Ended.Last == (chain.Hash{}) && batch.Lines > 0 {
			state.Ended.Last = loglink.HashOf(batch.String())
		}
	})
}

// pairWithDated marks the entries that dated receipt files have recorded. It returns that of the last one, or nil.
func (w *follower) pairWithDated(ctx context.Context, dated []string) (last *entry) {
	c, byFirstLine := w.catalog, map[string][]*entry{}
	for _, e := range slices.Backward(c.Entries) {
		if log := c.open(e); log != nil {
			if l, err := record.NewLineReader(log.From(0)).Next(); err == nil {
				byFirstLine[string(l.Line)] = append(byFirstLine[string(l.Line)], e)
			}
			_ = log.Close() // it was only read
		}
	}
	for i, path := range slices.Backward(dated) {
		var grown *entry
		first := batchfile.FirstLine(path)
		candidates := byFirstLine[string(first)]
		if len(first) == 0 { // it may be erased
			candidates = c.waiting()
			slices.Reverse(candidates)
		}
		paired := slices.ContainsFunc(candidates, func(e *entry) bool {
			f, exists := c.fileOf(e)
			if !exists || !e.Waiting {
				return false
			}
			fit := compare(ctx, f, path)
			has, hasMore := fit.Begins, fit.HasMore
			if has && !hasMore {
				e.Waiting, e.Receipts = false, filepath.Base(path)
			} else if has {
				grown = e
			}
			return has && !hasMore
		})
		if !paired && grown != nil {
			grown.Waiting, grown.Receipts, grown.Late = false, filepath.Base(path), true
		}
		if i == len(dated)-1 {
			last = c.lastRecorded()
		}
	}
	return last
}

// open returns the file of an entry that waits, or nil.
func (c *catalog) open(e *entry) *batchfile.Source {
	f, exists := c.fileOf(e)
	if !exists || !e.Waiting {
		return nil
	}
	log, _ := openListed(f)
	return log
}

// compare compares a file with the lines of a receipt file.
func compare(ctx context.Context, file listed, receiptFile string) (none receiptfile.Fit) {
	log, err := openListed(file)
	if err != nil {
		return none
	}
	defer log.Close()
	f, err := os.Open(receiptFile)
	if err != nil {
		return none
	}
	defer f.Close()
	return receiptfile.CompareLog(batchfile.FromStart(ctx, f), log.From(0))
}
