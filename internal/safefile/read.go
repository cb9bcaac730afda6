package safefile

import (
	"fmt"
	"io"
	"os"
)

// OpenRegular opens a file for reading. It returns ErrNotFile for anything else, because opening or reading a pipe or
// a device may block for ever.
func OpenRegular(path string) (*os.File, error) {
	if info, err := os.Stat(path); err == nil && !IsFile(info.Mode()) {
		return nil, fmt.Errorf("%s %w", path, ErrNotFile)
	}
	return RetryOpen(func() (*os.File, error) { return os.Open(path) })
}

// ReadFile returns the content of a regular file, or an error if it has more than limit bytes.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := OpenRegular(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	tooLarge := fmt.Errorf("%s has more than %d bytes", path, limit)
	if info, err := f.Stat(); err == nil && info.Size() > limit {
		return nil, tooLarge
	}
	content, err := io.ReadAll(io.LimitReader(f, limit+1)) // It may grow meanwhile.
	if int64(len(content)) > limit {
		return nil, tooLarge
	}
	return content, err
}
