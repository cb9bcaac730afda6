package safefile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestLockedFileHasOneUserUnderEveryName(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := errors.Join(os.WriteFile("file", nil, 0o600), os.Link("file", "hard"), os.Symlink("file", "soft")); err != nil {
		t.Skipf("cannot make links: %v", err)
	}
	held, err := LockExisting("file")
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	for _, name := range []string{"file", filepath.Join(dir, "file"), "hard", "soft"} {
		if _, err := os.ReadFile(name); err != nil { // which would release a lock that belongs to the process
			t.Fatal(err)
		}
		if _, err := LockExisting(name); !errors.Is(err, ErrBusy) {
			t.Errorf("%s: want ErrBusy, got %v", name, err)
		}
	}
}
