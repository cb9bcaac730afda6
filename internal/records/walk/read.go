package walk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// ErrChanged means that a file changed during each of three readings.
var ErrChanged = errors.New("it changed while it was read")

// ReadFile calls read with the content of a file, which may be a link. If the file changes meanwhile,
// ReadFile calls read again from the start, and fails after three tries. It reads a pipe or a device once.
func ReadFile(ctx context.Context, path string, read func(io.Reader) error) error {
	again := false
	return explainChange(path, retryChanged(func() error {
		f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(path) })
		if err != nil {
			return err
		}
		defer f.Close()
		defer context.AfterFunc(ctx, func() { _ = f.Close() })() // which ends the read of a silent pipe

		if again { // on some systems, /dev/stdin keeps its position
			if _, err := f.Seek(0, io.SeekStart); err != nil {
				return err
			}
		}
		again = true
		return ReadOnce(ctx, f, read)
	}))
}

// Read is ReadFile for an input that is open, such as standard input. It begins at the present position.
func Read(ctx context.Context, input io.Reader, read func(io.Reader) error) error {
	f, ok := input.(*os.File)
	if !ok {
		return read(UntilDone(ctx, input))
	}
	start, err := f.Seek(0, io.SeekCurrent)
	if err != nil { // as for a pipe
		return read(UntilDone(ctx, input))
	}
	return explainChange(f.Name(), retryChanged(func() error {
		if _, err := f.Seek(start, io.SeekStart); err != nil {
			return err
		}
		return ReadOnce(ctx, f, read)
	}))
}

// ReadOnce is Read for a caller that cannot start again. It returns ErrChanged after the first change.
func ReadOnce(ctx context.Context, f *os.File, read func(io.Reader) error) error {
	before, err := versionOf(f)
	if err != nil {
		return err
	}
	return readVersion(ctx, f, before, read)
}

// readVersion returns ErrChanged if a file is no longer of a version after read, also if read fails.
func readVersion(ctx context.Context, f *os.File, before version, read func(io.Reader) error) error {
	err := read(UntilDone(ctx, f))
	if ctx.Err() != nil {
		return ctx.Err()
	} else if !before.isFile {
		return err
	}
	switch after, statErr := versionOf(f); {
	case statErr != nil:
		return statErr
	case after != before:
		return ErrChanged
	}
	return err
}

// version differs after each write to a file, as far as the file system keeps times.
type version struct {
	isFile            bool
	size              int64
	modified, changed int64 // in nanoseconds; a program can set only the first

	links         uint64 // 0 if the system does not say; likewise the next two
	device, inode uint64
}

// fileVersion fails if something else has taken the place of a file since it was listed.
func fileVersion(f *os.File) (version, error) {
	v, err := versionOf(f)
	if err == nil && !v.isFile {
		err = ErrChanged
	}
	return v, err
}

func retryChanged(try func() error) (err error) {
	for range 3 {
		if err = try(); !errors.Is(err, ErrChanged) {
			break
		}
	}
	return err
}

func explainChange(path string, err error) error {
	if errors.Is(err, ErrChanged) {
		return fmt.Errorf("cannot use %s: %w (wait until its program has finished, or take a copy)", path, err)
	}
	return err
}

// UntilDone returns a reader that fails once ctx has ended.
func UntilDone(ctx context.Context, r io.Reader) io.Reader {
	return readerFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return r.Read(p)
	})
}

type readerFunc func([]byte) (int, error)

func (read readerFunc) Read(p []byte) (int, error) { return read(p) }
