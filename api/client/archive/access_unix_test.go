//go:build unix

package archive_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

func TestReceiptFilesHaveTheReadersOfTheirDirectory(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	for mode, readers := range map[fs.FileMode]fs.FileMode{0o700: 0o600, 0o711: 0o600, 0o744: 0o600, 0o750: 0o640, 0o755: 0o644} {
		out, n := t.TempDir(), logtest.NewNotary("a", 1)
		dir := logtest.Write(t, filepath.Join(out, "dir"), map[string]string{"a": "1"})
		wantError(t, os.Chmod(filepath.Join(dir, "a"), 0o644), nil)
		wantError(t, os.Chmod(dir, mode), nil)
		receipt, folder := filepath.Join(out, "r"), filepath.Join(out, "versions")
		must(archive.Record(t.Context(), n, dir, receipt, archive.Options{}))
		mustNight(t, n, dir, folder)
		for _, path := range []string{receipt, must(archive.Newest(folder))} {
			if got := must(os.Stat(path)).Mode().Perm(); got != readers {
				t.Errorf("directory %o: want %o for %s, got %o", mode, readers, path, got)
			}
		}
	}
}

func TestReceiptFilesHaveOnlyTheReadersOfAllThatTheyList(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	type modes = map[string]fs.FileMode
	for _, c := range []struct {
		modes  modes
		ignore string
		want   fs.FileMode
	}{
		{nil, "", 0o644},
		{modes{"z": 0o600}, "", 0o600},
		{modes{"z": 0o640}, "", 0o640},
		{modes{"staff/2026/letter": 0o600}, "", 0o600},
		{modes{"staff": 0o700}, "", 0o600},
		{modes{"staff": 0o711}, "", 0o600},
		{modes{"staff": 0o744}, "", 0o600},
		{modes{"staff/2026": 0o750}, "", 0o640},
		{modes{"staff/2027": 0o700}, "", 0o600},
		{modes{"empty": 0o700}, "", 0o644},
		{modes{"staff": 0o700}, "staff/", 0o644},
		{modes{"z": 0o600}, "z", 0o644},
		{modes{".lp2pignore": 0o600}, ".*", 0o600},
	} {
		t.Run(fmt.Sprint(c.modes, " ", c.ignore), func(t *testing.T) {
			files := map[string]string{"menu": "1", "staff/2026/letter": "2", "staff/2027/letter": "3", "z": "4"}
			if c.ignore != "" {
				files[".lp2pignore"] = c.ignore + "\n"
			}
			dir := publicTree(t, files)
			wantError(t, os.Mkdir(filepath.Join(dir, "empty"), 0o755), nil)
			for path, mode := range c.modes {
				wantError(t, os.Chmod(filepath.Join(dir, path), mode), nil)
			}
			n, receipt, folder := logtest.NewNotary("a", 1), dir+".jsonl", dir+"-versions"
			must(archive.Record(t.Context(), n, dir, receipt, archive.Options{}))
			mustNight(t, n, dir, folder)
			wantMode(t, receipt, c.want)
			wantMode(t, must(archive.Newest(folder)), c.want)
		})
	}
}

func TestReceiptFileIsPrivateUntilAllItsItemsAreKnown(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	dir := publicTree(t, map[string]string{"a": "1", "b": "2"})
	receipt := dir + ".jsonl"
	must(archive.Record(t.Context(), logtest.NewNotary("a", 1), dir, receipt, archive.Options{Progress: func(items uint64) {
		if items == 1 {
			wantMode(t, receipt+safefile.LockedSuffix, 0o600)
			wantError(t, os.Chmod(filepath.Join(dir, "b"), 0o640), nil)
		}
	}}))
	wantMode(t, receipt, 0o640)
}

// publicTree writes a directory in which everybody can read everything.
func publicTree(t *testing.T, files map[string]string) string {
	dir := filepath.Join(t.TempDir(), "dir")
	for name, text := range files {
		path := filepath.Join(dir, name)
		wantError(t, os.MkdirAll(filepath.Dir(path), 0o755), nil)
		wantError(t, os.WriteFile(path, []byte(text), 0o644), nil)
	}
	return dir
}

func wantMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	if got := must(os.Stat(path)).Mode().Perm(); got != want {
		t.Errorf("want the mode %o for %s, got %o", want, filepath.Base(path), got)
	}
}
