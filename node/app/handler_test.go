package app

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// serve answers a request such as "GET /path", whose headers are pairs of a name and a value.
func serve(h http.Handler, request string, headers ...string) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(request, " ")
	if strings.HasPrefix(target, "/") {
		target = "http://localhost" + target
	}
	r := httptest.NewRequestWithContext(context.Background(), method, target, nil)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	response := httptest.NewRecorder()
	h.ServeHTTP(response, r)
	return response
}

func wantJSON(t *testing.T, got *httptest.ResponseRecorder, format string, args ...any) {
	t.Helper()
	want := fmt.Sprintf(format, args...) + "\n"
	if got.Code != http.StatusOK || got.Body.String() != want || got.Header().Get("Content-Type") != "application/json" {
		t.Errorf("got %d %s, want %s", got.Code, got.Body, want)
	}
}

func wantProblem(t *testing.T, got *httptest.ResponseRecorder, status int, code, detail string) {
	t.Helper()
	var p client.Problem
	check(t, json.Unmarshal(got.Body.Bytes(), &p))
	wantError(t, &p, detail)
	if got.Code != status || p.Status != status || p.Code != code || got.Header().Get("Content-Type") != "application/problem+json" {
		t.Errorf("got %d %s, want %d with the code %q", got.Code, got.Body, status, code)
	}
}

// withoutNode returns an App that has applied a block which sets these keys. It fits into a synctest bubble.
func withoutNode(t testing.TB, state map[string]string) (*App, *machine) {
	log := slog.New(slog.DiscardHandler)
	db, err := openDatabase(vfs.NewMem(), "/app", identity{format, chain.Hash{1}, "test"}, log)
	check(t, err)
	t.Cleanup(func() { check(t, db.close()) })
	a := &App{cfg: Config{Name: "test", Logger: log}, node: client.New("localhost"), db: db, stopped: make(chan struct{})}
	a.cfg.Apply = func(s State, _ Transaction) (string, error) {
		for key, value := range state {
			s.Set(key, value)
		}
		return "", nil
	}
	m := &machine{App: a, batch: db.NewIndexedBatch()}
	check(t, m.applyPage(t.Context(), blockWith(1)))
	return a, m
}

// blockWith returns a page of one block, with a transaction whose ID begins with the height.
func blockWith(height byte) []block {
	tx := Transaction{ID: chain.Hash{height}, Height: uint64(height)}
	return []block{{chain.Cursor{Height: tx.Height}, []Transaction{tx}}}
}

// page is a response with entries, as a client decodes it.
type page struct {
	Entries []entry
	Next    string
}

type entry struct {
	Key, Value  string
	KeyBase64   []byte `json:"key_base64"`
	ValueBase64 []byte `json:"value_base64"`
}

func (e entry) pair() (key, value string) {
	return e.Key + string(e.KeyBase64), e.Value + string(e.ValueBase64)
}

// readPages follows a range to its end, and returns the entries and the length of each page.
func readPages(t *testing.T, h http.Handler, query url.Values) (state map[string]string, lengths []int) {
	t.Helper()
	state = map[string]string{}
	for {
		var p page
		response := serve(h, "GET /v1/state/range?"+query.Encode())
		if err := json.Unmarshal(response.Body.Bytes(), &p); err != nil || response.Code != http.StatusOK {
			t.Fatalf("got %d %s, %v", response.Code, response.Body, err)
		}
		for _, e := range p.Entries {
			key, value := e.pair()
			if _, twice := state[key]; twice {
				t.Fatalf("got %q twice", key)
			}
			state[key] = value
		}
		lengths = append(lengths, len(p.Entries))
		if p.Next == "" {
			return state, lengths
		}
		query.Set("after", p.Next)
	}
}

func TestHandlerReportsOutcomesAndTheStateWithItsHeight(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ids := w.final("a", "a b refuse", "", "binary")
	later := w.block("a")[0]
	a := w.start(vfs.NewMem(), func(s State, tx Transaction) (string, error) {
		if tx.Data == "binary" {
			return "\xff\x00", nil
		}
		return count(s, tx)
	})
	h := a.Handler(HandlerConfig{})
	for i, want := range []string{
		`"accepted","height":1,"result":"1"`, `"refused","height":1,"refusal":"as you wish"`,
		`"accepted","height":1,"result":""`, `"accepted","height":1,"result_base64":"/wA="`,
	} {
		wantJSON(t, serve(h, fmt.Sprintf("GET /v1/outcomes/%s?wait=60", ids[i])), `{"id":"%s","status":%s}`, ids[i], want)
	}
	wantJSON(t, serve(h, "GET /v1/outcomes/"+later.String()), `{"id":"%s","status":"not_applied","applied_height":1}`, later)
	wantJSON(t, serve(h, "GET /v1/state/value?key=b"), `{"applied_height":1,"found":false}`)
	wantJSON(t, serve(h, "GET /v1/state/range?prefix=b"), `{"applied_height":1,"entries":[]}`)
	check(t, w.finalize())
	a.at(2)
	wantJSON(t, serve(h, "GET /v1/state/value?key=a"), `{"applied_height":2,"found":true,"key":"a","value":"2"}`)
	wantJSON(t, serve(h, "GET /v1/state/range"), `{"applied_height":2,"entries":[{"key":"a","value":"2"}]}`)
}

func TestWaitEndsWithTheOutcomeOrAtItsLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, m := withoutNode(t, nil)
		h := a.Handler(HandlerConfig{})
		id := chain.Hash{3}
		began := time.Now()
		go func() {
			for _, height := range []byte{2, 3} {
				time.Sleep(5 * time.Second)
				if err := m.applyPage(t.Context(), blockWith(height)); err != nil {
					t.Error(err)
				}
			}
		}()
		for _, c := range []struct {
			query, want string
			ends        time.Duration
		}{
			{"", `"not_applied","applied_height":1`, 0},
			{"?wait=7", `"not_applied","applied_height":2`, 7 * time.Second},
			{"?wait=60", `"accepted","height":3,"result":""`, 10 * time.Second},
		} {
			wantJSON(t, serve(h, "GET /v1/outcomes/"+id.String()+c.query), `{"id":"%s","status":%s}`, id, c.want)
			if got := time.Since(began); got != c.ends {
				t.Errorf("%s: it ended after %v of virtual time, want %v", c.query, got, c.ends)
			}
		}
	})
}

func TestKeysAndValuesComeBackExactly(t *testing.T) {
	t.Parallel()
	words := []string{"", "/", "..", "a//b/", "a b+c", "%2F&;=#?", "<\u2028>\"\\", "\ufffd", "e\u0301", "\xed\xa0\x80", "a\xff\xff", strings.Repeat("\xfe", maxKeyBytes)}
	for b := range 256 {
		words = append(words, string([]byte{byte(b), byte(b)}))
	}
	state := map[string]string{}
	for i, word := range words {
		state[word] = words[(i+1)%len(words)]
	}
	a, _ := withoutNode(t, state)
	h := a.Handler(HandlerConfig{})
	for key, value := range state {
		var got struct {
			entry
			Found bool
		}
		check(t, json.Unmarshal(serve(h, "GET /v1/state/value?key="+url.QueryEscape(key)).Body.Bytes(), &got))
		if k, v := got.pair(); !got.Found || k != key || v != value {
			t.Errorf("%q: got %+v, want %q", key, got, value)
		}
	}
	for _, prefix := range []string{"", "a", "a\xff", "\xff", "\xfe"} {
		want := maps.Clone(state)
		maps.DeleteFunc(want, func(key, _ string) bool { return !strings.HasPrefix(key, prefix) })
		if got, _ := readPages(t, h, url.Values{"prefix": {prefix}, "limit": {"1"}}); !maps.Equal(got, want) {
			t.Errorf("prefix %q: got %q, want %q", prefix, got, want)
		}
	}
}

func TestPagesAreBoundedByCountAndBytes(t *testing.T) {
	t.Parallel()
	state := map[string]string{"large/1": strings.Repeat("v", maxRangeBytes+1), "large/2": "", "large/3": "", "large/4": strings.Repeat("v", maxRangeBytes-10)}
	for i := range 200 {
		state[fmt.Sprint("small/", i)] = ""
	}
	a, _ := withoutNode(t, state)
	for prefix, want := range map[string][]int{"small/": {100, 100}, "large/": {1, 2, 1}} {
		if _, got := readPages(t, a.Handler(HandlerConfig{}), url.Values{"prefix": {prefix}}); !slices.Equal(got, want) {
			t.Errorf("%s: got pages of %v entries, want %v", prefix, got, want)
		}
	}
}

func TestHandlerChecksHostOriginAndTokenOnAllRoutes(t *testing.T) {
	t.Parallel()
	a, _ := withoutNode(t, nil)
	h := a.Handler(HandlerConfig{Hosts: []string{"App.example.org"}, Token: "secret\n", Extend: func(mux *http.ServeMux) {
		mux.HandleFunc("/own", func(http.ResponseWriter, *http.Request) {})
	}})
	for _, path := range []string{"/v1/outcomes/" + chain.Hash{1}.String(), "/v1/state/value?key=a", "/v1/state/range", "/own"} {
		for _, host := range []string{"localhost:8080", "127.0.0.1", "[::1]:80", "app.example.org"} {
			if got := serve(h, "GET http://"+host+path, "Authorization", "Bearer secret"); got.Code != http.StatusOK {
				t.Errorf("%s%s: got %d %s", host, path, got.Code, got.Body)
			}
		}
		wantProblem(t, serve(h, "GET http://other.example.org"+path, "Authorization", "Bearer secret"), 403, "unknown_host", "other.example.org")
		for _, header := range []string{"", "Bearer ", "Bearer secre", "Basic secret"} {
			got := serve(h, "GET "+path, "Authorization", header)
			wantProblem(t, got, 401, "unauthorized", "Bearer TOKEN")
			if challenge := got.Header().Get("WWW-Authenticate"); challenge != `Bearer realm="test"` {
				t.Errorf("got the challenge %q", challenge)
			}
		}
	}
	wantProblem(t, serve(h, "POST /own", "Authorization", "Bearer secret", "Sec-Fetch-Site", "cross-site"), 403, "other_origin", "web pages")
	wantProblem(t, serve(a.Handler(HandlerConfig{}), "GET http://app.example.org/v1/state/range"), 403, "unknown_host", "Hosts")
	wantProblem(t, serve(a.Handler(HandlerConfig{Token: "\n"}), "GET /v1/state/range"), 401, "unauthorized", "token")
}

func TestBadRequestsGetAProblemThatNamesTheMistake(t *testing.T) {
	t.Parallel()
	a, _ := withoutNode(t, nil)
	h := a.Handler(HandlerConfig{})
	outcome := "/v1/outcomes/" + chain.Hash{1}.String()
	for path, want := range map[string]string{
		"/v1/outcomes/xyz":                        "path.id: want 64 hex digits",
		outcome + "?wait=61":                      "query.wait: want a whole number from 0 to 60",
		outcome + "?wait=-1":                      "query.wait",
		"/v1/state/value":                         "query.key is missing",
		"/v1/state/value?key=a&key=b":             "query.key: want one value",
		"/v1/state/range?prefix=%zz":              "write % as %25",
		"/v1/state/range?prefx=a":                 `unknown query parameter "prefx"`,
		"/v1/state/range?limit=0":                 "query.limit: want a whole number from 1 to 1000",
		"/v1/state/range?limit=1001":              "query.limit",
		"/v1/state/range?after=a/b":               "query.after",
		"/v1/state/range?after=at.YQ&prefix=b%2F": "same prefix",
		"/v1/state/range?after=nuts":              "query.after", // a key that is also valid base64
	} {
		wantProblem(t, serve(h, "GET "+path), 400, "", want)
	}
	wantProblem(t, serve(h, "GET /v1/state"), 404, "", "/v1/state/range")
	wantProblem(t, serve(h, "POST /v1/state/range"), 405, "", "use GET")
}

func TestStoppedApplicationMarksItsPartialBlockAndPromisesNoOutcome(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ids := w.final("set:a", "panic")
	a := w.start(vfs.NewMem(), obey)
	wantError(t, a.ended(), "panic")
	h := a.Handler(HandlerConfig{})
	wantJSON(t, serve(h, "GET /v1/state/value?key=a"), `{"applied_height":0,"partial":true,"found":true,"key":"a","value":"set:a"}`)
	if got := serve(h, "GET /v1/outcomes/"+ids[0].String()); !strings.Contains(got.Body.String(), `"accepted"`) {
		t.Errorf("got %s", got.Body)
	}
	wantProblem(t, serve(h, "GET /v1/outcomes/"+ids[1].String()+"?wait=60"), 503, "stopped", "another instance")
	check(t, a.Close())
	wantProblem(t, serve(h, "GET /v1/state/range"), 503, "stopped", "another instance")
}

func TestHandlerShowsNoStateDuringARebuild(t *testing.T) {
	t.Parallel()
	a, _ := withoutNode(t, nil)
	a.db.rebuilding = true
	for _, path := range []string{"/v1/outcomes/" + chain.Hash{1}.String(), "/v1/state/value?key=a", "/v1/state/range"} {
		got := serve(a.Handler(HandlerConfig{}), "GET "+path)
		wantProblem(t, got, 503, "rebuilding", "try again")
		if got.Header().Get("Retry-After") != "1" {
			t.Errorf("%s: got the headers %v", path, got.Header())
		}
	}
}

func FuzzStateQuery(f *testing.F) {
	f.Add("prefix=a&limit=1&after=at.Yf8")
	f.Add("key=%ff")
	a, _ := withoutNode(f, map[string]string{"a": "", "a\xff": "\xff", "b": "1"})
	h := a.Handler(HandlerConfig{})
	f.Fuzz(func(t *testing.T, query string) {
		for _, path := range []string{"/v1/state/value", "/v1/state/range"} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+path, nil)
			r.URL.RawQuery = query
			got := httptest.NewRecorder()
			h.ServeHTTP(got, r)
			if got.Code != http.StatusOK && got.Code != http.StatusBadRequest || !json.Valid(got.Body.Bytes()) {
				t.Errorf("%s: got %d %s", path, got.Code, got.Body)
			}
		}
	})
}
