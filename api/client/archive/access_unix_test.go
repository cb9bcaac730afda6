//go:build unix

package archive_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestReceiptFilesHaveTheReadersOfTheirDirectory(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	for mode, readers := range map[fs.FileMode]fs.FileMode{0o700: 0o600, 0o711: 0o600, 0o744: 0o600, 0o750: 0o640, 0o755: 0o644} {
		out, n := t.TempDir(), logtest.NewNotary("a", 1)
		dir := logtest.Write(t, filepath.Join(out, "dir"), map[string]string{"a": "1"})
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
