//go:build unix

package store

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func requireLocked(t *testing.T, dir string) {
	t.Helper()
	lock, err := LockDir(dir, vfs.Default)
	if err == nil {
		_ = lock.Close()
	}
	if !errors.As(err, new(*LockedError)) {
		t.Errorf("%s: want a LockedError, got %v", dir, err)
	}
}

func TestDirectoryIsLockedUnderEverySpelling(t *testing.T) {
	root := t.TempDir()
	t.Chdir(root)
	lock := must(LockDir("n1", vfs.Default))
	defer lock.Close()
	if err := errors.Join(os.Symlink("n1", "link"), os.Symlink(".", "here")); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"n1", "./n1/", filepath.Join(root, "n1"), "link", "here/n1", "../" + filepath.Base(root) + "/n1"} {
		requireLocked(t, dir)
	}
	t.Chdir(t.TempDir())
	other, err := LockDir("n1", vfs.Default)
	if err != nil {
		t.Fatalf("want another directory with the same spelling to be free, got %v", err)
	}
	_ = other.Close()
}

func TestDatabaseBehindTwoDirectoriesHasOneUser(t *testing.T) {
	rules := newToy(t, "toy").rules
	first := must(LockDir(t.TempDir(), vfs.Default))
	defer first.Close()
	defer must(Open(first, rules, Options{})).Close()
	second := must(LockDir(t.TempDir(), vfs.Default))
	defer second.Close()
	if err := os.Symlink(first.database(), second.database()); err != nil {
		t.Fatal(err)
	}
	s, err := Open(second, rules, Options{})
	if err == nil {
		_ = s.Close()
	}
	if err == nil || errors.Is(err, ErrDamaged) {
		t.Errorf("want the database to be in use, got %v", err)
	}
}

const earlierLockVariable = "LP2P_TEST_EARLIER_LOCK"

// lockAsEarlierRelease starts a process that tries Pebble's own lock, and keeps it until the test ends.
func lockAsEarlierRelease(t *testing.T, dir string) (locked bool) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestLockExcludesEarlierReleases$")
	cmd.Env = append(os.Environ(), earlierLockVariable+"="+filepath.Join(dir, lockName))
	stdin := must(cmd.StdinPipe())
	stdout := must(cmd.StdoutPipe())
	if err := cmd.Start(); err != nil {
		t.Skipf("cannot start the test program again: %v", err)
	}
	t.Cleanup(func() {
		_ = stdin.Close()
		_ = cmd.Wait()
	})
	answer := make([]byte, 1)
	must(io.ReadFull(stdout, answer))
	return answer[0] == 'y'
}

func TestLockExcludesEarlierReleases(t *testing.T) {
	if path := os.Getenv(earlierLockVariable); path != "" {
		answer := "n"
		if lock, err := vfs.Default.Lock(path); err == nil {
			defer lock.Close()
			answer = "y"
		}
		must(os.Stdout.WriteString(answer))
		must(io.ReadAll(os.Stdin))
		return
	}
	dir := t.TempDir()
	lock := must(LockDir(dir, vfs.Default))
	must(os.ReadFile(filepath.Join(dir, lockName))) // as a program does that copies its own directory
	requireLocked(t, dir)
	if lockAsEarlierRelease(t, dir) {
		t.Error("an earlier release has locked a directory that is in use")
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if !lockAsEarlierRelease(t, dir) {
		t.Error("an earlier release cannot lock a free directory")
	}
	requireLocked(t, dir)
}
