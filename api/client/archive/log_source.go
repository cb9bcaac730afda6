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
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// source is an open log file, up to the size that it had when it was opened.
type source struct {
	*os.File
	info fs.FileInfo
	size int64
	mark []byte // its first bytes

	checked bool   // check has succeeded
	format  string // the compression that is to be unpacked, or ""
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
	s.format = packed.Format(s.mark)
	return s, nil
}

// unpacks returns the compression of a log with these first bytes, or "", and refuses one that cannot
// be read. A log whose recorded first line has these bytes stays as it is.
func unpacks(logFile string, mark []byte, receiptFile string) (format string, _ error) {
	if format = packed.Format(mark); format == "" || packed.Format(firstLine(receiptFile)) == format {
		return "", nil
	} else if !packed.Readable(format) {
		return "", fmt.Errorf("%s is compressed with %s, %w", logFile, format, ErrCompressed)
	}
	return format, nil
}

// ErrCompressed means that a log has a compression that RecordLog cannot read.
var ErrCompressed = errors.New("but only gzip, xz, zstd and bzip2 can be read: unpack it first")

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
	if s.format == "" {
		return io.NewSectionReader(s, offset, max(0, s.size-offset))
	}
	text := packed.Unpack(s.format, io.NewSectionReader(s, 0, s.size))
	_, _ = io.CopyN(io.Discard, text, offset) // the next read returns the error
	return text
}

// secure makes sure that the log keeps the text that will be recorded: that it is on the disk, and
// that a compressed one has its checksum. A later sync would be too late, because the receipt file
// is synced each second.
func (s *source) secure(ctx context.Context) error {
	if err := s.check(ctx); err != nil {
		return err
	}
	return s.sync()
}

func (s *source) sync() error {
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
	if s.format != "" || finished || s.size == 0 {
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

// check returns an error unless a compressed log is whole.
func (s *source) check(ctx context.Context) error {
	if s.format == "" || s.checked {
		return nil
	}
	if _, err := io.Copy(io.Discard, walk.UntilDone(ctx, s.from(0))); err != nil {
		return fmt.Errorf("cannot read %s: %w", s.Name(), err)
	}
	s.checked = true
	return nil
}

func hasBytes(r io.Reader) bool {
	_, err := io.ReadFull(r, make([]byte, 1))
	return err == nil
}

// hasLine reports whether the log has a whole line. It does not search far into padding.
func (s *source) hasLine() bool {
	to := s.size
	if s.endsWithZeros(0) {
		to = s.startOfPadding(0)
	}
	end, _ := lastLineEnd(s.File, 0, to)
	return end > 0
}

// endsWithZeros reports whether the bytes after an offset end as padding does.
func (s *source) endsWithZeros(offset int64) bool {
	last := make([]byte, min(2, max(0, s.size-offset))) // half a character of UTF-16 may be zero
	n, _ := s.ReadAt(last, s.size-int64(len(last)))
	return n > 0 && isZeros(last[:n])
}

// startOfPadding returns the start of the first block after an offset that has only zeros, or the size.
func (s *source) startOfPadding(offset int64) int64 {
	block := make([]byte, 16<<10)
	for ; offset < s.size; offset += int64(len(block)) {
		if n, _ := s.ReadAt(block, offset); isZeros(block[:n]) {
			return offset
		}
	}
	return s.size
}
