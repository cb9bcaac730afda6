package tlsfile

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/certlife"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	watchInterval = time.Minute // short, because a timer does not follow a clock that is set
	repeatWarning = 24 * time.Hour
)

// Chain returns the certificates that a new connection gets, the server's own first.
func (c *Certificate) Chain() []*x509.Certificate {
	latest := c.latest()
	chain := []*x509.Certificate{latest.Leaf}
	for _, raw := range latest.Certificate[1:] {
		if issuer, err := x509.ParseCertificate(raw); err == nil { // Clients decide about the others.
			chain = append(chain, issuer)
		}
	}
	return chain
}

// Problem says whether the certificate needs to be renewed now.
func (c *Certificate) Problem() certlife.Problem { return certlife.Check(c.Chain(), time.Now()) }

// Watch logs each new problem of the certificate, and repeats it daily, until ctx ends.
func (c *Certificate) Watch(ctx context.Context) {
	var last certlife.Problem
	var logged time.Time
	for {
		p := c.Problem()
		if p.Code != "" && (p != last || time.Since(logged) >= repeatWarning) {
			log := c.log.Warn
			if p.IsRefused() {
				log = c.log.Error
			}
			log(p.Detail, "code", p.Code, "path", c.certFile, "fix", p.Fix())
			logged = time.Now()
		}
		last = p
		pause := watchInterval
		if left := time.Until(c.Expires()); left >= 0 {
			pause = min(pause, max(left/8, time.Second)) // A certificate may last only minutes.
		}
		if !waits.Sleep(ctx, pause) {
			return
		}
	}
}
