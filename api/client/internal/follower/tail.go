package follower

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// pollInterval is the time between two looks at a log that has no new bytes.
	pollInterval = 250 * time.Millisecond
	// settleTime is how long a rotated log must stay as it is to count as finished. Its program
	// writes to it until it opens the new one.
	settleTime = 2 * time.Second
)

// tail reads one log while it grows, is renamed and is compressed. Until the log is finished, it
// returns only whole lines, because the bytes after them may be padding that is overwritten later.
type tail struct {
	catalog *catalog
	look    func(context.Context) error // is called between the polls

	text *digester // of all that was read
	last []byte    // the last markBytes of that

	file *batchfile.Source // nil while it is closed, which it is between two polls on Windows
	path string            // under which it was opened
	info fs.FileInfo       // of the file that had the text last
	rest io.Reader         // the bytes that may be read now, or nil

	padded   bool      // zeros follow the text
	drained  bool      // the last lines of a removed file were read
	finished bool      // rest goes to the last byte
	idle     time.Time // since when the log is rotated away or gone, and has no new bytes; or zero
	searched time.Time // when the other files were last searched for the text
	probed   time.Time // when all the padding was last searched for lines
}

// begin makes the tail read a file that has its text, and takes over that file.
func (t *tail) begin(ctx context.Context, log *batchfile.Source) error {
	t.close()
	t.file, t.path, t.info, t.idle = log, log.Name(), log.Info, time.Time{}
	if err := safefile.SyncDir(filepath.Dir(t.path)); err != nil && !batchfile.IsReadOnly(err) { // a power loss must not undo the rotation
		return err
	}
	if err := t.catalog.scan(ctx); err != nil {
		return err
	}
	if log.Format != "" {
		t.rest, t.finished = log.From(t.text.length), true
		return log.Secure(ctx)
	}
	return t.takeLines(ctx)
}

func (t *tail) close() {
	if t.file != nil {
		_ = t.file.Close() // it was only read
	}
	t.file, t.rest = nil, nil
}

// read waits for the next bytes. It returns io.EOF once the log is rotated away and finished.
func (t *tail) read(ctx context.Context, p []byte) (int, error) {
	for ctx.Err() == nil {
		if t.rest == nil {
			if err := t.poll(ctx); err != nil {
				return 0, err
			}
			continue
		}
		n, err := t.rest.Read(p)
		if errors.Is(err, io.EOF) {
			t.rest, err = nil, nil
		}
		if n > 0 || err != nil {
			_, _ = t.text.Write(p[:n]) // it never fails
			t.last = append(t.last, p[max(0, n-markBytes):n]...)
			t.last = append(t.last[:0], t.last[max(0, len(t.last)-markBytes):]...)
			return n, err
		}
	}
	return 0, context.Cause(ctx)
}

// poll waits a little, and finds out where the log goes on.
func (t *tail) poll(ctx context.Context) error {
	if t.finished {
		t.catalog.finish(t.text.digest(), t.path)
		return io.EOF
	}
	if !keepsLogOpen {
		t.close()
	}
	if !waits.Sleep(ctx, pollInterval) {
		return context.Cause(ctx)
	}
	live, err := statLog(t.catalog.livePath())
	if err != nil {
		return err
	}
	isLive := os.SameFile(live, t.info)
	if isLive && stampOf(live) == stampOf(t.info) && !t.catalog.locating && !t.padded { // writing to a mapped file need not change its time
		t.idle = time.Time{}
		return t.look(ctx)
	}
	before := stampOf(t.info)
	isOpen := t.reopen(isLive)
	hasText := isOpen && t.hasMarks()
	hasLostText := isOpen && !hasText && !t.catalog.locating
	// A busy log may have grown to its former size again. A rotated one that keeps its size is being shredded.
	if hasLostText && (isLive || t.catalog.followsPattern() && (t.info.Size() < before.Size || !t.catalog.hasLater())) {
		t.catalog.warnOfTruncation(t.path)
	}
	if t.catalog.own, t.catalog.locating = t.info, !hasText; !hasText {
		t.catalog.own = nil
	} else if isLive || stampOf(t.info) != before {
		t.idle = time.Time{}
	}
	if !hasText || isRemoved(t.file.File, t.info) {
		return t.search(ctx, hasText)
	}
	if err := t.takeLines(ctx); err != nil {
		return err
	}
	if err := t.look(ctx); err != nil || isLive || t.rest != nil {
		return err
	}
	return t.finishIfSettled(ctx)
}

// reopen brings t.file up to date, and reports whether it is open.
func (t *tail) reopen(isLive bool) bool {
	if t.file == nil {
		if isLive {
			t.path = t.catalog.logFile
		}
		t.file, _ = openListed(listed{t.info, t.path}) // a search follows
	}
	if t.file == nil {
		return false
	}
	info, err := t.file.Stat()
	if err != nil {
		return false
	}
	if path := lastPathOf(t.file.File); !isLive && path != "" && path != t.path && !isRemoved(t.file.File, info) {
		t.path, t.catalog.again, t.catalog.restUntil = path, true, time.Time{}
		t.catalog.names.learn(path, true)
	} else if !isLive && path != "" {
		t.catalog.names.learnDirectory(path)
	}
	t.info, t.file.Info, t.file.Size = info, info, info.Size()
	return true
}

// hasMarks reports whether the file still has the first and the last bytes that were read.
func (t *tail) hasMarks() bool {
	has := func(offset int64, want []byte) bool {
		got := make([]byte, len(want))
		_, err := io.ReadFull(t.file.From(offset), got)
		return err == nil && bytes.Equal(got, want)
	}
	return has(0, t.text.head) && has(t.text.length-int64(len(t.last)), t.last)
}

// takeLines sets t.rest if the file has new whole lines.
func (t *tail) takeLines(ctx context.Context) (err error) {
	from, to := t.text.length, t.file.Size
	t.padded = t.file.EndsWithZeros(from)
	if t.padded && time.Since(t.probed) < rescanInterval {
		to = t.file.StartOfPadding(from)
	} else {
		t.probed = time.Now()
	}
	if to, err = batchfile.LastLineEnd(t.file.File, from, to); errors.Is(err, io.EOF) || err == nil && to == from {
		return nil // after a truncation, the next poll searches for the text
	} else if err != nil {
		return err
	}
	t.rest, t.idle = io.NewSectionReader(t.file, from, to-from), time.Time{}
	return t.file.Secure(ctx)
}

// finishIfSettled ends a rotated log that its program no longer writes to.
func (t *tail) finishIfSettled(ctx context.Context) error {
	rotations := len(t.catalog.waiting()) // since the one that has ended this log
	isSettled := t.isSettled()
	if t.catalog.followsPattern() {
		if !t.catalog.hasLater() {
			t.idle = time.Time{} // the log is not rotated yet
			return nil
		}
		rotations-- // the current file waits too
	}
	if !isSettled && rotations == 0 {
		return nil
	}
	if info, err := t.file.Stat(); err == nil && isRemoved(t.file.File, info) {
		return nil // the scan may have taken its compressed copy for the next log, so the next poll searches for that copy
	}
	if (t.padded || t.text.length == 0) && !t.catalog.hasLater() { // such an end could not be recorded again if it changed
		return nil
	}
	if t.text.length > 0 && !beginsWith(ctx, t.file, t.text.digest()) {
		if !t.hasMarks() { // shred has just begun, so the next poll searches for a copy
			return nil
		}
		return batchfile.CauseOr(ctx, errLost)
	}
	t.rest, t.finished = t.file.From(t.text.length), true
	return t.file.Secure(ctx)
}

// isSettled reports whether there have been no new bytes for settleTime.
func (t *tail) isSettled() bool {
	if t.idle.IsZero() {
		t.idle = time.Now()
	}
	return time.Since(t.idle) >= settleTime
}

// search looks for a copy of a file that was removed, or that has lost the text. Without one, the log
// is lost as soon as it has gone on elsewhere. Until then, its disk may only be unmounted.
func (t *tail) search(ctx context.Context, hasText bool) error {
	c := t.catalog
	if time.Since(t.searched) < batchfile.Pause {
		return nil
	}
	t.searched = time.Now()
	if err := c.scan(ctx); err != nil || c.unsettled {
		return err
	}
	text := t.known()
	log, err := c.find(text.Length, func(log *batchfile.Source) int64 {
		if beginsWith(ctx, log, text) {
			return text.Length
		}
		return 0
	})
	switch {
	case log != nil:
		t.searched = time.Time{}
		return t.begin(ctx, log)
	case errors.Is(err, errMoved):
		return nil
	case err != nil || ctx.Err() != nil:
		return batchfile.CauseOr(ctx, err)
	case !t.isSettled() || !c.hasLater():
		return nil
	case hasText && t.file.Size > t.text.length && !t.drained:
		t.drained = true
		return t.takeLines(ctx)
	}
	return errLost
}

// known returns the text by which a copy of the file is recognised.
func (t *tail) known() digest {
	if e := t.catalog.ownEntry; t.text.length == 0 && e != nil {
		return e.Text
	}
	return t.text.digest()
}
