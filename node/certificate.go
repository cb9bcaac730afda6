package node

import (
	"crypto/x509"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/internal/certlife"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// MonitorCertificate adds the TLS certificate of the node's API to its warnings, checks and metrics. current
// returns the certificates that clients get now, at least one and the server's own first, and must be safe for
// concurrent use. Call MonitorCertificate at most once, before the node runs or its API answers.
func (n *Node) MonitorCertificate(current func() []*x509.Certificate) {
	for _, cause := range []condition.Cause{condition.CertificateExpiring, condition.CertificateExpired, condition.CertificateTooEarly} {
		n.conditions[cause] = func() string {
			if p := certlife.Check(current(), n.cfg.Now()); p.Code == cause.Row().Code {
				return p.Detail
			}
			return ""
		}
	}
	options := prometheus.GaugeOpts{Name: "lp2pnode_tls_certificate_expiry_timestamp_seconds", Help: certlife.MetricHelp}
	n.metrics.registry.MustRegister(prometheus.NewGaugeFunc(options, func() float64 { return float64(certlife.End(current()).Unix()) }))
}

// withoutCertificate is the probe of those causes until MonitorCertificate replaces it.
func withoutCertificate() string { return "" }
