package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestReadFileTakesOnlyARegularFileWithinItsLimit(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "notes")
	if _, err := ReadFile(path, 4); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: got %v", err)
	}
	if err := os.WriteFile(path, []byte("four"), 0o600); err != nil {
		t.Fatal(err)
	}
	if content, err := ReadFile(path, 4); string(content) != "four" || err != nil {
		t.Errorf("at the limit: got %q, %v", content, err)
	}
	if content, err := ReadFile(path, 3); content != nil || err == nil {
		t.Errorf("beyond the limit: got %q, %v", content, err)
	}
	if _, err := ReadFile(dir, 4); !errors.Is(err, ErrNotFile) {
		t.Errorf("a directory: got %v", err)
	}
}
