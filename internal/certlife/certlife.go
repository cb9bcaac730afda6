// Package certlife says when a chain of certificates needs to be renewed.
package certlife

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// The codes of a server's TLS certificate, and what to do.
const (
	CodeNotYetValid = "tls_not_yet_valid"
	FixNotYetValid  = "check this machine's clock; if it is right, put back the former certificate and its key, which are reloaded without a restart"

	CodeExpiring = "tls_expiring"
	CodeExpired  = "tls_expired"
	Fix          = "renew the files of the certificate and its key, which are reloaded without a restart"
)

// MetricHelp describes a metric whose value is End.
const MetricHelp = "When the first certificate in the TLS chain expires."

// LongestNotice is the most time between the first warning and the end of a certificate.
const LongestNotice = 30 * 24 * time.Hour

// IsEnding reports whether a certificate is in the last quarter of its life, and within LongestNotice of its
// end. ACME clients renew when a third is left, so a renewal that works never causes a warning.
func IsEnding(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < min(LongestNotice, c.NotAfter.Sub(c.NotBefore)/4)
}

// path returns the first certificate of a chain and its issuers, which may be in any order. Of two
// certificates of one issuer, it takes the one that lasts longer.
func path(chain []*x509.Certificate) []*x509.Certificate {
	found := []*x509.Certificate{chain[0]}
	for last := chain[0]; !bytes.Equal(last.RawIssuer, last.RawSubject) && len(found) < len(chain); {
		var issuer *x509.Certificate
		for _, c := range chain[1:] {
			if bytes.Equal(c.RawSubject, last.RawIssuer) && (issuer == nil || c.NotAfter.After(issuer.NotAfter)) {
				issuer = c
			}
		}
		if issuer == nil {
			break
		}
		found = append(found, issuer)
		last = issuer
	}
	return found
}

// End returns when the first certificate of a server's chain, or one of its issuers there, expires.
func End(chain []*x509.Certificate) time.Time {
	end := chain[0].NotAfter
	for _, c := range path(chain) {
		if c.NotAfter.Before(end) {
			end = c.NotAfter
		}
	}
	return end
}

// Problem is what is wrong with a chain. Its zero value means that nothing is.
type Problem struct{ Code, Detail string }

func (p Problem) Error() string { return p.Detail }

// Fix returns what to do.
func (p Problem) Fix() string {
	if p.Code == CodeNotYetValid {
		return FixNotYetValid
	}
	return Fix
}

// IsRefused reports whether all clients refuse the certificate now.
func (p Problem) IsRefused() bool { return p.Code == CodeExpired || p.Code == CodeNotYetValid }

// earlyIssuer returns an issuer of which the chain has no certificate that is valid yet, or nil.
func earlyIssuer(chain []*x509.Certificate, now time.Time) *x509.Certificate {
	for _, issuer := range path(chain)[1:] {
		isValid := func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, issuer.RawSubject) && !now.Before(c.NotBefore) && !now.After(c.NotAfter)
		}
		if now.Before(issuer.NotBefore) && !slices.ContainsFunc(chain[1:], isValid) {
			return issuer
		}
	}
	return nil
}

// Check judges the chain of a server, whose own certificate comes first. An issuer that is not valid now is
// only CodeExpiring, because clients may know another path to a root.
func Check(chain []*x509.Certificate, now time.Time) Problem {
	var first *x509.Certificate
	for _, c := range path(chain) {
		if IsEnding(c, now) && (first == nil || c.NotAfter.Before(first.NotAfter)) {
			first = c
		}
	}
	const layout = "2 Jan 2006 15:04 UTC"
	date := func(c *x509.Certificate) string { return c.NotAfter.UTC().Format(layout) }
	early := earlyIssuer(chain, now)
	switch own := chain[0]; {
	case now.After(own.NotAfter):
		return Problem{CodeExpired, fmt.Sprintf("the TLS certificate expired on %s, so clients refuse it", date(own))}
	case now.Before(own.NotBefore):
		return Problem{CodeNotYetValid, fmt.Sprintf("the TLS certificate is valid only from %s, so clients refuse it", own.NotBefore.UTC().Format(layout))}
	case early != nil:
		const format = "the TLS certificate's issuer %.100q is valid only from %s, so clients may refuse it"
		return Problem{CodeExpiring, fmt.Sprintf(format, early.Subject, early.NotBefore.UTC().Format(layout))}
	case first == nil:
		return Problem{}
	case first == own:
		return Problem{CodeExpiring, "the TLS certificate expires on " + date(own)}
	case now.After(first.NotAfter):
		return Problem{CodeExpiring, fmt.Sprintf("the TLS certificate's issuer %.100q expired on %s, so clients may refuse it", first.Subject, date(first))}
	}
	return Problem{CodeExpiring, fmt.Sprintf("the TLS certificate's issuer %.100q expires on %s", first.Subject, date(first))}
}
