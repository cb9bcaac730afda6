package follower

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// ErrCannotFollow means that Options.Follow is set for something that is no growing file.
var ErrCannotFollow = errors.New("cannot follow")

// follower records a log through its rotations. A receipt file proves one file of the log, and gets
// a dated name when that has ended. The catalog says which file comes next, and the series signs how
// the logs follow each other.
type follower struct {
	batchfile.Options
	sender               batchfile.Chain
	logFile, receiptFile string
	spawn                func(func(context.Context)) // runs a function until the follower ends

	result  *batchfile.Result // of receiptFile; nil until it was opened
	present *batchfile.File   // likewise
	series  *series           // nil until receiptFile was opened
	catalog *catalog          // likewise
	late    *lateLines        // or nil
	lateAt  time.Time         // when late lines were last begun

	unsure      error // why the last search for lost receipts could not finish, or nil
	lackWarning sync.Once

	mu       sync.Mutex
	warnings []error // wait for the caller's goroutine; guarded by mu
}

// Follow records a log through its rotations until ctx ends, as archive.RecordLog describes.
func Follow(ctx context.Context, s batchfile.Chain, logFile, receiptFile string, o batchfile.Options) (*batchfile.Result, error) {
	if err := checkFollow(logFile, receiptFile, o); err != nil {
		return nil, err
	}
	if info, err := os.Lstat(receiptFile); err == nil && info.Mode()&fs.ModeSymlink != 0 {
		return nil, batchfile.Existsf(receiptFile, "is a link, which a rotation would break: give the path of the file")
	}
	w := &follower{Options: o, sender: s, logFile: logFile, receiptFile: receiptFile}
	var running sync.WaitGroup
	defer running.Wait()
	background, stop := context.WithCancel(ctx)
	defer stop()
	w.spawn = func(work func(context.Context)) { running.Go(func() { work(background) }) }
	for wait := time.Duration(0); ; {
		began := time.Now()
		err := w.recordOne(ctx)
		w.tell()
		switch {
		case ctx.Err() != nil:
			return w.result, context.Cause(ctx)
		case errors.Is(err, safefile.ErrExists), errors.Is(err, safefile.ErrBusy), batchfile.EndsRecording(err), err != nil && w.result == nil && !isFull(err):
			return w.result, err
		case err == nil || time.Since(began) > time.Minute:
			wait = 0
		}
		if err != nil {
			if wait == 0 {
				w.Warn(fmt.Errorf("the lines wait in %s, and recording goes on as soon as it can: %w", logFile, err))
			}
			wait = min(2*wait+batchfile.Pause, batchfile.Patience)
			waits.Sleep(ctx, wait) // the next try returns the error
		}
	}
}

func checkFollow(logFile, receiptFile string, o batchfile.Options) error {
	if _, err := path.Match(filepath.ToSlash(o.RotatedFiles), ""); err != nil { // filepath.Match stops at the first mismatch
		return fmt.Errorf("%w %s with the pattern %q for its rotated files: %w", ErrCannotFollow, logFile, o.RotatedFiles, err)
	}
	if o.Finished {
		return fmt.Errorf("%w a log that is finished", ErrCannotFollow)
	}
	current := currentFile(logFile, receiptFile)
	if current == "" && logFile != "" {
		o.Warn(fmt.Errorf("the pattern %s matches no current log yet: waiting for one", logFile))
		return nil
	}
	info, err := os.Stat(current)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		o.Warn(fmt.Errorf("%s does not exist yet: waiting for it", logFile))
		return nil
	case err == nil && !safefile.IsFile(info.Mode()):
		return fmt.Errorf("%w %s, which is no regular file", ErrCannotFollow, logFile)
	}
	log, err := batchfile.OpenSource(current)
	if err != nil {
		return err
	}
	defer log.Close()
	if packed.Format(log.Mark) != "" {
		return fmt.Errorf("%w %s, which is compressed", ErrCannotFollow, logFile)
	}
	return batchfile.CheckNotInput(log.File, receiptFile)
}

// warn may be called in any goroutine. tell passes the warning on.
func (w *follower) warn(why error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.warnings = append(w.warnings, why)
}

func (w *follower) tell() {
	w.mu.Lock()
	warnings := w.warnings
	w.warnings = nil
	w.mu.Unlock()
	for _, why := range warnings {
		w.Warn(why)
	}
}

// recordOne records one file of the log to its end, and gives the receipt file its dated name.
func (w *follower) recordOne(ctx context.Context) error {
	written := modTime(w.receiptFile)
	b, err := batchfile.OpenLog(ctx, w.sender, w.receiptFile, w.nextAccess(), w.Options, nil)
	if damage, damaged := errors.AsType[*record.DamageError](err); damaged {
		w.Warn(fmt.Errorf("%s is damaged in %w: the log is recorded again into a new receipt file", w.receiptFile, damage))
		w.result = &batchfile.Result{}
		if err := w.open(ctx, nil); err != nil {
			return err
		}
		return w.end(written, true)
	} else if err != nil {
		return err
	}
	over, err := w.join(ctx, b.File)
	var next *batchfile.Source
	if err == nil && !over && w.result.Items == 0 {
		next, err = w.awaitNext(ctx)
	}
	if over || err != nil {
		if err = errors.Join(err, b.File.Finish()); err != nil {
			return err
		}
		return w.retire(written)
	}
	if next != nil && w.series.current().restarts() {
		b.File.MarkRestarted()
	}
	b.File.MarkLate(w.series.current().lateMark())
	w.warnOfWiderAccess()
	t := &tail{catalog: w.catalog, look: w.look, text: newDigester()}
	lost, err := w.copyLog(ctx, b, t, next)
	if err != nil {
		return w.withFirstUnproved(ctx, err, t.path)
	} else if w.result.Items == 0 {
		w.warn(fmt.Errorf("%s was changed or removed before it could be recorded, so the next log begins as restarted", t.path))
		w.catalog.release()
		return w.series.end(nil, true, w.files())
	}
	if lost {
		w.warn(fmt.Errorf("neither %s nor a rotated file beside it begins with the %d lines of %s: they were changed, moved or deleted, so a new receipt file begins", w.logFile, w.result.Items, w.receiptFile))
	}
	if t.info != nil {
		written = t.info.ModTime()
	}
	return w.end(written, lost)
}

// open reads the state, unless that is done. present is the receipt file, or nil if that is damaged.
func (w *follower) open(ctx context.Context, present *batchfile.File) (err error) {
	if w.catalog != nil {
		return nil
	}
	if w.series, err = openSeries(ctx, w.sender, w.receiptFile, present, w.Warn); err != nil {
		return err
	}
	if known := w.openCatalog(); !known {
		err = w.rebuildCatalog(ctx, present)
	}
	if err != nil {
		w.catalog = nil
	}
	return err
}

// files returns what the state has to say about the files of the log.
func (w *follower) files() json.RawMessage {
	files, _ := json.Marshal(w.catalog.knownFiles) // it has nothing that could fail
	return files
}

func (w *follower) saveFiles() error {
	files := w.files()
	if bytes.Equal(files, w.series.current().Files) {
		return nil
	}
	return w.series.update(func(state *seriesState) { state.Files = files })
}

// join compares the receipt file with the state of the series. It reports whether the file's log is
// over, so that the file only needs its dated name.
func (w *follower) join(ctx context.Context, f *batchfile.File) (over bool, _ error) {
	if err := w.open(ctx, f); err != nil {
		return false, err
	}
	w.present, w.result = f, f.Snapshot()
	w.catalog.own, w.catalog.ownEntry, w.catalog.locating = nil, nil, false
	first, err := f.FirstBatch(ctx)
	if err != nil {
		return false, err
	}
	state, hasLines := w.series.current(), f.Snapshot().Items > 0
	isKnown := state.Log.First != chain.Hash{}
	switch {
	case state.Ended != nil && isKnown && first == state.Log.First:
		return true, nil
	case state.Ended == nil && isKnown && first != state.Log.First:
		w.Warn(fmt.Errorf("%s was removed or replaced, so the log is recorded again into a new receipt file", w.receiptFile))
		return hasLines, w.series.end(nil, true, nil)
	}
	return hasLines && state.restarts() && !f.IsRestarted(), nil // a log that begins as lost needs the mark
}

// end notes why the log of the receipt file is over, and then gives that file its dated name.
func (w *follower) end(written time.Time, lost bool) error {
	dated, err := w.nextDatedName()
	if err != nil {
		return err
	}
	c := w.catalog
	if lost {
		c.release()
	} else {
		c.ownEntry.Waiting, c.ownEntry.Receipts, c.ownEntry = false, filepath.Base(dated), nil
	}
	if err := w.series.end(w.result.Receipt, lost, w.files()); err != nil {
		w.catalog, w.late = nil, nil // the next try goes on from the state on the disk
		return err
	}
	return w.rename(dated, written)
}

// copyLog records a file until it is finished or lost, and gets all receipts. If log is nil, the file
// is the one that begins with the lines of the receipt file.
func (w *follower) copyLog(ctx context.Context, b *batchfile.Batcher, t *tail, log *batchfile.Source) (lost bool, err error) {
	reading, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Add(1)
	recorded, numbering := w.result.Items, w.catalog.unusualNumbering()
	present := b.File.Snapshot().Receipt // until Prepare has renewed it
	b.Tick, b.RenewSeries = w.tell, func(ctx context.Context) error { return w.renewSeries(ctx, present) }
	b.Prepare = func(ctx context.Context) error {
		w.warnOfUsedName(ctx)
		if err := w.series.announce(ctx, b.File, numbering); err != nil {
			return err
		}
		if err := b.File.RenewLog(ctx, w.sender); err != nil {
			return err
		}
		present = nil
		return w.finishRenewal(ctx)
	}
	w.result, err = b.Take(ctx, func() (err error) {
		defer running.Done()
		if w.catalog.locating = log == nil; log == nil {
			log, err = w.awaitRecorded(reading, b.File)
		}
		if err == nil {
			err = t.begin(reading, log)
		}
		if err == nil {
			err = w.copyAfter(b.File, recorded, batchfile.ReaderFunc(func(p []byte) (int, error) { return t.read(reading, p) }))
		}
		if t.close(); errors.Is(err, errLost) {
			w.catalog.release()
			lost, err = true, nil
		}
		if err == nil {
			running.Go(func() { w.watch(reading) })
		}
		return err
	})
	stop()
	running.Wait()
	return lost, err
}

// warnOfUsedName reports a series that begins under a name which its key has used before. The earlier
// logs may belong to another machine, so that is no reason to sign a restart.
func (w *follower) warnOfUsedName(ctx context.Context) {
	s := w.sender
	if s.Node == nil || s.Name == "" || w.series.current().Log.Number > 0 {
		return
	}
	page, err := s.Node.FindRecords(ctx, client.RecordQuery{Subject: s.Name, From: s.Address(), Limit: 1})
	if err == nil && len(page.Records) > 0 { // the start meets the same error
		w.warn(fmt.Errorf("%s begins a new series, although this key has recorded under the name %q before, and an audit will report that: keep the files of the earlier series", w.receiptFile, s.Name))
	}
}

// watch keeps scanning while a log waits for its last receipts, so that it can name each file that
// retention removes during an outage.
func (w *follower) watch(ctx context.Context) {
	for waits.Sleep(ctx, pollInterval) {
		_ = w.catalog.look(ctx) // the next log's scan returns the error
	}
}

// copyAfter adds the lines of a log that follow the recorded ones.
func (w *follower) copyAfter(to *batchfile.File, recorded uint64, log io.Reader) error {
	m := &batchfile.Matcher{Lines: to.LinesOf(log), LogFile: w.logFile, ReceiptFile: to.Path}
	for ; m.Number+1 < recorded; m.Number++ {
		if _, err := m.Lines.Next(); errors.Is(err, io.EOF) {
			return errLost
		} else if err != nil {
			return err
		}
	}
	if recorded > 0 { // the line may have gone on since it was compared
		if err := m.Visit(to.Last); m.Differs {
			return errLost
		} else if err != nil {
			return err
		}
	}
	return m.CopyRest(to, true)
}

// retire gives its dated name to a receipt file whose end is noted already.
func (w *follower) retire(written time.Time) error {
	dated, err := w.nextDatedName()
	if err != nil {
		return err
	}
	if e := w.catalog.lastRecorded(); e != nil && !w.series.current().restarts() { // end has chosen the name
		dated = filepath.Join(filepath.Dir(w.receiptFile), filepath.Base(e.Receipts))
		if safefile.Check(dated) != nil {
			dated, _ = w.nextDatedName()
		}
	}
	return w.rename(dated, written)
}

// nextDatedName returns a name for the receipt file that sorts after those of the earlier ones.
func (w *follower) nextDatedName() (string, error) {
	date := time.Now()
	dated, err := receiptfile.Dated(w.receiptFile)
	if e := w.catalog.lastRecorded(); e != nil {
		dated = append(dated, e.Receipts)
	}
	for _, path := range dated[max(0, len(dated)-2):] {
		if _, last, _ := loglink.ParseDatedName(path); !date.After(last.Add(time.Second)) {
			date = last.Add(time.Second)
		}
	}
	return loglink.DatedName(w.receiptFile, date), err
}

// rename gives the receipt file a dated name, and the time at which its log was last written.
func (w *follower) rename(dated string, written time.Time) error {
	l, err := safefile.LockExisting(w.receiptFile)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()         // Publish has synced it
	_ = os.Chtimes(l.Path, written, written) // it only helps to tell the files of a log apart
	if err := l.Publish(dated); err != nil {
		return err
	}
	w.tell()
	w.Rotated(l.Path, w.result.Items)
	w.result = &batchfile.Result{}
	return nil
}

// modTime returns zero for a file that does not exist.
func modTime(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

func isFull(err error) bool {
	const windowsHandleDiskFull, windowsDiskFull = 39, 112
	number, _ := errors.AsType[syscall.Errno](err)
	return number == syscall.ENOSPC || number == syscall.EDQUOT || runtime.GOOS == "windows" && (number == windowsHandleDiskFull || number == windowsDiskFull)
}
