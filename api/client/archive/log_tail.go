package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const (
	// pollInterval is the time between two looks at a log that has no new bytes.
	pollInterval = 250 * time.Millisecond
	// settleTime is how long a rotated log must stay as it is to count as finished. Its program
	// writes to it until it opens the new one.
	settleTime = 2 * time.Second
	// markBytes is how many of its first and last bytes recognise a log.
	markBytes = 1024
)

// errLost means that no file has the text that was read.
var errLost = errors.New("the log is gone")

// position recognises a log under any name, and compressed, by the text that was read of it.
type position struct {
	offset      int64
	first, last []byte
	info        fs.FileInfo // of the file that had the text last
}

func (p *position) advance(text []byte) {
	p.offset += int64(len(text))
	p.first = append(p.first, text[:min(len(text), markBytes-len(p.first))]...)
	p.last = append(p.last, text[max(0, len(text)-markBytes):]...)
	p.last = append(p.last[:0], p.last[max(0, len(p.last)-markBytes):]...)
}

// find returns the file that has the text, or nil, and what follows that text.
func (p *position) find(files generations) (s *source, rest io.Reader, err error) {
	beginsWith := func(r io.Reader, want []byte) bool {
		got := make([]byte, len(want))
		_, err := io.ReadFull(r, got)
		return err == nil && bytes.Equal(got, want)
	}
	s, err = files.likeliest(p.info, p.info.ModTime().Add(-1)).search(func(s *source) bool {
		if !beginsWith(s.from(0), p.first) {
			return false
		}
		rest = s.from(p.offset - int64(len(p.last)))
		return beginsWith(rest, p.last)
	})
	return s, rest, err
}

// tail reads one log while it grows, is renamed and is compressed. It keeps no file open while it
// waits, because that would block a rotation on Windows.
type tail struct {
	position
	logFile string
	open    *source   // nil while all its bytes are read
	rest    io.Reader // of open
	packed  bool      // the last file was compressed, so nothing follows
	idle    time.Time // since when the log is rotated away or gone, and has no new bytes; or zero
}

// begin makes Read return a text of a file, and takes over the file.
func (t *tail) begin(ctx context.Context, s *source, rest io.Reader) error {
	isNew := t.info == nil || !os.SameFile(t.info, s.info)
	t.open, t.rest, t.info, t.packed = s, rest, s.info, s.gzip
	if isNew { // a power loss must not undo the rotation
		if err := safefile.SyncDir(filepath.Dir(t.logFile)); err != nil && !isReadOnly(err) {
			return err
		}
	}
	return s.secure(ctx)
}

func (t *tail) close() {
	if t.open != nil {
		_ = t.open.Close() // it was only read
	}
	t.open = nil
}

// read waits for the next bytes. It returns io.EOF once the log is rotated away and finished.
func (t *tail) read(ctx context.Context, p []byte) (int, error) {
	for ctx.Err() == nil {
		if t.open == nil {
			if err := t.poll(ctx); err != nil {
				return 0, err
			}
			continue
		}
		n, err := t.rest.Read(p)
		if errors.Is(err, io.EOF) {
			err = nil
			t.close()
		}
		if n > 0 || err != nil {
			t.advance(p[:n])
			t.idle = time.Time{}
			return n, err
		}
	}
	return 0, context.Cause(ctx)
}

// poll waits a little, and opens the log if it may have new bytes.
func (t *tail) poll(ctx context.Context) error {
	if t.packed {
		return io.EOF
	} else if err := sleep(ctx, pollInterval); err != nil {
		return err
	}
	var files generations
	if live, err := os.Stat(t.logFile); err == nil && isUnchanged(live, t.info) && live.Size() == t.offset {
		t.idle = time.Time{}
		return nil
	} else if err == nil && os.SameFile(live, t.info) {
		files = generations{{FileInfo: live, path: t.logFile, live: true}}
	}
	s, rest, err := t.find(files)
	if s == nil && err == nil {
		if files, err = listGenerations(t.logFile); err == nil {
			s, rest, err = t.find(files)
		}
	}
	switch {
	case err != nil:
		return err
	case s != nil && (s.gzip || s.size > t.offset || s.Name() == t.logFile):
		return t.begin(ctx, s, rest)
	case s != nil:
		t.info = s.info
		_ = s.Close() // it was only read
		return t.settle(io.EOF)
	case files.hasLines():
		return t.settle(errLost)
	}
	t.idle = time.Time{}
	return sleep(ctx, pause) // the disk may not be mounted
}

// settle returns end if there have been no new bytes for settleTime.
func (t *tail) settle(end error) error {
	if t.idle.IsZero() {
		t.idle = time.Now()
	}
	if time.Since(t.idle) < settleTime {
		return nil
	}
	return end
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
