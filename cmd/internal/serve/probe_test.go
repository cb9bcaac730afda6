package serve

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestProbesOfHAProxyAreAnswered(t *testing.T) {
	w := newWorld(t, nil)
	nodetest.Await(t, "a ready gateway", func() bool { return w.call(http.MethodGet, "/readyz", "").status == http.StatusOK })
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
		for _, path := range []string{"/readyz", "/livez"} {
			probe := httptest.NewRequest(method, path, nil)
			probe.Host = ""
			answer := httptest.NewRecorder()
			w.server.ServeHTTP(answer, probe)
			if answer.Code != http.StatusOK {
				t.Errorf("%s %s: want status 200, got %d", method, path, answer.Code)
			}
		}
	}
}

func TestWaitForTheStartCountsAgainstTheTimeout(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	startup := httpguard.ServeStartup(t.Context(), l, httpguard.StartupConfig{Activity: "starting", Logger: log})
	defer startup.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "POST /v1/records HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx")
	probe, err := http.Get("http://" + l.Addr().String() + "/livez") // so the earlier connection has been accepted
	if err != nil {
		t.Fatal(err)
	}
	probe.Body.Close()

	s, total := &Server{cfg: Config{Timeout: time.Hour}}, make(chan time.Duration, 1)
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		ctx, cancel := s.withTimeout(r)
		defer cancel()
		deadline, _ := ctx.Deadline()
		total <- httpguard.HeldFor(ctx) + time.Until(deadline)
	})
	go func() {
		_ = httpguard.Serve(t.Context(), httpguard.NewServer(t.Context(), handler, log), startup.HandOver(t.Context(), handler))
	}() // until the test ends
	if got := <-total; got > time.Hour {
		t.Errorf("the request may take %v in all", got)
	}
}
