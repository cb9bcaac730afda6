package system_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestDirectoryOfAnotherFormatStaysUnchanged(t *testing.T) {
	tier.Need(t, tier.Processes)
	n := newProcess(t, "downgraded", t.TempDir(), "--mine=false")
	n.run()
	n.Stop()
	setFormat(t, n.Dir, 1_000)
	before := contents(t, n.Dir)
	said := refused(t, "run", "--data-dir", n.Dir, "--api", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0")
	if strings.Count(said, "\n") != 1 || !strings.Contains(said, "has format 1000, this version reads format ") {
		t.Errorf("want one line with the reason, got %s", said)
	}
	if after := contents(t, n.Dir); !maps.Equal(before, after) {
		t.Errorf("the directory has changed: %v, then %v", slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
	}
}

// refused runs a command, requires that it fails, and returns its output.
func refused(t *testing.T, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "lp2pnode", args...).CombinedOutput()
	if err == nil || ctx.Err() != nil {
		t.Errorf("lp2pnode %s: want a failure, got %s, %v", strings.Join(args, " "), out, err)
	}
	return string(out)
}

// contents returns the files below a directory, except Pebble's lock.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "LOCK" {
			return err
		}
		raw, err := os.ReadFile(path)
		files[path] = string(raw)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// setFormat changes the format number of a directory.
func setFormat(t *testing.T, dir string, format uint64) {
	t.Helper()
	db, err := pebble.Open(filepath.Join(dir, "chain"), &pebble.Options{FormatMajorVersion: pebble.FormatNewest, Logger: quiet{}})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Set([]byte("mf"), binary.BigEndian.AppendUint64(nil, format), pebble.Sync), db.Flush(), db.Close()); err != nil {
		t.Fatal(err)
	}
}
