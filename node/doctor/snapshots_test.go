package doctor

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node"
)

func TestForgottenSnapshotIsAProblemAfterTwoDays(t *testing.T) {
	cfg := node.DefaultConfig()
	cfg.FS, cfg.DataDir = vfs.NewMem(), "/data"
	d, err := node.OpenDirectory(cfg, node.Create)
	if err != nil {
		t.Fatal(err)
	}
	_, snapshotErr := d.Snapshot(t.Context(), "/data/snapshot", nil)
	_, backupErr := d.QuickBackup(t.Context(), "/data/backup", nil)
	if err := errors.Join(snapshotErr, backupErr, d.Close()); err != nil {
		t.Fatal(err)
	}
	after := func(age time.Duration) []Result {
		cfg.Now = func() time.Time { return time.Now().Add(age) }
		return (&checker{cfg: Config{Node: cfg}, fs: cfg.FS}).checkSnapshots(t.Context())
	}
	if got := after(24 * time.Hour); got != nil {
		t.Errorf("after a day: %+v", got)
	}
	if got := after(49 * time.Hour); len(got) != 1 || got[0].OK || !strings.Contains(got[0].Found, "/data/snapshot") {
		t.Errorf("after two days: %+v", got)
	}
}
