package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/publisher"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve"
	"github.com/lp2pnode/lp2pnode/cmd/internal/tsa"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/tlsfile"
	"github.com/lp2pnode/lp2pnode/internal/tlsfile/tlstest"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// TestMetricsPageIsCurrent compares the tables of docs/metrics.md with what each service exports.
func TestMetricsPageIsCurrent(t *testing.T) {
	const path = "../../docs/metrics.md"
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	validator := newValidatorAPI(t)
	tables := map[string]string{}
	tables["node"] = metricsTable(t, scrapeHandler(validator)) // before the gateway's requests change it
	tables["gateway"] = metricsTable(t, scrapeGateway(t, validator.Client()))
	tables["publisher"] = metricsTable(t, scrapePublisher())

	page := string(raw)
	for name, table := range tables {
		begin := "<!-- " + name + ": go generate ./cmd/lp2pnode -->\n"
		part := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(begin) + `.*?<!-- end -->`)
		if !part.MatchString(page) {
			t.Fatalf("docs/metrics.md lacks %s", begin)
		}
		page = part.ReplaceAllLiteralString(page, begin+table+"<!-- end -->")
	}
	if *update {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if page != string(raw) {
		t.Error("docs/metrics.md is out of date: run go generate ./cmd/lp2pnode")
	}
}

// newValidatorAPI returns the API of a validator that has not started.
func newValidatorAPI(t *testing.T) *api.Server {
	t.Helper()
	cfg := nodetest.Config()
	cfg.DataDir = t.TempDir()
	own, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Validators = chain.Validators{own: 1}
	n := nodetest.Open(t, cfg)
	n.MonitorCertificate(newTLSCertificate(t).Chain)
	return api.New(n, api.Config{})
}

func newTLSCertificate(t *testing.T) *tlsfile.Certificate {
	t.Helper()
	certFile, keyFile := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	tlstest.Write(t, certFile, keyFile, time.Now().AddDate(1, 0, 0))
	cert, err := tlsfile.Load(certFile, keyFile, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

func scrapeHandler(h http.Handler) string {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/metrics", nil))
	return w.Body.String()
}

func scrapePublisher() string {
	metrics := publisher.NewMetrics()
	metrics.Observe(&publisher.Report{Witnesses: []publisher.WitnessReport{{Name: "auditor"}}}, nil, time.Now())
	return scrapeHandler(metrics.Handler())
}

// scrapeGateway returns the metrics of a gateway with a timestamp authority.
func scrapeGateway(t *testing.T, c *client.Client) string {
	t.Helper()
	sender := client.NewSender(c, keys.Generate().Private(), client.SenderConfig{})
	gateway, err := serve.Open(t.Context(), serve.Config{Disk: datadir.OSFiles(), Node: c, Sender: sender, Dir: t.TempDir(), Token: "records", Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	gateway.MonitorCertificate(newTLSCertificate(t))
	tsa.Mount(gateway, newQuickAuthority(t), "timestamps")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- gateway.Serve(t.Context(), listener) }()
	t.Cleanup(func() {
		if err := errors.Join(<-ended, gateway.Close()); err != nil {
			t.Error(err)
		}
	})

	var text []byte
	nodetest.Await(t, "the counter of requests, which appears after the first one", func() bool {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+listener.Addr().String()+"/metrics", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text, err = io.ReadAll(response.Body)
		return err == nil && strings.Contains(string(text), "lp2pnode_serve_requests_total")
	})
	return string(text)
}

// newQuickAuthority returns an identity with a P-256 key, because the RSA key of tsa.Create can take seconds.
func newQuickAuthority(t *testing.T) *tsa.Identity {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	onlyTimestamps, usageErr := asn1.Marshal([]asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, 8}})
	template := &x509.Certificate{
		Subject:         pkix.Name{CommonName: "test"},
		NotBefore:       time.Now().Add(-time.Hour),
		NotAfter:        time.Now().AddDate(1, 0, 0),
		KeyUsage:        x509.KeyUsageDigitalSignature,
		ExtraExtensions: []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, 37}, Critical: true, Value: onlyTimestamps}},
	}
	certificate, certificateErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	path := filepath.Join(t.TempDir(), "tsa.pem")
	if err := errors.Join(usageErr, certificateErr, keyErr, os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	identity, err := tsa.Load(path, path)
	if err != nil {
		t.Fatal(err)
	}
	return identity
}

// metricsTable describes this project's metrics in a scrape, sorted by name.
func metricsTable(t *testing.T, scraped string) string {
	t.Helper()
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(scraped))
	if err != nil || len(families) == 0 {
		t.Fatalf("no metrics in %.200q: %v", scraped, err)
	}
	table := "| metric | type | labels | meaning |\n|---|---|---|---|\n"
	for _, name := range slices.Sorted(maps.Keys(families)) {
		if strings.HasPrefix(name, "lp2pnode_") {
			f := families[name]
			table += fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, strings.ToLower(f.GetType().String()), describeLabels(f), f.GetHelp())
		}
	}
	return table
}

// unlistedLabels have arbitrary values, or values that another page or another label lists.
var unlistedLabels = []string{
	"agent", "chain", "code", "genesis", "peer_id", "reason", "route", "rule", "status", "validator", "witness",
}

// describeLabels names the labels of a metric, with their values.
func describeLabels(f *dto.MetricFamily) string {
	values := map[string][]string{}
	for _, m := range f.GetMetric() {
		for _, label := range m.GetLabel() {
			values[label.GetName()] = append(values[label.GetName()], "`"+label.GetValue()+"`")
		}
	}
	var labels []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text := "`" + name + "`"
		if !slices.Contains(unlistedLabels, name) {
			text += ": " + strings.Join(slices.Compact(slices.Sorted(slices.Values(values[name]))), ", ")
		}
		labels = append(labels, text)
	}
	return strings.Join(labels, "; ")
}
