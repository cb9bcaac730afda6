package serve

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/lp2pnode/lp2pnode/internal/logqueue"
)

const metricPrefix = "lp2pnode_serve_"

type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	recorded prometheus.Counter
	duration prometheus.Histogram
}

func newMetrics(s *Server) *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: metricPrefix + "requests_total", Help: "Answered requests."}, []string{"route", "status"}),
		recorded: prometheus.NewCounter(prometheus.CounterOpts{Name: metricPrefix + "records_total", Help: "Records that the server has made."}),
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: metricPrefix + "receipt_seconds", Help: "Time from a request to /v1/records or /v1/items to its receipt.", Buckets: prometheus.ExponentialBuckets(0.125, 2, 9),
		}),
	}
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: metricPrefix + name, Help: help}, value)
	}
	m.registry.MustRegister(m.requests, m.recorded, m.duration, logqueue.Metric(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		gauge("waiting_records", "Request keys whose record waits for the chain.", func() float64 {
			count, _ := s.recorder.waiting()
			return float64(count)
		}),
		gauge("waiting_items", "Requests whose item waits for the chain.", func() float64 {
			count, _ := s.aggregator.waiting()
			return float64(count)
		}),
		gauge("request_keys", "Request keys in the journal, including expired ones that are still on disk.", func() float64 {
			keys, _ := s.recorder.journal.state()
			return float64(keys)
		}),
		gauge("node", "Position of the node in use in the list of --api, from 1.", func() float64 {
			return float64(s.cfg.Node.Failover().InUse + 1)
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: metricPrefix + "node_changes_total", Help: "Changes from one node of --api to another."}, func() float64 {
			return float64(s.cfg.Node.Failover().Changes)
		}),
		gauge("ready", "1 if /readyz answers with status 200, and otherwise 0.", func() float64 {
			if s.health(context.Background()).OK {
				return 1
			}
			return 0
		}),
	)
	return m
}
