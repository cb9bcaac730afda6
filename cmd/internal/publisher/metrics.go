package publisher

import (
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/logqueue"
)

// Metrics shows the last rounds to Prometheus. docs/metrics.md lists them.
type Metrics struct {
	hasFailed atomic.Pointer[bool] // the last round; nil before the first one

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
	m.hasFailed.Store(new(err != nil))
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

// Handler serves /metrics, /livez and /readyz.
func (m *Metrics) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { httpguard.WriteHealth(w) })
	mux.HandleFunc("GET /readyz", m.readyz)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { mux.ServeHTTP(w, httpguard.ProbeAsGet(r)) })
}

func (m *Metrics) readyz(w http.ResponseWriter, _ *http.Request) {
	switch hasFailed := m.hasFailed.Load(); {
	case hasFailed == nil:
		httpguard.WriteHealth(w, httpguard.FailedCheck{Name: "start", Code: httpguard.CodeStarting, Detail: "publishing the first checkpoint of this run"})
	case *hasFailed:
		httpguard.WriteHealth(w, httpguard.FailedCheck{Name: "publish", Detail: "the last round has failed", Fix: "the log says why"})
	default:
		httpguard.WriteHealth(w)
	}
}
