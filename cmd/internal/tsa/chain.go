package tsa

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Limits of the search for paths, which real files are far below.
const (
	maxPaths      = 32
	maxPathLength = 10
)

// path leads from the authority's certificate through its issuers, as far as the file has them. A
// file has several paths if an issuer is renewed or cross-signed, and clients need only one.
type path []*x509.Certificate

// findPaths returns the paths that continue p with certificates of a file, which may be in any order.
func findPaths(found []path, p path, file []*x509.Certificate) []path {
	last, before := p[len(p)-1], len(found)
	if !hasIssued(last, last) && len(p) < maxPathLength {
		for _, issuer := range file {
			if len(found) < maxPaths && !slices.ContainsFunc(p, issuer.Equal) && hasIssued(issuer, last) {
				found = findPaths(found, append(slices.Clip(p), issuer), file)
			}
		}
	}
	if len(found) == before {
		found = append(found, p)
	}
	return found
}

// hasIssued compares name and signature. It goes by the name alone if Go lacks the algorithm.
func hasIssued(issuer, c *x509.Certificate) bool {
	if !bytes.Equal(issuer.RawSubject, c.RawIssuer) && issuer.Subject.String() != c.Issuer.String() {
		return false
	}
	err := issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature)
	return err == nil || errors.Is(err, x509.ErrUnsupportedAlgorithm) || errors.As(err, new(x509.InsecureAlgorithmError))
}

// usablePaths returns the paths of a file whose issuers may issue certificates, or why there is none.
func usablePaths(file []*x509.Certificate) (usable []path, first error) {
	leaf := file[0]
	paths := findPaths(nil, path{leaf}, file)
	if len(paths[0]) == 1 && !hasIssued(leaf, leaf) && slices.ContainsFunc(file, func(c *x509.Certificate) bool { return !c.Equal(leaf) }) {
		return nil, fmt.Errorf("no other certificate in the file has signed the certificate %s: add the current certificate of its issuer, %.100q, and remove those of earlier issuers", nameOf(leaf), leaf.Issuer)
	}
	for _, p := range paths {
		if err := p.checkIssuers(); err != nil {
			first = cmp.Or(first, err)
		} else {
			usable = append(usable, p)
		}
	}
	if usable == nil {
		return nil, first
	}
	return usable, nil
}

// checkIssuers returns an error if a certificate has issued the one before it without the right to.
func (p path) checkIssuers() error {
	between := 0 // issuers below the current one, without those that only renew their own name
	for _, c := range p[1:] {
		switch {
		case c.Version >= 3 && !c.IsCA, c.KeyUsage != 0 && c.KeyUsage&x509.KeyUsageCertSign == 0:
			return fmt.Errorf("the certificate %s may not issue others: an issuer needs basicConstraints=CA:TRUE and keyUsage=keyCertSign", nameOf(c))
		case c.IsCA && c.MaxPathLen >= 0 && between > c.MaxPathLen:
			return fmt.Errorf("the certificate %s allows %d issuers below it, and the chain has %d: get a certificate with a shorter chain", nameOf(c), c.MaxPathLen, between)
		case !bytes.Equal(c.RawSubject, c.RawIssuer):
			between++
		}
	}
	return nil
}

// firstToExpire returns the certificate with which the path ends to be valid.
func (p path) firstToExpire() *x509.Certificate {
	return slices.MinFunc(p, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

func (p path) checkDates(now time.Time) error {
	for _, c := range p {
		if now.Before(c.NotBefore) || now.After(c.NotAfter) {
			return fmt.Errorf("the certificate %s is valid only from %s to %s: renew it, or set the clock", nameOf(c), c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
		}
	}
	return nil
}

// bestPath returns the valid path that lasts longest. If none is valid at a time, it returns the one
// that lasts longest of all, and what is wrong with it.
func (id *Identity) bestPath(now time.Time) (path, error) {
	paths := slices.DeleteFunc(slices.Clone(id.paths), func(p path) bool { return p.checkDates(now) != nil })
	if len(paths) == 0 {
		paths = id.paths
	}
	best := slices.MaxFunc(paths, func(a, b path) int { return a.firstToExpire().NotAfter.Compare(b.firstToExpire().NotAfter) })
	return best, best.checkDates(now)
}

// doubts returns why some clients may reject the time-stamps, depending on what they trust and check.
func (id *Identity) doubts(now time.Time) (all []error) {
	p, err := id.bestPath(now)
	if len(p) == 1 && !hasIssued(id.leaf, id.leaf) {
		all = append(all, fmt.Errorf("the file lacks the certificate of the issuer %.100q, so that is not checked, and clients must have it: add it to the file", id.leaf.Issuer))
	}
	for _, c := range id.file {
		if !slices.ContainsFunc(id.paths, func(p path) bool { return slices.ContainsFunc(p, c.Equal) }) {
			all = append(all, fmt.Errorf("the certificate %s is no part of the chain: replace it with the right issuer, or remove it", nameOf(c)))
		}
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping}}
	options.Roots.AddCert(p[len(p)-1])
	for _, c := range p {
		options.Intermediates.AddCert(c)
	}
	if _, strict := id.leaf.Verify(options); err == nil && strict != nil {
		all = append(all, fmt.Errorf("a strict client does not accept the chain for time-stamps: %w", strict))
	}
	return all
}

func nameOf(c *x509.Certificate) string { return fmt.Sprintf("%.100q", c.Subject) }
