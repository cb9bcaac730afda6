package httpguard

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// starting is a service that has not started yet.
type starting struct {
	*Startup
	url string
}

func newStarting(t *testing.T) starting {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := ServeStartup(t.Context(), l, StartupConfig{
		Activity: "counting", Logger: slog.New(slog.DiscardHandler),
		MustWait: func(r *http.Request) bool { return r.URL.RawQuery != "" },
	})
	t.Cleanup(s.Close)
	return starting{s, "http://" + l.Addr().String()}
}

// ask sends a request on a connection of its own, and returns the status and the body of the answer.
func (s starting) ask(method, path, body string) <-chan string {
	answer := make(chan string, 1)
	go func() {
		request, _ := http.NewRequest(method, s.url+path, strings.NewReader(body))
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			answer <- "no answer"
			return
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		answer <- fmt.Sprintf("%d %s", response.StatusCode, text)
	}()
	return answer
}

func wantAnswer(t *testing.T, answer <-chan string, start string) {
	t.Helper()
	if got := <-answer; !strings.HasPrefix(got, start) {
		t.Errorf("want %q, got %q", start, got)
	}
}

func TestStartupAnswersProbesAndHoldsOtherRequests(t *testing.T) {
	s := newStarting(t)
	post := s.ask(http.MethodPost, "/v1/records", "text")
	challenge := s.ask(http.MethodGet, "/livez?challenge", "")
	wantAnswer(t, s.ask(http.MethodGet, "/livez", ""), `200 {"ok":true,"checks":[]}`)
	wantAnswer(t, s.ask(http.MethodHead, "/livez", ""), "200")
	wantAnswer(t, s.ask(http.MethodOptions, "/", ""), "503")
	s.Report("converting")
	wantAnswer(t, s.ask(http.MethodGet, "/readyz", ""), `503 {"ok":false,"checks":[{"name":"start","ok":false,"detail":"converting"`)

	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "service %s", body)
	})
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- Serve(ctx, NewServer(ctx, echo, s.cfg.Logger), s.HandOver(ctx, echo)) }()
	wantAnswer(t, post, "200 service text")
	wantAnswer(t, challenge, "200 service")
	for range 3 {
		wantAnswer(t, s.ask(http.MethodGet, "/readyz", ""), "200 service")
	}
	cancel()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

func TestFailedStartAnswersNoWaitingRequest(t *testing.T) {
	s := newStarting(t)
	post := s.ask(http.MethodPost, "/v1/records", "text")
	wantAnswer(t, s.ask(http.MethodGet, "/livez", ""), "200")
	s.Close()
	wantAnswer(t, post, "no answer")
}

func TestConnectionOfTheStartDoesNotEscapeTheLimitsOfTheService(t *testing.T) {
	s := newStarting(t)
	conn, err := net.Dial("tcp", s.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "GET /v1/status HTTP/1.1\r\nHost: localhost\r\n\r\n")
	wantAnswer(t, s.ask(http.MethodGet, "/livez", ""), "200") // so the earlier connection has been accepted
	handler := http.NotFoundHandler()
	server := NewServer(t.Context(), handler, s.cfg.Logger)
	go func() { _ = Serve(t.Context(), server, s.HandOver(t.Context(), handler)) }() // until the test ends
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNotFound || !response.Close {
		t.Errorf("want the service's answer and the end of the connection, got %s and %v", response.Status, response.Header)
	}
}

func TestProbesWaitForTheFirstActivityAndNoLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Startup{reported: make(chan struct{}), started: make(chan struct{}), quietEnd: time.Now().Add(UsualStart)}
		began := time.Now()
		time.AfterFunc(time.Minute, func() { s.Report("counting") })
		if !s.await(t.Context(), true) || time.Since(began) != time.Minute {
			t.Errorf("the probe has waited for %v", time.Since(began))
		}
	})
}
