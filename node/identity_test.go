package node_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestMissingKeyIsReplacedWithOneWarning(t *testing.T) {
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir = vfs.NewMem(), "/data"
	for start, warns := range []bool{false, true, false} {
		var log bytes.Buffer
		cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n, err := node.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log.String(), "node.key") != warns || len(n.Warnings()) > 0 {
			t.Errorf("start %d: got %+v and the log %q", start, n.Warnings(), &log)
		}
		if err = n.Close(); err == nil && start == 0 {
			err = cfg.FS.Remove("/data/node.key")
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
