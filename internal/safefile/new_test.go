package safefile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestNewFileIsCompleteAndReplacesNone covers two commands that write the same file at once, and
// one that fails.
func TestNewFileIsCompleteAndReplacesNone(t *testing.T) {
	path := filepath.Join(t.TempDir(), "blocks")
	full := errors.New("disk full")
	if err := WriteFunc(path, 0o666, func(out io.Writer) error {
		_, err := io.WriteString(out, "half")
		return errors.Join(err, full)
	}); !errors.Is(err, full) {
		t.Errorf("want the error of writing, got %v", err)
	}
	err := WriteFunc(path, 0o666, func(out io.Writer) error {
		if err := Write(path, []byte("the other"), 0o666); err != nil {
			t.Error(err)
		}
		_, err := io.WriteString(out, "the first")
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "exists") {
		t.Errorf("want an error that the file exists, got %v", err)
	}
	if raw, err := os.ReadFile(path); err != nil || string(raw) != "the other" {
		t.Errorf("want the file that was complete first, got %q, %v", raw, err)
	}
	if left, err := filepath.Glob(path + ".*"); err != nil || len(left) > 0 {
		t.Errorf("want no temporary files, got %v, %v", left, err)
	}
}
