// Package tlsfile serves TLS from the files of a certificate and its key, and follows their renewal.
package tlsfile

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/certlife"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const (
	maxFileBytes  = 1 << 20
	checkInterval = time.Second // between two readings of the files
)

// Certificate is a certificate chain and its key in PEM files. It is safe for concurrent use.
type Certificate struct {
	certFile, keyFile string
	log               *slog.Logger

	mu      sync.Mutex // guards all below
	current *tls.Certificate
	checked time.Time
	failure string // the last one that was logged
}

// Load reads a certificate and its key, which may be in one file. It logs their later changes.
func Load(certFile, keyFile string, log *slog.Logger) (*Certificate, error) {
	c := &Certificate{certFile: certFile, keyFile: keyFile, log: log, checked: time.Now()}
	var err error
	if c.current, err = c.read(); err != nil {
		return nil, err
	}
	return c, nil
}

// Config returns the configuration of a server. A new connection gets what the files had at most a
// second ago. While they are missing or do not match, it gets the last good certificate.
func (c *Certificate) Config() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.latest(), nil },
	}
}

// LogTo replaces the logger. Call it before Watch.
func (c *Certificate) LogTo(log *slog.Logger) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = log
}

// Names returns the host names of the certificate, without wildcards.
func (c *Certificate) Names() []string {
	return slices.DeleteFunc(slices.Clone(c.latest().Leaf.DNSNames), func(name string) bool { return strings.Contains(name, "*") })
}

// Expires returns when clients stop accepting the certificate.
func (c *Certificate) Expires() time.Time { return certlife.End(c.Chain()) }

func (c *Certificate) latest() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.checked) < checkInterval {
		return c.current
	}
	c.checked = time.Now()
	next, err := c.read()
	if err != nil {
		if err.Error() != c.failure {
			c.log.Warn("the certificate is not reloaded; the last good one stays in use", "error", err)
		}
		c.failure = err.Error()
		return c.current
	}
	if !slices.EqualFunc(next.Certificate, c.current.Certificate, bytes.Equal) {
		c.log.Info("certificate reloaded", "path", c.certFile, "expires", next.Leaf.NotAfter)
	}
	c.current, c.failure = next, ""
	return next
}

func (c *Certificate) read() (*tls.Certificate, error) {
	chain, err := readText(c.certFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read the certificate: %w", err)
	}
	key, err := readText(c.keyFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read the certificate's key: %w", err)
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("want a certificate in %s and its key in %s, as PEM without a passphrase: %w", c.certFile, c.keyFile, err)
	}
	return &pair, nil
}

// readText returns the text of a regular file. Opening a pipe would wait for ever.
func readText(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !safefile.IsFile(info.Mode()) {
		return nil, fmt.Errorf("%s %w", path, safefile.ErrNotFile)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := input.ReadAll(f, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}
