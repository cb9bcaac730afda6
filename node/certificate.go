package node

import (
	"crypto/x509"
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/internal/certlife"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// MonitorCertificate adds the TLS certificate of the node's API to its warnings, checks and metrics. current
// returns the certificates that clients get now, the server's own first, and must be safe for concurrent use.
// A further call replaces current.
func (n *Node) MonitorCertificate(current func() []*x509.Certificate) {
	if earlier := n.certificates.Swap(&current); earlier != nil {
		return
	}
	options := prometheus.GaugeOpts{Name: "lp2pnode_tls_certificate_expiry_timestamp_seconds", Help: certlife.MetricHelp}
	n.metrics.registry.MustRegister(prometheus.NewGaugeFunc(options, func() float64 {
		certificates := n.currentCertificates()
		if len(certificates) == 0 {
			return math.NaN()
		}
		return float64(certlife.End(certificates).Unix())
	}))
}

func (n *Node) currentCertificates() []*x509.Certificate {
	current := n.certificates.Load()
	if current == nil || *current == nil {
		return nil
	}
	return (*current)()
}

// certificateProbe returns the probe of a cause that is about the certificate.
func (n *Node) certificateProbe(cause condition.Cause) func() string {
	return func() string {
		certificates := n.currentCertificates()
		if len(certificates) == 0 {
			return ""
		}
		if p := certlife.Check(certificates, n.cfg.Now()); p.Code == cause.Row().Code {
			return p.Detail
		}
		return ""
	}
}
