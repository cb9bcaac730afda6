package safefile

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDirectoryThatCannotBeSyncedIsNoFailure(t *testing.T) {
	proc, err := os.Open("/proc")
	if err != nil {
		t.Skip(err)
	}
	defer proc.Close()
	if err := proc.Sync(); !errors.Is(err, syscall.EINVAL) {
		t.Skipf("want a directory whose sync fails with EINVAL, got %v", err)
	}
	if err := SyncDir("/proc"); err != nil {
		t.Error(err)
	}
	if err := SyncDir(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("want other errors to stay, got %v", err)
	}
}

func TestFilesGoIntoADirectoryThatCannotBeListed(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Chmod(".", 0o755), os.Mkdir("drop", 0o700), os.Chmod("drop", 0o333)); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod("drop", 0o700)
	if os.Geteuid() == 0 { // this thread uses files as another user
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		_ = unix.Setfsuid(65534) // the next step checks it
		defer unix.Setfsuid(0)
	}
	if _, err := os.ReadDir("drop"); err == nil {
		t.Skip("this user may list every directory")
	}
	l, err := LockPartial("drop/log", 0o666)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Discard()
	if err := errors.Join(
		Write("drop/new", []byte("new"), 0o666), Replace(OS{}, "drop/replaced", []byte("replaced")),
		l.Publish("drop/log"), l.Rewrite(writeAll([]byte("log"))),
	); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"new", "replaced", "log"} {
		if got, err := os.ReadFile("drop/" + name); string(got) != name {
			t.Errorf("%s has %q, %v", name, got, err)
		}
	}
}

func TestWithoutLocksThereIsAdviceAndNoFile(t *testing.T) {
	systemLock = func(*os.File) error { return syscall.ENOLCK }
	defer func() { systemLock = lockFile }()
	dir := t.TempDir()
	_, err := LockPartial(filepath.Join(dir, "log"), 0o666)
	if !errors.Is(err, ErrNoLocks) || !strings.Contains(err.Error(), "local disk") {
		t.Errorf("want advice, got %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("want no file, got %v, %v", left, err)
	}
}
