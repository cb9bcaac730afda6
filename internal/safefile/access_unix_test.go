//go:build unix

package safefile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

func TestACopyHasNoReaderThatItsSourceLacks(t *testing.T) {
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	defer syscall.Umask(syscall.Umask(0))
	for _, c := range []struct {
		dir, file, umask, want fs.FileMode
		beside                 bool
	}{
		{0o755, 0o644, 0o022, 0o644, false},
		{0o755, 0o660, 0o022, 0o640, false},
		{0o755, 0o640, 0o077, 0o600, false},
		{0o755, 0o604, 0o022, 0o600, false},
		{0o755, 0o400, 0o022, 0o600, false},
		{0o750, 0o644, 0o022, 0o640, false},
		{0o700, 0o644, 0o022, 0o600, false},
		{0o700, 0o644, 0o022, 0o644, true},
	} {
		dir, target, group := t.TempDir(), filepath.Join(t.TempDir(), "copy"), os.Getegid()
		if c.beside {
			target = filepath.Join(dir, "copy")
		}
		if os.Geteuid() == 0 {
			group = 4
		}
		source := filepath.Join(dir, "log")
		check(os.WriteFile(source, nil, 0o600), os.Chown(source, -1, group), os.Chown(dir, -1, group), os.Chmod(source, c.file), os.Chmod(dir, c.dir))
		syscall.Umask(int(c.umask))
		readers := safefile.ReadersOf(source, target)
		check(readers.Write(target, []byte("secret")))
		info, err := os.Stat(target)
		check(err)
		if info.Mode() != c.want || safefile.AccessOf(target).Exceeds(readers) {
			t.Errorf("%+v: got %+v", c, safefile.AccessOf(target))
		}
	}
}
