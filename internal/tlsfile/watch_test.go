package tlsfile

import (
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/tlsfile/tlstest"
)

// sharedLog is a log that a test reads while another goroutine writes it.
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

func TestEndOfACertificateIsLoggedWithoutAnyConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		dir := t.TempDir()
		certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
		tlstest.Write(t, certFile, keyFile, time.Now().Add(30*day+time.Hour))
		var log sharedLog
		c, err := Load(certFile, keyFile, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		go c.Watch(t.Context())
		after := func(d time.Duration, expiring, expired int) {
			t.Helper()
			synctest.Sleep(d)
			if text := log.String(); strings.Count(text, "tls_expiring") != expiring || strings.Count(text, "tls_expired") != expired {
				t.Fatalf("want %d warnings and %d errors, got %s", expiring, expired, text)
			}
		}
		after(time.Minute, 0, 0)
		after(time.Hour+time.Minute, 1, 0)
		after(day, 2, 0)
		tlstest.Write(t, certFile, keyFile, time.Now().Add(time.Hour))
		after(time.Hour+2*time.Second, 3, 1)
		tlstest.Write(t, certFile, keyFile, time.Now().Add(90*day))
		after(day+time.Hour, 3, 1)
	})
}
