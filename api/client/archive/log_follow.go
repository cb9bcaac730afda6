package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/loglink"
	"github.com/lp2pnode/lp2pnode/internal/packed"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// ErrCannotFollow means that Options.Follow is set for something that is no growing file.
var ErrCannotFollow = errors.New("cannot follow")

// follower records a log through its rotations. A receipt file proves one file of the log, and gets
// a dated name when that has ended. The receipt file, or else the last dated one, shows which file of
// the log comes next.
type follower struct {
	Options
	sender               Sender
	logFile, receiptFile string

	series   *series   // nil until receiptFile was opened
	result   *Result   // of receiptFile; nil until it was opened
	previous *position // the end of the log of the last dated receipt file; nil if that is gone
	known    bool      // previous is up to date
}

// follow is RecordLog with Options.Follow.
func follow(ctx context.Context, s Sender, logFile, receiptFile string, o Options) (*Result, error) {
	if err := checkFollow(logFile, receiptFile, o); err != nil {
		return nil, err
	}
	if info, err := os.Lstat(receiptFile); err == nil && info.Mode()&fs.ModeSymlink != 0 {
		return nil, existsf(receiptFile, "is a link, which a rotation would break: give the path of the file")
	}
	w := &follower{Options: o, sender: s, logFile: logFile, receiptFile: receiptFile}
	for wait := time.Duration(0); ; {
		began := time.Now()
		err := w.recordOne(ctx)
		switch {
		case ctx.Err() != nil:
			return w.result, context.Cause(ctx)
		case errors.Is(err, ErrExists), errors.Is(err, ErrBusy), errors.Is(err, client.ErrRevoked), err != nil && w.result == nil && !isFull(err):
			return w.result, err
		case err == nil || time.Since(began) > time.Minute:
			wait = 0
		}
		if err != nil {
			if wait == 0 {
				w.Warn(fmt.Errorf("the lines wait in %s, and recording goes on as soon as it can: %w", logFile, err))
			}
			wait = min(2*wait+pause, patience)
			_ = sleep(ctx, wait) // the next try returns the error
		}
	}
}

func checkFollow(logFile, receiptFile string, o Options) error {
	info, err := os.Stat(logFile)
	switch {
	case o.Finished:
		return fmt.Errorf("%w a log that is finished", ErrCannotFollow)
	case errors.Is(err, fs.ErrNotExist):
		o.Warn(fmt.Errorf("%s does not exist yet: waiting for it", logFile))
		return nil
	case err == nil && !safefile.IsFile(info.Mode()):
		return fmt.Errorf("%w %s, which is no regular file", ErrCannotFollow, logFile)
	}
	log, err := openSource(logFile)
	if err != nil {
		return err
	}
	defer log.Close()
	if packed.Format(log.mark) != "" {
		return fmt.Errorf("%w %s, which is compressed", ErrCannotFollow, logFile)
	}
	return checkNotInput(log.File, receiptFile)
}

// recordOne records one file of the log to its end, and gives the receipt file its dated name.
func (w *follower) recordOne(ctx context.Context) error {
	since := modTime(w.receiptFile)
	b, err := openLog(ctx, w.sender, w.receiptFile, w.Options, nil)
	if damage, damaged := errors.AsType[*record.DamageError](err); damaged {
		w.Warn(fmt.Errorf("%s is damaged in %w: the log is recorded again into a new receipt file", w.receiptFile, damage))
		w.known, w.result = false, &Result{}
		if err := w.openSeries(ctx, nil); err != nil {
			return err
		}
		return w.end(since, true)
	} else if err != nil {
		return err
	}
	w.result = b.file.result()
	if over, err := w.join(ctx, b.file); over || err != nil {
		if err = errors.Join(err, b.file.close()); err != nil {
			return err
		}
		return w.retire(since)
	}
	b.prepare = func(ctx context.Context) error { return w.series.announce(ctx, b.file) }
	t := &tail{logFile: w.logFile}
	start := func(ctx context.Context) (*source, error) { return w.awaitRecorded(ctx, b.file, since) }
	if w.result.Items == 0 {
		next, err := w.awaitNext(ctx)
		if err != nil {
			return errors.Join(err, b.file.close())
		}
		if w.series.current().restarts() {
			b.file.markRestarted()
		}
		start = func(context.Context) (*source, error) { return next, nil }
	}
	var lost bool
	if w.result, lost, err = w.copyLog(ctx, b, t, start); err != nil || w.result.Items == 0 {
		return err
	}
	if w.previous, w.known = &t.position, true; lost {
		w.Warn(fmt.Errorf("neither %s nor a rotated file beside it begins with the %d lines of %s: they were changed, moved or deleted, so a new receipt file begins", w.logFile, w.result.Items, w.receiptFile))
		w.previous = nil
	}
	if t.info != nil {
		since = t.info.ModTime()
	}
	return w.end(since, lost)
}

func (w *follower) openSeries(ctx context.Context, present *file) (err error) {
	if w.series != nil {
		return nil
	}
	s, err := openSeries(ctx, w.sender, w.receiptFile, present, w.Warn)
	if err == nil {
		err = s.update(func(*seriesState) {})
	}
	if err == nil {
		w.series = s
	}
	return err
}

// join compares the receipt file with the state of the series. It reports whether the file's log is
// over, so that the file only needs its dated name.
func (w *follower) join(ctx context.Context, f *file) (over bool, _ error) {
	if err := w.openSeries(ctx, f); err != nil {
		return false, err
	}
	first, err := f.firstBatch(ctx)
	if err != nil {
		return false, err
	}
	state, hasLines := w.series.current(), f.result().Items > 0
	isKnown := state.Log.First != chain.Hash{}
	switch {
	case state.Ended != nil && isKnown && first == state.Log.First:
		return true, nil
	case state.Ended == nil && isKnown && first != state.Log.First:
		w.Warn(fmt.Errorf("%s was removed or replaced, so the log is recorded again into a new receipt file", w.receiptFile))
		return hasLines, w.series.end(nil, true)
	}
	return hasLines && state.restarts() && !f.isRestarted(), nil // a log that begins as lost needs the mark
}

// end notes why the log of the receipt file is over, and then gives that file its dated name.
func (w *follower) end(written time.Time, lost bool) error {
	if err := w.series.end(w.result.Receipt, lost); err != nil {
		return err
	}
	return w.retire(written)
}

// copyLog records the file that start returns until it is finished or lost, and gets all receipts.
func (w *follower) copyLog(ctx context.Context, b *batcher, t *tail, start func(context.Context) (*source, error)) (_ *Result, lost bool, _ error) {
	reading, stop := context.WithCancel(ctx)
	done, recorded := make(chan struct{}), b.file.result().Items
	result, err := b.take(ctx, func() error {
		defer close(done)
		defer t.close()
		log, err := start(reading)
		if err == nil {
			err = t.begin(reading, log, log.from(0))
		}
		if err == nil {
			err = w.copyAfter(b.file, recorded, readerFunc(func(p []byte) (int, error) { return t.read(reading, p) }))
		}
		if lost = errors.Is(err, errLost); lost {
			return nil
		}
		return err
	})
	stop()
	<-done
	return result, lost, err
}

// copyAfter adds the lines of a log that follow the recorded ones.
func (w *follower) copyAfter(to *file, recorded uint64, log io.Reader) error {
	m := &matcher{lines: to.linesOf(log), logFile: w.logFile, receiptFile: to.Path}
	for ; m.number+1 < recorded; m.number++ {
		if _, err := m.lines.Next(); err != nil {
			return err
		}
	}
	if recorded > 0 { // the line may have gone on since it was compared
		if err := m.visit(to.last); m.differs {
			return errLost
		} else if err != nil {
			return err
		}
	}
	return m.copyRest(to, true)
}

// awaitRecorded returns the file of the log that begins with the lines of the receipt file, which was
// last written at a time. It returns errLost if there is none, and the present log has other lines.
func (w *follower) awaitRecorded(ctx context.Context, f *file, written time.Time) (*source, error) {
	if dated, _ := w.lastDated(); dated != "" { // retire returns the error
		written = modTime(dated)
	}
	for before := generations(nil); ; {
		files, err := listGenerations(w.logFile)
		if err != nil {
			return nil, err
		}
		if log, err := findRecorded(ctx, f, files.likeliest(nil, written)); log != nil || err != nil {
			return log, err
		}
		if after, _ := listGenerations(w.logFile); before.hasLines() && files.sameNames(before) && files.sameNames(after) {
			return nil, errLost
		}
		before = files
		if err := sleep(ctx, settleTime); err != nil {
			return nil, err
		}
	}
}

// findRecorded returns the first file that begins with the lines of a receipt file, or nil.
func findRecorded(ctx context.Context, f *file, files generations) (*source, error) {
	var failed error
	recorded := f.result().Items
	log, err := files.search(func(log *source) bool {
		_, _ = log.trimToText(false) // the next read returns the error
		m := &matcher{lines: record.NewLineReader(log.from(0))}
		r, err := record.NewBatchReader(f.reader(ctx))
		for err == nil && m.number < recorded {
			var l *record.Leaf
			if l, err = r.NextLine(); err == nil && m.visit(l) != nil {
				return false
			}
		}
		failed = errors.Join(failed, err)
		return err == nil
	})
	if log == nil && err == nil {
		err = failed
	}
	return log, err
}

// retire gives the receipt file its dated name, and the time at which its log was last written.
func (w *follower) retire(written time.Time) error {
	last, err := lastDated(w.receiptFile)
	if err != nil {
		return err
	}
	date := time.Now()
	if !date.After(last.Add(time.Second)) { // so that the names keep their order
		date = last.Add(time.Second)
	}
	l, err := safefile.LockExisting(w.receiptFile)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()         // Publish has synced it
	_ = os.Chtimes(l.Path, written, written) // it only helps to tell the files of a log apart
	if err := l.Publish(loglink.DatedName(w.receiptFile, date)); err != nil {
		return err
	}
	w.Rotated(l.Path, w.result.Items)
	w.result = &Result{}
	return nil
}

// lastDated returns the path of the last dated receipt file, or "".
func (w *follower) lastDated() (string, error) {
	last, err := lastDated(w.receiptFile)
	if last.IsZero() {
		return "", err
	}
	return loglink.DatedName(w.receiptFile, last), err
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

func isReadOnly(err error) bool { return errors.Is(err, syscall.EROFS) }
