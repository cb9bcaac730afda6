package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// ToRead is the name of ReadOnly in release d2e1cd1.
//
// Deprecated: Use ReadOnly.
const ToRead = ReadOnly

// ToWrite is the name of ReadWrite in release d2e1cd1.
//
// Deprecated: Use ReadWrite.
const ToWrite = ReadWrite

// ToMake is the name of Create in release d2e1cd1.
//
// Deprecated: Use Create.
const ToMake = Create

// Fit is the name of Healthy in release d2e1cd1.
//
// Deprecated: Use Healthy.
func Fit(checks []Check) bool { return Healthy(checks) }

// WatchDisk is the name of MonitorDisk in release d2e1cd1.
//
// Deprecated: Use MonitorDisk.
func (d *Directory) WatchDisk(ctx context.Context, onChange func(paused string)) error {
	return d.MonitorDisk(ctx, onChange)
}

// FreeSpace returns the free bytes for the data directory. For a node in memory, the error matches
// vfs.ErrUnsupported.
//
// Deprecated: Use Disk.
func (n *Node) FreeSpace() (uint64, error) {
	usage, err := n.cfg.FS.GetDiskUsage(n.cfg.dir)
	return usage.AvailBytes, err
}

// deprecatedNames has the names that metrics have in release d2e1cd1.
var deprecatedNames = map[string]string{
	"lp2pnode_disk_min_free_bytes": "lp2pnode_disk_least_free_bytes",
	"lp2pnode_future_blocks":       "lp2pnode_waiting_blocks",
	"lp2pnode_peer_events_total":   "lp2pnode_peer_acts_total",
	"lp2pnode_pool_min_fee_units":  "lp2pnode_pool_least_fee_units",
	"lp2pnode_reorg_depth_blocks":  "lp2pnode_reorganisation_depth_blocks",
	"lp2pnode_writes_paused":       "lp2pnode_writes_held",
}

// deprecatedLabels has the labels that release d2e1cd1 names differently, by metric. A series gets
// both labels, because a second series would double each sum.
var deprecatedLabels = map[string]struct{ current, old string }{
	"lp2pnode_blocks_adopted_total":  {"origin", "via"},
	"lp2pnode_gossip_messages_total": {"outcome", "fate"},
}

// Events of peers, and their reasons, that release d2e1cd1 names differently.
var (
	deprecatedEvents  = map[string]string{"disconnected": "left", "penalized": "offended", "unbanned": "lifted"}
	deprecatedReasons = map[string]string{"manual": "by hand", "no blocks": "no bodies", "pruned": "trimmed"}
)

// withDeprecatedMetrics is a registry that also reports under the names of release d2e1cd1.
type withDeprecatedMetrics struct{ *prometheus.Registry }

// Gather implements prometheus.Gatherer.
func (r withDeprecatedMetrics) Gather() ([]*dto.MetricFamily, error) {
	families, err := r.Registry.Gather()
	for _, f := range families {
		if label, ok := deprecatedLabels[f.GetName()]; ok {
			repeatLabel(f, label.current, label.old)
		}
		if name, ok := deprecatedNames[f.GetName()]; ok {
			families = append(families, deprecatedCopy(f, name))
		}
	}
	slices.SortFunc(families, byName)
	return families, err
}

func byName[T interface{ GetName() string }](a, b T) int {
	return cmp.Compare(a.GetName(), b.GetName())
}

// repeatLabel gives each series the label old, with the value of the label current.
func repeatLabel(f *dto.MetricFamily, current, old string) {
	f.Help = new(f.GetHelp() + " The label " + old + " is deprecated: use " + current + ".")
	for _, m := range f.Metric {
		for _, l := range m.Label {
			if l.GetName() == current {
				m.Label = append(slices.Clone(m.Label), &dto.LabelPair{Name: &old, Value: l.Value})
			}
		}
		slices.SortFunc(m.Label, byName)
	}
}

// deprecatedCopy returns a metric under its old name, with the old labels.
func deprecatedCopy(f *dto.MetricFamily, name string) *dto.MetricFamily {
	out := &dto.MetricFamily{Name: &name, Help: new("Deprecated: use " + f.GetName() + "."), Type: f.Type}
	for _, m := range f.Metric {
		series := &dto.Metric{Counter: m.Counter, Gauge: m.Gauge, Histogram: m.Histogram}
		for _, l := range m.Label {
			label, value := l.GetName(), l.GetValue()
			switch label {
			case "event":
				label, value = "act", cmp.Or(deprecatedEvents[value], value)
			case "reason":
				value = cmp.Or(deprecatedReasons[value], value)
			}
			series.Label = append(series.Label, &dto.LabelPair{Name: &label, Value: &value})
		}
		out.Metric = append(out.Metric, series)
	}
	return out
}

// deprecated sends the metrics of release d2e1cd1 that have no current name.
func (s scrape) deprecated(n *Node) {
	rpcs := s.series(counter, "lp2pnode_pubsub_rpcs_total", "Deprecated: messages of pubsub's own protocol.", "fate")
	//lint:ignore SA1019 The metric is deprecated too.
	for fate, count := range n.net.RPCs() {
		rpcs(float64(count), string(fate))
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel() // so that Wait returns at once
	s.series(counter, "lp2pnode_disk_failures_total", "Deprecated: failed writes. The first one stops the node.")(oneIf(n.store.Wait(ended) != nil))
	if m, ok := n.store.Metrics(); ok {
		s.series(counter, "lp2pnode_store_cache_hits_total", "Deprecated: reads that the cache of the store answered.")(float64(m.BlockCache.Hits))
		s.series(counter, "lp2pnode_store_cache_misses_total", "Deprecated: reads that the cache of the store did not answer.")(float64(m.BlockCache.Misses))
	}
}
