package follower

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// errLost means that no file has the text that was read.
var errLost = errors.New("the log is gone")

// candidates returns the files that may have the present log, of which length bytes are known. Several
// may begin with the same lines, so the likeliest comes first. Recorded files are left out.
func (c *catalog) candidates(length int64) []listed {
	var live, waiting, renamed, compressed, others []listed
	if c.files.live != nil {
		live = []listed{{c.files.live, c.logFile}}
	}
	for _, e := range c.Entries {
		if f, ok := c.fileOf(e); ok && e.Waiting {
			waiting = append(waiting, f)
		}
	}
	rest := slices.DeleteFunc(slices.Clone(c.files.others), c.isTracked)
	sortByAge(rest)
	for _, f := range rest {
		switch {
		case f.stamp().sameInode(c.Own):
			renamed = append(renamed, f)
		case f.stamp().isOlder(c.Own) && length < markBytes: // an earlier log may have the same header
		case c.Own != stamp{} && f.path != logname.Uncompressed(f.path):
			compressed = append(compressed, f)
		default:
			others = append(others, f)
		}
	}
	switch {
	case c.Own == stamp{}: // the state was rebuilt, so files from before the first start are among them
		slices.Reverse(waiting)
		slices.Reverse(others)
		return slices.Concat(live, waiting, others)
	case length >= markBytes && stampOf(c.files.live).sameInode(c.Own):
		return slices.Concat(live, waiting, compressed, others)
	}
	return slices.Concat(renamed, waiting, compressed, live, others)
}

// find returns the file of the present log, or nil. has returns how many bytes of a file are known to
// be the log, or 0. The last scan should be recent.
func (c *catalog) find(length int64, has func(*batchfile.Source) int64) (*batchfile.Source, error) {
	for _, f := range c.candidates(length) {
		isLive := f.path == c.logFile && os.SameFile(f.FileInfo, c.files.live)
		log, err := openListed(f)
		if errors.Is(err, errMoved) && (isLive || c.names.fits(f.path)) || err != nil && isLive {
			return nil, err
		} else if err != nil {
			continue
		}
		n := has(log)
		if isLive && 0 < n && n < markBytes { // The next log may begin with the same heading.
			if rotated := c.findInSubdirectory(has); rotated != nil {
				_ = log.Close() // it was only read
				return rotated, nil
			}
		}
		if n > 0 && (isLive || c.names.fits(f.path) || c.isTracked(f) || c.mayHave(log, n, c.Own)) {
			if !isLive {
				c.names.learn(f.path, f.stamp().sameInode(c.Own))
			}
			c.takeOver(log.Info)
			return log, nil
		}
		_ = log.Close() // it was only read
	}
	if err := c.checkListing(); err != nil || !c.hasLater() {
		return nil, err
	}
	return c.findInSubdirectory(has), nil
}

// takeOver makes a file that of the present log.
func (c *catalog) takeOver(own os.FileInfo) {
	// A crash just after a compression leaves a state with entries for both the original and its copy.
	c.Entries = slices.DeleteFunc(c.Entries, func(e *entry) bool { return e.Waiting && e.isGone() && e.Path != "" && e.Stamp == c.Own })
	before := c.ownEntry
	c.own, c.Own, c.ownEntry, c.locating, c.again = own, stampOf(own), nil, false, true
	for _, e := range c.Entries {
		if f, ok := c.fileOf(e); ok && e.Waiting && os.SameFile(f.FileInfo, own) {
			c.ownEntry = e
			e.Stamp = c.Own // it may have grown since the scan
		}
	}
	if before != c.ownEntry {
		c.remove(before)
	}
	if os.SameFile(own, c.files.live) {
		c.Live = digest{}
	}
}

// finish notes the whole text of the present log, by which scans recognise its file from now on.
func (c *catalog) finish(text digest, path string) {
	if c.ownEntry == nil {
		c.ownEntry = &entry{Waiting: true}
		at := slices.IndexFunc(c.Entries, func(e *entry) bool { return e.Waiting })
		if at < 0 {
			at = len(c.Entries)
		}
		c.Entries = slices.Insert(c.Entries, at, c.ownEntry)
	}
	*c.ownEntry = entry{Path: path, Stamp: stampOf(c.own), Text: text, Waiting: true}
	c.own, c.again = nil, true
}

// release forgets which file is that of the present log. The file waits again, if it is still there.
func (c *catalog) release() {
	c.remove(c.ownEntry)
	c.own, c.ownEntry, c.locating, c.again = nil, nil, false, true
}

// hasLater reports whether the log has gone on in another file than that of the present log.
func (c *catalog) hasLater() bool {
	if c.followsPattern() {
		return c.hasLaterMatch()
	}
	return c.Live.Length > 0 || len(c.waiting()) > 0 || c.files.live != nil && !os.SameFile(c.files.live, c.own) && mayHaveLine(listed{c.files.live, c.logFile})
}

// mayHaveLine is also true for a file that cannot be opened, so that the follower tries it and says why.
func mayHaveLine(f listed) bool {
	log, err := openListed(f)
	if err != nil {
		return !errors.Is(err, errMoved)
	}
	defer log.Close()
	return log.HasLine()
}

// awaitRecorded returns the file that begins with the lines of a receipt file. It returns errLost if
// there is none, and the log has gone on with other lines.
func (w *follower) awaitRecorded(ctx context.Context, f *batchfile.File) (*batchfile.Source, error) {
	c, recorded := w.catalog, f.Snapshot().Items
	for searched := false; ; {
		log, err := c.findRecorded(ctx, f, recorded)
		switch {
		case log != nil:
			return log, nil
		case c.isChanging(err):
			searched = false
		case err != nil:
			return nil, batchfile.CauseOr(ctx, err)
		case searched && c.hasLater():
			return nil, errLost
		default:
			searched = c.hasLater()
		}
		if !waits.Sleep(ctx, settleTime) {
			return nil, context.Cause(ctx)
		}
	}
}

// findRecorded searches once for the file that begins with the recorded lines of a receipt file.
func (c *catalog) findRecorded(ctx context.Context, receiptFile io.ReaderAt, recorded uint64) (*batchfile.Source, error) {
	if err := c.scan(ctx); err != nil || c.unsettled {
		return nil, err
	}
	var failed error
	was := c.Own
	log, err := c.find(int64(min(recorded, markBytes))*2, func(log *batchfile.Source) int64 {
		n, err := recordedBytes(ctx, batchfile.FromStart(ctx, receiptFile), recorded, log)
		failed = errors.Join(failed, err)
		return n
	})
	if log != nil {
		c.noteTruncation(was, log)
		return log, nil
	}
	return nil, errors.Join(err, failed)
}

// isChanging reports whether a search that has found nothing, and has returned err, met a rotation under way.
func (c *catalog) isChanging(err error) bool {
	return errors.Is(err, errMoved) || err == nil && c.unsettled
}

// recordedBytes returns about how many bytes the first lines of a receipt file have, or 0 if a log does
// not begin with these lines. The error is that of the receipt file.
func recordedBytes(ctx context.Context, receiptFile io.Reader, lines uint64, log *batchfile.Source) (n int64, _ error) {
	_, _ = log.TrimToText(false) // the next read returns the error
	defer func() { log.Size = log.Info.Size() }()
	m := &batchfile.Matcher{Lines: record.NewLineReader(log.From(0))}
	r, err := record.NewBatchReader(receiptFile)
	for err == nil && m.Number < lines {
		var l *record.Leaf
		if l, err = r.NextLine(); err != nil {
			break
		}
		if m.Visit(l) != nil {
			return 0, ctx.Err()
		}
		n += int64(len(l.Line)) + int64(l.Size) + 1
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}

// awaitNext returns the oldest file of the log that has text and no receipt file. Until there is one,
// it adds late lines to the dated receipt files.
func (w *follower) awaitNext(ctx context.Context) (*batchfile.Source, error) {
	c := w.catalog
	for c.again, c.restUntil = true, (time.Time{}); ; {
		err := w.look(ctx)
		if err == nil && w.late == nil && c.hasLater() {
			var log *batchfile.Source
			if log, err = w.takeNext(ctx); log != nil {
				return log, nil
			}
		}
		if w.tell(); err != nil && !errors.Is(err, errMoved) {
			return nil, err
		}
		if !waits.Sleep(ctx, pollInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

// takeNext opens the next file, or returns nil if it is not known yet. It notes each one that it skips.
func (w *follower) takeNext(ctx context.Context) (*batchfile.Source, error) {
	c := w.catalog
	if c.unsettled {
		return nil, nil
	}
	if err := c.scan(ctx); err != nil || c.unsettled || slices.ContainsFunc(c.Entries, (*entry).owesLines) {
		return nil, err
	}
	c.learnNumbering()
	if c.lastRecorded() == nil || w.series.current().restarts() {
		c.forgetReusedNames()
	}
	for _, e := range c.waiting() {
		f, exists := c.fileOf(e)
		if !exists && time.Since(e.Gone) < settleTime {
			return nil, nil
		}
		if exists {
			w.warnIfEdited(f)
			log, err := w.begin(ctx, f)
			if log != nil || errors.Is(err, errMoved) || ctx.Err() != nil {
				return log, err
			}
			if e.Path == c.currentMatch() { // its lines wait until it can be read
				return nil, err
			}
			w.warn(fmt.Errorf("the rotated log %s is not recorded, so the next log begins as restarted: %w", f.path, err))
		}
		if err := w.series.end(nil, true, nil); err != nil {
			return nil, err
		}
		if e.Waiting, e.Late = false, false; !exists {
			c.nameGone(e)
			c.remove(e)
		}
	}
	if live := (listed{c.files.live, c.logFile}); live.FileInfo != nil {
		if log, err := openListed(live); err != nil {
			return nil, err
		} else if found := log.HasLine(); log.Close() == nil && found {
			w.warnIfEdited(live)
			return w.begin(ctx, live)
		}
	}
	return nil, c.save()
}

// begin opens a file, and makes it that of the present log.
func (w *follower) begin(ctx context.Context, f listed) (*batchfile.Source, error) {
	log, err := openListed(f)
	if err != nil {
		return nil, err
	}
	if err = log.Check(ctx); err == nil {
		err = w.catalog.checkListing()
	}
	if err != nil {
		_ = log.Close() // it was only read
		return nil, err
	}
	w.catalog.takeOver(log.Info)
	return log, nil
}
