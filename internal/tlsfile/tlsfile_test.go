package tlsfile

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/tlsfile/tlstest"
)

func files(t *testing.T) (cert, key string) {
	dir := t.TempDir()
	return filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
}

func TestRenewalIsFollowedOnceBothFilesMatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		certFile, keyFile := files(t)
		first, second := time.Now().Add(time.Hour), time.Now().Add(2*time.Hour)
		tlstest.Write(t, certFile, keyFile, first)
		var log strings.Builder
		c, err := Load(certFile, keyFile, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil || !slices.Equal(c.Names(), []string{tlstest.Name}) {
			t.Fatal(err)
		}
		tlstest.Write(t, certFile, keyFile+".new", second)
		for range 2 {
			time.Sleep(checkInterval)
			if !c.Expires().Equal(first) || strings.Count(log.String(), "not reloaded") != 1 {
				t.Errorf("with the old key: expires %s, log %s", c.Expires(), &log)
			}
		}
		tlstest.Write(t, certFile, keyFile, second)
		time.Sleep(checkInterval)
		if !c.Expires().Equal(second) {
			t.Errorf("expires %s, log %s", c.Expires(), &log)
		}
	})
}

func TestWrongFilesAreNamed(t *testing.T) {
	certFile, keyFile := files(t)
	tlstest.Write(t, certFile, keyFile, time.Now())
	for _, row := range [][3]string{
		{keyFile, certFile, "switched"},
		{certFile, keyFile + "x", "cannot read the certificate's key"},
		{filepath.Dir(certFile), keyFile, "is not a regular file"},
	} {
		if _, err := Load(row[0], row[1], nil); err == nil || !strings.Contains(err.Error(), row[2]) {
			t.Errorf("want %q, got %v", row[2], err)
		}
	}
}

// fromAfar is a listener whose clients seem to be on another machine.
type fromAfar struct{ net.Listener }

type farConn struct{ net.Conn }

func (l fromAfar) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return farConn{c}, err
}

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IP{192, 0, 2, 7}} }

func TestOnlyThisMachineMayUsePlainHTTP(t *testing.T) {
	certFile, keyFile := files(t)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: tlstest.Write(t, certFile, keyFile, time.Now().Add(time.Hour))}}
	c, err := Load(certFile, keyFile, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, far := range []bool{false, true} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "the ledger") }))
		if far {
			server.Listener = fromAfar{server.Listener}
		}
		server.Listener = c.Listen(server.Listener)
		server.Start()
		address := server.Listener.Addr().String()
		silent, err := net.Dial("tcp", address) // holds up nobody
		if err != nil {
			t.Fatal(err)
		}
		for scheme, want := range map[string]string{"https": "the ledger", "http": map[bool]string{false: "the ledger", true: "needs TLS"}[far]} {
			resp, err := (&http.Client{Transport: transport}).Get(scheme + "://" + address)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(resp.Body)
			if _ = resp.Body.Close(); err != nil || !strings.Contains(string(body), want) {
				t.Errorf("%s, from afar %t: got %q, %v", scheme, far, body, err)
			}
		}
		_ = silent.Close()
		server.Close()
	}
}
