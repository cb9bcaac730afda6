package publisher

import (
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/lp2pnode/lp2pnode/internal/logqueue"
)

// Metrics shows the last rounds to Prometheus. docs/metrics.md lists them.
type Metrics struct {
	registry           *prometheus.Registry
	size, success      prometheus.Gauge
	cosigned, conflict *prometheus.GaugeVec
}

// NewMetrics returns metrics before the first round.
func NewMetrics() *Metrics {
	options := func(name, help string) prometheus.GaugeOpts {
		return prometheus.GaugeOpts{Name: "lp2pnode_checkpoint_" + name, Help: help}
	}
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		size:     prometheus.NewGauge(options("size_blocks", "Blocks in the published checkpoint.")),
		success:  prometheus.NewGauge(options("last_success_timestamp_seconds", "When a round last ended without an error of the node or the disk.")),
		cosigned: prometheus.NewGaugeVec(options("witness_cosigned", "1 if the witness has cosigned the published checkpoint."), []string{"witness"}),
		conflict: prometheus.NewGaugeVec(options("witness_conflict", "1 if the witness has reported another history, and has cosigned nothing since."), []string{"witness"}),
	}
	m.registry.MustRegister(m.size, m.success, m.cosigned, m.conflict, logqueue.Metric())
	return m
}

// Observe takes the results of [Publisher.Round].
func (m *Metrics) Observe(r *Report, err error, now time.Time) {
	if err == nil {
		m.success.Set(float64(now.Unix()))
	}
	if r == nil {
		return
	}
	m.size.Set(float64(r.Size))
	number := map[bool]float64{true: 1}
	for _, w := range r.Witnesses {
		name := strings.ToValidUTF8(w.Name, "\uFFFD")
		m.cosigned.WithLabelValues(name).Set(number[w.Cosigned])
		m.conflict.WithLabelValues(name).Set(number[w.Conflict])
	}
}

// Handler serves /metrics.
func (m *Metrics) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{}))
	return mux
}
