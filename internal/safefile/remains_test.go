package safefile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestWriteFuncRemovesOnlyTheRemainsOfKilledCalls(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "export")
	kept := []string{"export.partial-ABCDEFGHI", "export.partial-my-notes", "other.partial-ABCDEFGH"}
	for _, name := range append([]string{"export.partial-ABCDEF27"}, kept...) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	err := WriteFunc(path, 0o666, func(io.Writer) error {
		if err := WriteFunc(path, 0o666, func(io.Writer) error { return io.ErrUnexpectedEOF }); !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatalf("a second call has disturbed a running one: %v", err)
	}
	entries, _ := os.ReadDir(dir)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if want := append([]string{"export"}, kept...); !slices.Equal(names, want) {
		t.Errorf("want %q, got %q", want, names)
	}
}
