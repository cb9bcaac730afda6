package node_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	dto "github.com/prometheus/client_model/go"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// value returns the sum over the series of a metric that have all these labels ("name=value").
// A histogram counts as its number of samples.
func value(t *testing.T, n *node.Node, name string, labels ...string) float64 {
	t.Helper()
	families, err := n.Metrics().Gather()
	if err != nil {
		t.Fatal(err)
	}
	sum, found := 0.0, false
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			if has(m, labels) {
				found = true
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
	}
	if !found {
		t.Errorf("no metric %s with labels %v", name, labels)
	}
	return sum
}

func has(m *dto.Metric, labels []string) bool {
	got := map[string]bool{}
	for _, l := range m.GetLabel() {
		got[l.GetName()+"="+l.GetValue()] = true
	}
	for _, want := range labels {
		if !got[want] {
			return false
		}
	}
	return true
}

func TestMetricsMatchNodeState(t *testing.T) {
	w := openIdleNode(t, func(*node.Config) {})
	for range 3 {
		w.mine(t)
	}
	w.submitRecord(t)
	w.advance(30 * time.Second)
	for _, row := range []struct {
		name   string
		labels []string
		want   float64
	}{
		{"lp2pnode_info", []string{"chain=test", "agent=lp2pnode", "peer_id=" + w.ID()}, 1},
		{"lp2pnode_height_blocks", nil, 3},
		{"lp2pnode_block_interval_seconds", nil, 1},
		{"lp2pnode_blocks_adopted_total", []string{"origin=miner"}, 3},
		{"lp2pnode_block_processing_seconds", []string{"stage=execute"}, 3},
		{"lp2pnode_block_processing_seconds", []string{"stage=commit"}, 3},
		{"lp2pnode_store_operation_seconds", []string{"operation=commit"}, 3},
		{"lp2pnode_store_operation_seconds", []string{"operation=pending"}, 1},
		{"lp2pnode_reorg_depth_blocks", nil, 0},
		{"lp2pnode_pool_transactions", nil, 1},
		{"lp2pnode_peers", nil, 0},
		{"lp2pnode_synced", nil, 1},
		{"lp2pnode_mining", nil, 0},
		{"lp2pnode_ready", nil, 1},
	} {
		if got := value(t, w.Node, row.name, row.labels...); got != row.want {
			t.Errorf("%s %v: want %v, got %v", row.name, row.labels, row.want, got)
		}
	}
	if age := value(t, w.Node, "lp2pnode_tip_age_seconds"); math.Abs(age-w.TipAge().Seconds()) > 30 || age < 25 {
		t.Errorf("want a tip age of %s, got %v s", w.TipAge(), age)
	}
}

// TestEachCheckIsAMetric checks that alerts and /readyz use the same checks.
func TestEachCheckIsAMetric(t *testing.T) {
	w := openIdleNode(t, func(c *node.Config) { c.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"} })
	w.advance(time.Hour)
	failing := 0
	for _, c := range w.Checks() {
		want := 1.0
		if !c.OK {
			want = 0
			failing++
		}
		if got := value(t, w.Node, "lp2pnode_check_ok", "check="+c.Name); got != want {
			t.Errorf("%s: want %v, got %v", c.Name, want, got)
		}
	}
	if ready := value(t, w.Node, "lp2pnode_ready"); ready != 0 || failing != 2 {
		t.Errorf("want two failing checks and ready 0, got %d and %v", failing, ready)
	}
}

// TestMetricsFollowPrometheusConventions runs Prometheus' own linter over units, suffixes and
// help texts.
func TestMetricsFollowPrometheusConventions(t *testing.T) {
	w := openIdleNode(t, func(*node.Config) {})
	problems, err := testutil.GatherAndLint(w.Metrics())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "lp2pnode_") {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
}

// TestGossipIsCountedOnBothSides checks the metrics of a node that mines blocks and of one
// that receives them.
func TestGossipIsCountedOnBothSides(t *testing.T) {
	cfg := nodetest.Config()
	receiver := nodetest.Start(t, cfg)
	cfg.Bootstrap, cfg.Mine, cfg.MaxHashrate = []string{receiver.Addrs()[0]}, true, 20_000
	sender := nodetest.Start(t, cfg)
	for _, row := range []struct {
		n      *nodetest.Node
		name   string
		labels []string
		want   float64
	}{
		{receiver, "lp2pnode_gossip_messages_total", []string{"topic=blocks", "outcome=accept", "rule="}, 3},
		{sender, "lp2pnode_gossip_messages_total", []string{"topic=blocks", "outcome=own"}, 3},
		{sender, "lp2pnode_peers", []string{"direction=outbound", "transport=tcp"}, 1},
		{receiver, "lp2pnode_peers", []string{"direction=inbound"}, 1},
		{sender, "lp2pnode_mesh_peers", nil, 1},
		{receiver, "lp2pnode_block_propagation_seconds", []string{"stage=received"}, 3},
		{receiver, "lp2pnode_block_propagation_seconds", []string{"stage=accepted"}, 3},
		{sender, "lp2pnode_blocks_mined_total", nil, 3},
		{sender, "lp2pnode_hash_rate_hashes_per_second", nil, 1},
	} {
		nodetest.Await(t, fmt.Sprint(row.name, row.labels), func() bool { return value(t, row.n.Node, row.name, row.labels...) >= row.want })
	}
}
