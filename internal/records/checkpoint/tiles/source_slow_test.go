package tiles

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/slowlink"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

func TestFileHasAFixedLimitOnlyUntilItBegins(t *testing.T) {
	const size = 200_000
	defer func(before http.RoundTripper) { http.DefaultTransport = before }(http.DefaultTransport)
	synctest.Test(t, func(t *testing.T) {
		link := slowlink.New(slowlink.Config{Rate: transfer.LinkFloor})
		http.DefaultTransport = &http.Transport{DialContext: link.Dial}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/withheld" {
				<-r.Context().Done()
			}
			_, _ = w.Write(make([]byte, size))
		})}
		go func() { _ = server.Serve(link) }()
		defer server.Close()
		s, err := NewSource("http://log.test")
		if err != nil {
			t.Fatal(err)
		}
		if raw, err := s.read(t.Context(), "slow", size); len(raw) != size {
			t.Errorf("got %d bytes, and %v", len(raw), err)
		}
		began := time.Now()
		if _, err := s.read(t.Context(), "withheld", size); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 20*time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}
