package batchfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Source is an open log file, up to the size that it had when it was opened.
type Source struct {
	*os.File
	Info fs.FileInfo
	Size int64
	Mark []byte // its first bytes

	checked bool   // check has succeeded
	Format  string // the compression that is to be unpacked, or ""
}

// OpenSource opens a log, and recognises its compression.
func OpenSource(path string) (*Source, error) {
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(path) })
	if err != nil {
		return nil, err
	}
	s := &Source{File: f}
	if s.Info, err = f.Stat(); err == nil {
		s.Size = s.Info.Size()
		s.Mark, err = io.ReadAll(io.NewSectionReader(f, 0, min(s.Size, packed.MarkBytes)))
	}
	if err != nil {
		_ = f.Close() // it was only read
		return nil, err
	}
	s.Format = packed.FormatOf(path, s.Mark)
	return s, nil
}

// unpacks returns the compression of a log with these first bytes, or "", and refuses one that cannot
// be read. A log whose recorded first line has these bytes stays as it is.
func unpacks(logFile string, mark []byte, receiptFile string) (format string, _ error) {
	if format = packed.FormatOf(logFile, mark); format == "" || packed.FormatOf(logFile, FirstLine(receiptFile)) == format {
		return "", nil
	} else if !packed.Readable(format) {
		return "", fmt.Errorf("%s is compressed with %s, %w", logFile, format, ErrCompressed)
	}
	return format, nil
}

// ErrCompressed means that a log has a compression that RecordLog cannot read.
var ErrCompressed = errors.New("but only gzip, xz, zstd and bzip2 can be read: unpack it first")

// From returns the text from an offset. If the text is shorter, the result is empty.
func (s *Source) From(offset int64) io.Reader {
	if s.Format == "" {
		return io.NewSectionReader(s, offset, max(0, s.Size-offset))
	}
	text := packed.Unpack(s.Format, io.NewSectionReader(s, 0, s.Size))
	_, _ = io.CopyN(io.Discard, text, offset) // the next read returns the error
	return text
}

// Secure makes sure that the log keeps the text that will be recorded: that it is on the disk, and
// that a compressed one has its checksum. A later sync would be too late, because the receipt file
// is synced each second.
func (s *Source) Secure(ctx context.Context) error {
	if err := s.Check(ctx); err != nil {
		return err
	}
	return s.Sync()
}

// Sync waits until the disk has the log, where a reader can demand that.
func (s *Source) Sync() error {
	if runtime.GOOS != "windows" {
		if err := safefile.SyncLog(s.File); err != nil && !safefile.IsUnsupported(err) && !IsReadOnly(err) {
			return err
		}
	} else if f, err := os.OpenFile(s.Name(), os.O_WRONLY, 0); err == nil { // Windows syncs only for a writer
		return errors.Join(safefile.SyncLog(f), f.Close())
	}
	return nil
}

// TrimToText reports whether the log ends in the middle of a line. Unless it is finished, half a
// character of UTF-16 is then left out.
func (s *Source) TrimToText(finished bool) (torn bool, err error) {
	if s.Format != "" || finished || s.Size == 0 {
		return false, nil
	}
	lineEnd, size := LineEndOf(s.File), s.Size
	last := make([]byte, len(lineEnd))
	s.Size -= size % int64(len(last))
	if _, err := s.ReadAt(last, s.Size-int64(len(last))); err != nil {
		return false, err
	}
	if high := bytes.IndexByte(lineEnd, 0); high >= 0 && last[high]&0xfc == 0xd8 {
		s.Size -= 2
	}
	return s.Size < size || !bytes.Equal(last, lineEnd), nil
}

// Check returns an error unless a compressed log is whole.
func (s *Source) Check(ctx context.Context) error {
	if s.Format == "" || s.checked {
		return nil
	}
	if _, err := io.Copy(io.Discard, walk.UntilDone(ctx, s.From(0))); err != nil {
		return fmt.Errorf("cannot read %s: %w", s.Name(), err)
	}
	s.checked = true
	return nil
}

// HasLine reports whether the log has a whole line. It does not search far into padding.
func (s *Source) HasLine() bool {
	to := s.Size
	if s.EndsWithZeros(0) {
		to = s.StartOfPadding(0)
	}
	end, _ := LastLineEnd(s.File, 0, to)
	return end > 0
}

// EndsWithZeros reports whether the bytes after an offset end as padding does.
func (s *Source) EndsWithZeros(offset int64) bool {
	last := make([]byte, min(2, max(0, s.Size-offset))) // half a character of UTF-16 may be zero
	n, _ := s.ReadAt(last, s.Size-int64(len(last)))
	return n > 0 && IsZeros(last[:n])
}

// StartOfPadding returns the start of the first block after an offset that has only zeros, or the size.
func (s *Source) StartOfPadding(offset int64) int64 {
	block := make([]byte, 16<<10)
	for ; offset < s.Size; offset += int64(len(block)) {
		if n, _ := s.ReadAt(block, offset); IsZeros(block[:n]) {
			return offset
		}
	}
	return s.Size
}

// IsReadOnly reports whether an error comes from a read-only file system.
func IsReadOnly(err error) bool { return errors.Is(err, syscall.EROFS) }

// IsRotated reports whether a path has the name of a rotated log, and the present log lies beside it.
func IsRotated(path string) bool {
	dir, name := filepath.Split(path)
	for at := 1; at < len(name); at++ {
		if logname.HasUsualSuffix(name, name[:at]) {
			if info, err := os.Stat(dir + name[:at]); err == nil && safefile.IsFile(info.Mode()) {
				return true
			}
		}
	}
	return false
}
