package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// responds returns a client of a server that always sends the same response.
func responds(t *testing.T, status int, contentType, body string) *Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	return New(server.URL)
}

func TestUnreachableNodeIsExplainedInOneLine(t *testing.T) {
	addr := testenv.FreeAddress()
	_, err := New(addr).Status(t.Context())
	want := "no node answers at http://" + addr
	var unreachable *UnreachableError
	if !errors.As(err, &unreachable) || err.Error() != want {
		t.Errorf("want %s\ngot %v", want, err)
	}
}

func TestInvalidAddressesAreErrors(t *testing.T) {
	for _, base := range []string{"", "http://", "ftp://127.0.0.1", "http://[::1", "127.0.0.1:9471?x=1", "http://127.0.0.1 9471"} {
		if _, err := New(base).Status(t.Context()); err == nil || !strings.Contains(err.Error(), "http://127.0.0.1:9471") {
			t.Errorf("%q: want an error that shows a good one, got %v", base, err)
		}
	}
	for base, want := range map[string]string{
		"127.0.0.1:9471":         "http://127.0.0.1:9471",
		"localhost":              "http://localhost",
		"https://example.com/n/": "https://example.com/n",
	} {
		if got := New(base).URL(); got != want {
			t.Errorf("%q: want %s, got %s", base, want, got)
		}
	}
}

func TestProblemsAreErrors(t *testing.T) {
	c := responds(t, 422, "application/problem+json", `{"title":"Unprocessable Entity","status":422,"detail":"rule nonce: want 1, got 2","rule":"nonce","want":"1","got":"2"}`)
	_, err := c.Block(t.Context(), "7")
	var p *Problem
	if !errors.As(err, &p) || p.Rule != "nonce" || p.Want != "1" || p.Got != "2" || err.Error() != "rule nonce: want 1, got 2" {
		t.Errorf("got %v, %+v", err, p)
	}
}

func TestOtherServersAreRecognised(t *testing.T) {
	for name, c := range map[string]*Client{
		"a web page":                    responds(t, 200, "text/html; charset=utf-8", "<html>"),
		"a missing page":                responds(t, 404, "text/plain", "404 page not found"),
		"a redirect":                    responds(t, 301, "text/html", ""),
		"a problem with another status": responds(t, 404, "application/problem+json", `{"status":200}`),
		"a broken problem":              responds(t, 404, "application/problem+json", `{`),
	} {
		_, err := c.Status(t.Context())
		if err == nil || !strings.Contains(err.Error(), "is not a node") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if _, err := responds(t, 200, "application/json", `{"height":"much"}`).Status(t.Context()); err == nil {
		t.Error("an unexpected response is accepted")
	}
}

func TestNullResponseIsAnError(t *testing.T) {
	if p, err := responds(t, 200, "application/json", "null").Pool(t.Context(), 1, 0); err == nil {
		t.Errorf("want an error, got %+v", p)
	}
}

func TestUnreadyNodeIsNotAnError(t *testing.T) {
	h, err := responds(t, 503, "application/json", `{"ok":false,"checks":[{"name":"sync","ok":false,"detail":"at height 1 of 9"}]}`).Ready(t.Context())
	if err != nil || h.OK || len(h.Checks) != 1 || h.Checks[0].Detail != "at height 1 of 9" {
		t.Errorf("got %+v, %v", h, err)
	}
}

func TestCallsStopWithTheirContext(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer server.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := New(server.URL).Peers(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("want the context's error, got %v", err)
	}
}

// FuzzResponse checks that the client parses or refuses every response.
func FuzzResponse(f *testing.F) {
	f.Add(200, "application/json", []byte(`{"agent":"a","chain_id":"lan","height":1,"tip":"00"}`))
	f.Add(200, "application/json; charset=utf-8", []byte(`[{"id":"a","state":"connected","since":"2026-11-28T09:00:00Z"}]`))
	f.Add(404, "application/problem+json", []byte(`{"status":404,"title":"Not Found","detail":"no","rule":"x","want":"1","got":"2"}`))
	f.Add(503, "text/html", []byte("<html>"))
	f.Fuzz(func(t *testing.T, code int, kind string, raw []byte) {
		err := New("node").checkResponse(response(code, kind, io.NopCloser(bytes.NewReader(raw))), "/readyz", jsonType)
		if err != nil {
			var p *Problem
			if errors.As(err, &p) && p.Status != code {
				t.Errorf("a problem of status %d came with %d", p.Status, code)
			}
			_ = err.Error()
			return
		}
		for _, v := range []any{
			new(Status), new([]Peer), new([]BlockInfo), new(TxStatus), new(Submitted), new(Account), new(History),
			new(Pool), new(ReceiptCheck), new(Health), new([]Ban), new(RevertedTransaction),
		} {
			_ = json.Unmarshal(raw, v)
		}
		_, _ = parseBlock(raw)
		_, _ = parseHeader(raw)
	})
}
