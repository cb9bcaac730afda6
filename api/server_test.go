package api

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

func TestEveryErrorIsAProblem(t *testing.T) {
	url, _ := serve(t, newNode(t))
	unknown := strings.Repeat("ab", 32)
	for _, row := range []struct {
		method, path string
		status       int
		words        string
	}{
		{"GET", "/v1/nothing", 404, "/openapi.json"},
		{"GET", "/v1/status/", 404, "/openapi.json"},
		{"GET", "/v1/blocks/a/b", 404, "/openapi.json"},
		{"POST", "/v1/status", 405, "GET, HEAD"},
		{"DELETE", "/v1/blocks/1", 405, "GET, HEAD"},
		{"GET", "/v1/blocks/" + unknown, 404, unknown},
		{"GET", "/v1/blocks/1", 404, "no block of height 1; the tip is at 0"},
		{"GET", "/v1/blocks/" + strings.ToUpper(unknown), 404, unknown},
		{"GET", "/v1/blocks/-1", 422, `"-1"`},
		{"GET", "/v1/blocks/1,0", 422, `"1,0"`},
		{"GET", "/v1/blocks/9007199254740992", 422, "a height"},
		{"GET", "/v1/blocks/%22%0a", 422, `want a height`},
		{"GET", "/v1/blocks?limit=0", 422, "query.limit: expected number >= 1"},
		{"GET", "/v1/blocks?limit=101", 422, "query.limit: expected number <= 100"},
		{"GET", "/v1/blocks?limit=many", 422, "query.limit: invalid integer"},
		{"GET", "/v1/blocks?from=-1", 422, "query.from: invalid integer"},
		{"GET", "/v1/blocks?from=9007199254740992", 422, "query.from: expected number <= 9.007199254740991e+15"},
		{"GET", "/v1/headers?limit=2001", 422, "query.limit"},
		{"GET", "/v1/forks?depth=1001", 422, "query.depth"},
		{"GET", "/v1/status?verbose=1", 422, "query.verbose: unknown query parameter"},
	} {
		t.Run(row.method+" "+row.path, func(t *testing.T) {
			resp, body := call(t, row.method, url+row.path)
			wantProblem(t, resp, body, row.status, row.words)
			if allow := resp.Header.Get("Allow"); (row.status == http.StatusMethodNotAllowed) != (allow != "") {
				t.Errorf("got Allow: %q", allow)
			}
		})
	}
}

// FuzzRequest checks that no path or query makes the node fail, and that every response under
// /v1 is JSON.
func FuzzRequest(f *testing.F) {
	for _, seed := range [][2]string{
		{"v1/blocks", "from=1&limit=2"},
		{"v1/blocks/latest", ""},
		{"v1/headers", "limit=18446744073709551616"},
		{"v1/forks", "depth=%zz"},
		{"//v1/../livez", "a;b"},
		{"v1/pool", "limit=1000&size=400"},
		{"v1/accounts/" + string(testAddress), ""},
		{"v1/transactions/zz/receipt", ""},
		{"v1/blocks/%00", "&&=="},
		{"v1/blocks", "from=9007199254740991&limit=100"},
		{"", "dezth=%zp"},
	} {
		f.Add(seed[0], seed[1])
	}
	n := newNode(f)
	n.grow(f, n.ledger.Tip(), "", 3)
	s := New(n.Node, Config{})
	f.Fuzz(func(t *testing.T, path, query string) {
		if path == "v1/events" || path == "readyz" {
			return // a stream does not end, and readyz fails because the tip is old
		}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		r.Host = "localhost"
		r.URL = &url.URL{Path: "/" + path, RawQuery: query}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		switch kind := w.Header().Get("Content-Type"); {
		case w.Code >= http.StatusInternalServerError:
			t.Errorf("%s?%s: %d %s", path, query, w.Code, w.Body)
		case !strings.HasPrefix(path, "v1/"): // the page, documents, metrics
		case w.Code == http.StatusOK && kind != "application/json", w.Code >= http.StatusBadRequest && kind != "application/problem+json":
			t.Errorf("%s?%s: %d of type %s", path, query, w.Code, kind)
		}
	})
}

// serverWith returns a server with another handler, and its log.
func serverWith(handler http.HandlerFunc) (*Server, *bytes.Buffer) {
	log := &bytes.Buffer{}
	s := newServer(Config{Logger: slog.New(slog.NewTextHandler(log, nil))}, handler)
	return s, log
}

// ask sends a request without a network.
func ask(ctx context.Context, s *Server, body io.Reader) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/status", body)
	r.Host = "localhost"
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

func problemIn(t *testing.T, w *httptest.ResponseRecorder) client.Problem {
	t.Helper()
	var p client.Problem
	if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || p.Status != w.Code {
		t.Fatalf("%d %q is not a problem: %v", w.Code, w.Body, err)
	}
	return p
}

func TestPanicIsOnlyLogged(t *testing.T) {
	s, log := serverWith(func(http.ResponseWriter, *http.Request) { panic("a secret") })
	p := problemIn(t, ask(t.Context(), s, nil))
	if p.Status != http.StatusInternalServerError || strings.Contains(p.Detail, "secret") {
		t.Errorf("the client got %+v", p)
	}
	if !strings.Contains(log.String(), "a secret") || !strings.Contains(log.String(), "server_test.go") {
		t.Errorf("the log has no cause and stack: %s", log)
	}
	if len(s.limits.reads.slots) != 0 {
		t.Error("the panic kept its slot")
	}
}

// TestPanicBreaksAStartedResponse checks that the client can tell a partial response from a
// complete one.
func TestPanicBreaksAStartedResponse(t *testing.T) {
	s, _ := serverWith(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "[1,")
		_ = http.NewResponseController(w).Flush()
		panic("and no more")
	})
	server := httptest.NewServer(s)
	defer server.Close()
	resp, err := http.Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err == nil {
		t.Errorf("%q ended properly", body)
	}
}

func TestErrorsHaveTheRightStatus(t *testing.T) {
	gone, leave := context.WithCancel(t.Context())
	leave()
	for _, row := range []struct {
		name   string
		ctx    context.Context
		err    error
		want   client.Problem
		logged bool
	}{
		{"a problem", t.Context(), newProblem(http.StatusNotFound, "no such"), client.Problem{Status: 404, Detail: "no such"}, false},
		{"not in the store", t.Context(), errors.Join(store.ErrNotFound), client.Problem{Status: 404, Detail: store.ErrNotFound.Error()}, false},
		{
			"a broken rule", t.Context(), chain.Invalid(chain.RuleHash, "a", "b"),
			client.Problem{Status: 422, Detail: "rule hash: want a, got b", Rule: "hash", Want: "a", Got: "b"},
			false,
		},
		{
			"an invalid state", t.Context(), chain.InvalidState(chain.RuleNonce, "1", "2"),
			client.Problem{Status: 409, Detail: "rule nonce: want 1, got 2", Rule: "nonce", Want: "1", Got: "2"},
			false,
		},
		{"the client left", gone, context.Canceled, client.Problem{Status: 503, Detail: "the client has left, or the node is stopping"}, false},
		{"anything else", t.Context(), errors.New("/home/me/data: input/output error"), client.Problem(*internalProblem()), true},
	} {
		t.Run(row.name, func(t *testing.T) {
			s, log := serverWith(nil)
			row.want.Title = http.StatusText(row.want.Status)
			if got := client.Problem(*problemOf(row.ctx, s.log, "test", row.err)); got != row.want {
				t.Errorf("want %+v\ngot %+v", row.want, got)
			}
			if logged := strings.Contains(log.String(), row.err.Error()); logged != row.logged {
				t.Errorf("want logged %t, got %q", row.logged, log)
			}
		})
	}
}

func TestOnlyErrorsOfHumaBecomeProblems(t *testing.T) {
	v, err := toProblem(nil, "200", client.Status{Height: 7})
	if s, ok := v.(client.Status); err != nil || !ok || s.Height != 7 {
		t.Errorf("got %+v, %v", v, err)
	}
	v, err = toProblem(nil, "406", &huma.ErrorModel{Status: 406, Detail: "cannot"})
	if p, ok := v.(*problem); err != nil || !ok || p.Detail != "cannot" || p.Title != "Not Acceptable" {
		t.Errorf("got %+v, %v", v, err)
	}
}

// TestListsForOtherMachinesAreCompressed checks that blocks, whose ETag stands for their bytes, are not.
func TestListsForOtherMachinesAreCompressed(t *testing.T) {
	s := New(newNode(t).Node, Config{})
	get := func(path, ip string) *httptest.ResponseRecorder {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(ip), Port: 9471})
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://"+ip+":9471"+path, nil)
		r.Header.Set("Accept-Encoding", "gzip, br")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		return w
	}
	plain, packed := get("/v1/headers", "127.0.0.1"), get("/v1/headers", "192.0.2.9")
	if plain.Header().Get("Content-Encoding") != "" || packed.Header().Get("Content-Encoding") != "gzip" {
		t.Fatalf("want only the response for another machine compressed, got %v and %v", plain.Header(), packed.Header())
	}
	unpacked, err := gzip.NewReader(packed.Body)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(unpacked); err != nil || !bytes.Equal(got, plain.Body.Bytes()) {
		t.Errorf("want %q, got %q, %v", plain.Body, got, err)
	}
	if block := get("/v1/blocks/0", "192.0.2.9"); block.Header().Get("Content-Encoding") != "" || block.Code != http.StatusOK {
		t.Errorf("want a block unchanged, got %v", block.Header())
	}
}

// TestServeReturnsAfterTheLastRequest matters because the node may be closed after that.
func TestServeReturnsAfterTheLastRequest(t *testing.T) {
	entered := make(chan struct{})
	finished := false
	s, _ := serverWith(func(_ http.ResponseWriter, r *http.Request) {
		close(entered)
		<-r.Context().Done() // as a stream would
		finished = true
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, l) }()
	answered := make(chan error, 1)
	go func() {
		resp, err := http.Get("http://" + l.Addr().String())
		if err == nil {
			err = resp.Body.Close()
		}
		answered <- err
	}()
	<-entered
	cancel()
	if err := <-done; err != nil {
		t.Errorf("want nil, got %v", err)
	}
	if !finished {
		t.Error("Serve returned before its request ended")
	}
	if err := <-answered; err != nil {
		t.Errorf("the last request was cut off: %v", err)
	}
	if conn, err := net.Dial("tcp", l.Addr().String()); err == nil {
		_ = conn.Close()
		t.Error("the listener is still open")
	}
}

func TestServeReturnsWhyItFailed(t *testing.T) {
	s, _ := serverWith(nil)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(t.Context(), l); !errors.Is(err, net.ErrClosed) || !strings.Contains(err.Error(), l.Addr().String()) {
		t.Errorf("got %v", err)
	}
}
