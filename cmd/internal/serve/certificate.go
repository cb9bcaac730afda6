package serve

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/internal/certlife"
	"github.com/lp2pnode/lp2pnode/internal/tlsfile"
)

// MonitorCertificate adds the server's TLS certificate to its checks, its metrics and its log. Call it before Serve.
func (s *Server) MonitorCertificate(cert *tlsfile.Certificate) {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: metricPrefix + "tls_certificate_" + name, Help: help}, value)
	}
	has := func(code string) func() float64 {
		return func() float64 {
			if cert.Problem().Code == code {
				return 1
			}
			return 0
		}
	}
	s.Extend(Extension{
		Metrics: []prometheus.Collector{
			gauge("expiry_timestamp_seconds", certlife.MetricHelp, func() float64 { return float64(cert.Expires().Unix()) }),
			gauge("expiring", "1 if the certificate of --tls-cert or one of its issuers is near its end, and otherwise 0.", has(certlife.CodeExpiring)),
			gauge("expired", "1 if the certificate of --tls-cert has expired, and otherwise 0.", has(certlife.CodeExpired)),
			gauge("not_yet_valid", "1 if the certificate of --tls-cert is not valid yet, and otherwise 0.", has(certlife.CodeNotYetValid)),
		},
		Check: "tls", Fix: "check this machine's clock; if it is right, " + certlife.Fix, Run: cert.Watch,
		Ready: func() bool { return !cert.Problem().IsRefused() },
		Problem: func() (code, detail string) {
			p := cert.Problem()
			return p.Code, p.Detail
		},
	})
}
