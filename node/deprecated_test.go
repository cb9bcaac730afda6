package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/node"
)

func TestDeprecatedNamesReportAFullDisk(t *testing.T) {
	w := openIdleNode(t, func(c *node.Config) { c.MinFree = 5000 })
	if !node.Fit(w.Checks()) || value(t, w.Node, "lp2pnode_writes_held") != 0 {
		t.Fatalf("want a healthy node, got %+v", w.Checks())
	}
	w.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 7, TotalBytes: 9000})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := w.WatchDisk(ctx, func(string) { cancel() }); err != nil {
		t.Fatal(err)
	}
	if free, err := w.FreeSpace(); free != 7 || err != nil || node.Fit(w.Checks()) {
		t.Errorf("want 7 free bytes and a failed check, got %d, %v, %+v", free, err, w.Checks())
	}
	if d := w.Disk(); d.Held == "" || d.Held != d.Paused {
		t.Errorf("want the reason in both fields, got %+v", d)
	}
	for name, want := range map[string]float64{"lp2pnode_writes_held": 1, "lp2pnode_disk_least_free_bytes": 5000, "lp2pnode_disk_failures_total": 0} {
		if got := value(t, w.Node, name); got != want {
			t.Errorf("%s: want %v, got %v", name, want, got)
		}
	}
}

func TestDeprecatedMetricsCountEachEventOnce(t *testing.T) {
	w := openIdleNode(t, func(c *node.Config) { c.MinFee = 4 })
	w.mine(t)
	id, err := peer.Decode("12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Network().Ban(id, time.Hour, ""); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Network().Unban(id); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name   string
		labels []string
		want   float64
	}{
		{"lp2pnode_blocks_adopted_total", nil, 1},
		{"lp2pnode_blocks_adopted_total", []string{"via=miner"}, 1},
		{"lp2pnode_gossip_messages_total", []string{"fate=reject", "outcome=reject"}, 0},
		{"lp2pnode_gossip_messages_total", []string{"fate=dropped", "outcome=dropped"}, 0},
		{"lp2pnode_peer_acts_total", []string{"act=lifted", "reason=by hand"}, 1},
		{"lp2pnode_peer_events_total", []string{"event=unbanned", "reason=manual"}, 1},
		{"lp2pnode_pool_least_fee_units", nil, 4},
	} {
		if got := value(t, w.Node, row.name, row.labels...); got != row.want {
			t.Errorf("%s %v: want %v, got %v", row.name, row.labels, row.want, got)
		}
	}
}
