//go:build unix

package archive

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

func TestFileThatVanishesDuringTheWalkTakesNoReaderAway(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	r := &readers{access: safefile.ReadersOf(dir, filepath.Join(dir, "receipt")), top: dir}
	before := r.access
	if r.narrow(walk.Entry{Path: "gone", Err: fs.ErrNotExist}); r.access != before {
		t.Errorf("want the readers %+v, got %+v", before, r.access)
	}
	if r.narrow(walk.Entry{Path: "unknown", Err: fs.ErrPermission}); r.access == before {
		t.Error("an entry with unknown readers leaves the receipt file public")
	}
}
