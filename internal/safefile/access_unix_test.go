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

func TestRootGivesAFileOnlyToAnOwnerWhoCanReadAllThatItDescribes(t *testing.T) {
	const user, other = 54321, 54322
	defer syscall.Umask(syscall.Umask(0o022))
	for _, c := range []struct {
		dir, file, wantMode fs.FileMode
		owner, wantOwner    int
	}{
		{0o755, 0o644, 0o644, other, user},
		{0o755, 0o600, 0o600, user, user},
		{0o755, 0o600, 0o600, other, 0},
		{0o700, 0o644, 0o600, other, user},
		{0o700, 0o600, 0o600, other, 0},
	} {
		if os.Geteuid() != 0 {
			c.wantOwner = os.Geteuid()
		}
		dir := t.TempDir()
		file, target := filepath.Join(dir, "file"), filepath.Join(dir, "list")
		err := errors.Join(os.WriteFile(file, nil, c.file), os.Chmod(dir, c.dir))
		if os.Geteuid() == 0 {
			err = errors.Join(err, os.Chown(dir, user, user), os.Chown(file, c.owner, c.owner))
		}
		readers := safefile.ReadersOf(dir, target)
		readers.Narrow(file, false)
		l, errLock := safefile.Access{}.LockPartial(target)
		if err := errors.Join(err, errLock); err != nil {
			t.Fatal(err)
		}
		errGrant := l.Grant(readers)
		info, err := l.Stat()
		l.Discard()
		if err := errors.Join(errGrant, err); err != nil {
			t.Fatal(err)
		}
		if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != c.wantOwner || info.Mode() != c.wantMode {
			t.Errorf("%+v: got the owner %d and the mode %v", c, owner, info.Mode())
		}
	}
}
