package tsa

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/tsa/tsatest"
	"github.com/lp2pnode/lp2pnode/internal/certlife"
)

const day = 24 * time.Hour

type issued struct {
	*x509.Certificate
	key crypto.Signer
}

// issue makes the certificate of an issuer, or of an authority if its name is tsa. Without by, it signs itself.
func issue(name string, key crypto.Signer, by *issued, changes ...func(*x509.Certificate)) *issued {
	template := newTemplate(name, time.Now())
	if name != "tsa" {
		template.Subject, template.IsCA, template.KeyUsage, template.ExtraExtensions = pkix.Name{CommonName: name}, true, x509.KeyUsageCertSign, nil
	}
	for _, change := range changes {
		change(template)
	}
	if by == nil {
		by = &issued{template, key}
	}
	return &issued{must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, template, by.Certificate, key.Public(), by.key)))), key}
}

func endsIn(d time.Duration) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.NotAfter = time.Now().Add(d) }
}

func identityOf(file ...*issued) (*Identity, error) {
	var text []byte
	for _, c := range file {
		text = append(text, encodeCertificate(c.Raw)...)
	}
	return parseIdentity(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(file[0].key))}), time.Now())
}

func TestWholeChainIsChecked(t *testing.T) {
	root := issue("root", newKey(), nil)
	issuer := issue("issuer", newKey(), root)
	leaf := issue("tsa", newKey(), issuer)
	changed := func(change func(*x509.Certificate)) *issued { return issue("issuer", issuer.key, root, change) }
	expired := changed(endsIn(-time.Hour))
	for name, c := range map[string]struct {
		file []*issued
		want string // in the error or the doubts
	}{
		"whole":                   {[]*issued{leaf, issuer, root}, "doubts: []"},
		"without the root":        {[]*issued{leaf, issuer}, "doubts: []"},
		"in another order":        {[]*issued{leaf, root, issuer, leaf}, "doubts: []"},
		"self-signed":             {[]*issued{issue("tsa", newKey(), nil)}, "doubts: []"},
		"expired beside renewed":  {[]*issued{leaf, expired, issuer}, "doubts: []"},
		"alone":                   {[]*issued{leaf}, `doubts: [the file lacks the certificate of the issuer "CN=issuer"`},
		"another root":            {[]*issued{leaf, issuer, issue("root", newKey(), nil)}, `doubts: [the certificate "CN=root" is no part`},
		"issuer only for servers": {[]*issued{leaf, changed(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })}, "doubts: [a strict client"},
		"old issuer":              {[]*issued{leaf, issue("issuer", newKey(), root)}, "error: no other certificate"},
		"missing issuer":          {[]*issued{leaf, root}, "error: no other certificate"},
		"expired issuer":          {[]*issued{leaf, expired, root}, `error: the certificate "CN=issuer" is valid only`},
		"issuer not yet valid":    {[]*issued{leaf, changed(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(day) })}, `error: the certificate "CN=issuer" is valid only`},
		"expired root":            {[]*issued{leaf, issuer, issue("root", root.key, nil, endsIn(-time.Hour))}, `error: the certificate "CN=root" is valid only`},
		"issuer is no CA":         {[]*issued{leaf, changed(func(c *x509.Certificate) { c.IsCA = false })}, `error: the certificate "CN=issuer" may not issue`},
		"issuer may not sign":     {[]*issued{leaf, changed(func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageCRLSign })}, `error: the certificate "CN=issuer" may not issue`},
		"too long":                {[]*issued{leaf, issuer, issue("root", root.key, nil, func(c *x509.Certificate) { c.MaxPathLenZero = true })}, `error: the certificate "CN=root" allows 0`},
	} {
		id, err := identityOf(c.file...)
		got := fmt.Sprint("error: ", err)
		if err == nil {
			got = fmt.Sprint("doubts: ", id.doubts(time.Now()))
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: want %s, got %s", name, c.want, got)
		}
	}
}

func TestOperatorLearnsOfAnIssuerThatExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const warnBefore = certlife.LongestNotice
		issuer := issue("issuer", newKey(), nil, func(c *x509.Certificate) {
			c.NotBefore = time.Now().AddDate(-1, 0, 0)
			c.NotAfter = time.Now().Add(warnBefore + time.Hour)
		})
		var log sharedLog
		a := &authority{identity: must(identityOf(issue("tsa", newKey(), issuer), issuer)), rules: &chain.Rules{}, log: slog.New(slog.NewTextHandler(&log, nil))}
		a.record = func(context.Context, string) (*chain.Receipt, error) {
			return &chain.Receipt{Finality: new(chain.Proof), Tip: chain.Header{Timestamp: uint64(time.Now().UnixMilli())}}, nil
		}
		extension, registry := a.extension(""), prometheus.NewRegistry()
		registry.MustRegister(extension.Metrics...)
		go extension.Run(t.Context())
		post := func(der []byte) {
			extension.Routes[0].Handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/tsa", bytes.NewReader(der)))
		}
		after := func(d time.Duration, ready bool, warnings, errors int, metrics ...string) {
			t.Helper()
			synctest.Sleep(d)
			post(tsatest.Query(crypto.SHA256, "x"))
			if got := log.String(); extension.Ready() != ready || strings.Count(got, `expires soon" certificate="CN=issuer"`) != warnings || strings.Count(got, "level=ERROR") != errors {
				t.Errorf("want ready %v, %d warnings and %d errors, got %v:\n%s", ready, warnings, errors, extension.Ready(), got)
			}
			out := httptest.NewRecorder()
			promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(out, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			for _, want := range metrics {
				if !strings.Contains(out.Body.String(), metricPrefix+want+"\n") {
					t.Errorf("want %s, got %s", want, out.Body)
				}
			}
		}
		expiry := fmt.Sprint("certificate_expiry_timestamp_seconds ", float64(issuer.NotAfter.Unix()))
		after(0, true, 0, 0, expiry, "certificate_expiring 0", "certificate_valid 1", `replies_total{result="granted"} 1`, `replies_total{result="systemFailure"} 0`)
		after(2*time.Hour, true, 1, 0, "certificate_expiring 1")
		post([]byte("no request"))
		if !strings.Contains(log.String(), "badDataFormat") {
			t.Errorf("want the malformed request in the log, got %s", &log)
		}
		after(warnBefore-time.Hour+2*time.Second, false, 30, 1, expiry, "certificate_valid 0",
			`replies_total{result="granted"} 2`, `replies_total{result="systemFailure"} 1`, `replies_total{result="badDataFormat"} 1`)
	})
}

func TestShortLivedCertificateWarnsOnlyNearItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		issuer := issue("issuer", newKey(), nil)
		a := &authority{identity: must(identityOf(issue("tsa", newKey(), issuer, endsIn(6*day)), issuer))}
		for _, want := range []string{"", codeExpiring, codeInvalid} {
			if code, _ := a.problem(); code != want {
				t.Errorf("want %q, got %q", want, code)
			}
			time.Sleep(5 * day)
		}
	})
}

func TestOperatorLearnsOfADoubtfulIssuerThatTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := issue("issuer", newKey(), nil, endsIn(time.Hour))
		next := issue("issuer", old.key, nil, func(c *x509.Certificate) {
			c.NotBefore, c.ExtKeyUsage = old.NotAfter, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		})
		var log sharedLog
		a := &authority{identity: must(identityOf(issue("tsa", newKey(), old), old, next)), log: slog.New(slog.NewTextHandler(&log, nil))}
		extension, registry := a.extension(""), prometheus.NewRegistry()
		registry.MustRegister(extension.Metrics...)
		go extension.Run(t.Context())
		for want := range 2 {
			synctest.Sleep(40 * time.Minute)
			out := httptest.NewRecorder()
			promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(out, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			if strings.Count(log.String(), "clients may reject") != want || !strings.Contains(out.Body.String(), fmt.Sprintln(metricPrefix+"certificate_warnings", want)) {
				t.Errorf("want %d warnings, got\n%s%s", want, &log, out.Body)
			}
		}
	})
}

// sharedLog is a log that a test reads while another goroutine writes to it.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder // guarded by mu
}

func (l *sharedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
