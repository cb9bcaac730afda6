package store

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

func TestLockedErrorNamesTheHolder(t *testing.T) {
	for name, fs := range map[string]vfs.FS{"memory": vfs.NewMem(), "disk": vfs.Default} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "node")
			lock, err := LockDir(dir, fs)
			if err != nil {
				t.Fatal(err)
			}
			holder := LockHolder{PID: 4711, API: "127.0.0.1:9471", Started: time.Unix(1_700_000_000, 0).UTC()}
			var locked *LockedError
			if _, err := LockDir(dir, fs); !errors.As(err, &locked) || locked.Holder != (LockHolder{}) {
				t.Fatalf("got %v, want a LockedError without holder", err)
			}
			if err := lock.SetHolder(holder); err != nil {
				t.Fatal(err)
			}
			if _, err = LockDir(dir, fs); !errors.As(err, &locked) || locked.Holder != holder || locked.Dir != dir {
				t.Fatalf("got %v, want a LockedError with %+v", err, holder)
			}
			for _, want := range []string{dir, "4711", "127.0.0.1:9471"} {
				if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
					t.Errorf("got %q, want one line with %s", err, want)
				}
			}
			if err := lock.Close(); err != nil {
				t.Fatal(err)
			}
			if _, err := fs.Stat(filepath.Join(dir, "node.json")); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("node.json after Close: %v", err)
			}
			again, err := LockDir(dir, fs)
			if err != nil {
				t.Fatal(err)
			}
			if err := again.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestUnwritableDirectoryIsNotALockedError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var locked *LockedError
	if _, err := LockDir(path, vfs.Default); err == nil || errors.As(err, &locked) || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v, want an error that names %s and is no LockedError", err, path)
	}
}

func TestDirectoriesArePrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no permission bits")
	}
	c := newToy(t, "toy")
	dir := filepath.Join(t.TempDir(), "a", "node")
	lock, err := LockDir(dir, vfs.Default)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(lock, c.rules, Options{})
	if err != nil {
		t.Fatal(err)
	}
	backup := filepath.Join(t.TempDir(), "b", "backup")
	_, err = s.Backup(t.Context(), backup, nil)
	if err := errors.Join(err, s.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
	for _, d := range []string{filepath.Dir(dir), dir, filepath.Join(dir, "chain"), backup, filepath.Join(backup, "chain")} {
		info, err := os.Stat(d)
		if err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("%s: %v, %v; want permissions 0700", d, info, err)
		}
	}
}

// FuzzHolder covers any content of node.json, which is only shown to people.
func FuzzHolder(f *testing.F) {
	f.Add([]byte(`{"pid":12,"api":"http://127.0.0.1:9471","started":"2026-11-28T09:00:00Z"}`))
	f.Add([]byte(`{"pid":1e400}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		fs := vfs.NewMem()
		if err := datadir.Replace(fs, holderName, raw); err != nil {
			t.Fatal(err)
		}
		holder, err := LockDir("", fs)
		if err != nil {
			t.Fatal(err)
		}
		defer holder.Close()
		h, err := ReadHolder(fs, "")
		if err != nil {
			return
		}
		if len(h.API) > 512 {
			return // escapes can make the file longer than the 4,096 bytes that are read
		}
		if err := holder.SetHolder(h); err != nil {
			return // JSON has no form for this year
		}
		again, err := ReadHolder(fs, "")
		if err != nil || again.PID != h.PID || again.API != h.API || !again.Started.Equal(h.Started) {
			t.Errorf("%+v came back as %+v (%v)", h, again, err)
		}
	})
}
