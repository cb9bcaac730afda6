package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/packed"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/walk"
)

// source is an open log file, up to the size that it had when it was opened.
type source struct {
	*os.File
	info fs.FileInfo
	size int64
	mark []byte // its first bytes
	gzip bool   // it is to be unpacked
}

func openSource(path string) (*source, error) {
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(path) })
	if err != nil {
		return nil, err
	}
	s := &source{File: f}
	if s.info, err = f.Stat(); err == nil {
		s.size = s.info.Size()
		s.mark, err = io.ReadAll(io.NewSectionReader(f, 0, min(s.size, packed.MarkBytes)))
	}
	if err != nil {
		_ = f.Close() // it was only read
		return nil, err
	}
	s.gzip = packed.Format(s.mark) == "gzip"
	return s, nil
}

// unpacks reports whether a log with these first bytes is to be unpacked, and refuses other formats
// than gzip. A log whose recorded first line has these bytes stays as it is.
func unpacks(logFile string, mark []byte, receiptFile string) (bool, error) {
	format := packed.Format(mark)
	if format == "" || packed.Format(firstLine(receiptFile)) == format {
		return false, nil
	} else if format != "gzip" {
		return false, fmt.Errorf("%s is compressed with %s, %w", logFile, format, ErrCompressed)
	}
	return true, nil
}

// ErrCompressed means that a log has a compression that RecordLog cannot read.
var ErrCompressed = errors.New("but only gzip can be read: unpack it first")

// firstLine returns the text of line 1 in a receipt file, if that can be read.
func firstLine(receiptFile string) []byte {
	if info, err := os.Stat(receiptFile); err != nil || !safefile.IsFile(info.Mode()) {
		return nil
	}
	f, err := os.Open(receiptFile)
	if err != nil {
		return nil
	}
	defer f.Close()
	if r, err := record.NewBatchReader(f); err == nil {
		if l, err := r.Next(); err == nil {
			return l.Line
		}
	}
	return nil
}

// from returns the text from an offset. If the text is shorter, the result is empty.
func (s *source) from(offset int64) io.Reader {
	if !s.gzip {
		return io.NewSectionReader(s, offset, max(0, s.size-offset))
	}
	text := packed.Gunzip(io.NewSectionReader(s, 0, s.size))
	_, _ = io.CopyN(io.Discard, text, offset) // the next read returns the error
	return text
}

// secure makes sure that the log keeps the text that will be recorded: that it is on the disk, and
// that a compressed one has its checksum. A later sync would be too late, because the receipt file
// is synced each second.
func (s *source) secure(ctx context.Context) error {
	if s.gzip {
		if _, err := io.Copy(io.Discard, walk.UntilDone(ctx, s.from(0))); err != nil {
			return fmt.Errorf("cannot read %s: %w", s.Name(), err)
		}
	}
	if runtime.GOOS != "windows" {
		if err := syncFile(s.File); err != nil && !safefile.IsUnsupported(err) && !isReadOnly(err) {
			return err
		}
	} else if f, err := os.OpenFile(s.Name(), os.O_WRONLY, 0); err == nil { // Windows syncs only for a writer
		return errors.Join(syncFile(f), f.Close())
	}
	return nil
}

// trimToText reports whether the log ends in the middle of a line. Unless it is finished, half a
// character of UTF-16 is then left out.
func (s *source) trimToText(finished bool) (torn bool, err error) {
	if s.gzip || finished || s.size == 0 {
		return false, nil
	}
	lineEnd, size := lineEndOf(s.File), s.size
	last := make([]byte, len(lineEnd))
	s.size -= size % int64(len(last))
	if _, err := s.ReadAt(last, s.size-int64(len(last))); err != nil {
		return false, err
	}
	if high := bytes.IndexByte(lineEnd, 0); high >= 0 && last[high]&0xfc == 0xd8 {
		s.size -= 2
	}
	return s.size < size || !bytes.Equal(last, lineEnd), nil
}
