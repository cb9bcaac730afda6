package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

func TestNoSharedCacheMayKeepAnAnswerOfANodeThatDemandsAToken(t *testing.T) {
	n := closedNode(t, "")
	server := httptest.NewServer(New(n.Node, Config{Token: adminToken, Extend: func(mux *http.ServeMux) {
		mux.HandleFunc("GET /own", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Cache-Control", "Public, s-maxage=60, max-age=5")
			w.WriteHeader(http.StatusOK)
		})
	}}))
	defer server.Close()
	routes := allRoutes(t, server.URL)
	for _, path := range []string{blocksPath + "/" + n.Rules().Genesis().Hash.String(), "/", "/docs", "/own", "/nothing"} {
		routes = append(routes, [2]string{http.MethodGet, path})
	}
	isPrivate := regexp.MustCompile(`^(no-store|private(, (no-cache|max-age=\d+|immutable))*)$`)
	for _, route := range routes {
		if route[0] != http.MethodGet {
			continue
		}
		for _, credential := range []string{"Authorization: Bearer " + adminToken, token.Header + ": " + adminToken, "Accept: */*"} {
			for _, condition := range []string{`If-None-Match: "other"`, "If-None-Match: *"} {
				resp, _ := call(t, http.MethodHead, server.URL+route[1], credential, condition, client.ConfirmHeader+": no")
				if got := resp.Header.Get("Cache-Control"); !isPrivate.MatchString(got) {
					t.Errorf("%s with %.14s and %s: status %d has Cache-Control: %s", route[1], credential, condition, resp.StatusCode, got)
				}
			}
		}
	}
}

func TestBlockOfAnOpenNodeIsPublicOnlyWithoutAPassword(t *testing.T) {
	n := newNode(t)
	url, _ := serve(t, n)
	for header, scope := range map[string]string{"Accept: */*": "public", "Authorization: Basic YTpi": "private"} {
		resp, _ := call(t, http.MethodGet, url+blocksPath+"/"+n.Rules().Genesis().Hash.String(), header)
		if got := resp.Header.Get("Cache-Control"); got != scope+", max-age=31536000, immutable" {
			t.Errorf("%s: want %s, got %s", header, scope, got)
		}
	}
}

func TestFileOfTheWebUIMatchesATagThatAProxyHasChanged(t *testing.T) {
	url, _ := serve(t, newNode(t))
	first, _ := call(t, http.MethodGet, url+"/docs")
	etag := first.Header.Get("ETag")
	for tags, want := range map[string]int{"W/" + etag: http.StatusNotModified, `"old", ` + etag: http.StatusNotModified, `"old"`: http.StatusOK} {
		if resp, _ := call(t, http.MethodGet, url+"/docs", "If-None-Match: "+tags); resp.StatusCode != want {
			t.Errorf("%s: want status %d, got %d", tags, want, resp.StatusCode)
		}
	}
}

// TestOurHeadersAreDeclaredAndExposed compares the description with real responses, so it notices a new header.
func TestOurHeadersAreDeclaredAndExposed(t *testing.T) {
	url, _ := serveApp(t, closedNode(t, ""))
	const bearer = "Authorization: Bearer " + adminToken
	var document struct {
		Security []map[string]any
		Paths    map[string]map[string]struct {
			Security   []map[string]any
			Parameters []struct{ Name string }
			Responses  map[string]struct{ Headers map[string]any }
		}
	}
	_, raw := call(t, http.MethodGet, url+"/openapi.json", bearer)
	if err := json.Unmarshal(raw, &document); err != nil {
		t.Fatal(err)
	}
	seen := 0
	for path, operations := range document.Paths {
		for method, o := range operations {
			if o.Security == nil {
				o.Security = document.Security
			}
			if !slices.ContainsFunc(o.Security, func(schemes map[string]any) bool { return schemes[tokenScheme] != nil }) {
				t.Errorf("%s %s declares no token", method, path)
			}
			if method != "get" {
				continue
			}
			target := url + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "0")
			resp, _ := call(t, http.MethodHead, target, bearer, fromApp, client.ConfirmHeader+": no")
			declared := o.Responses["default"].Headers
			if resp.StatusCode == http.StatusOK {
				declared = o.Responses["200"].Headers
			}
			exposed := strings.Split(resp.Header.Get("Access-Control-Expose-Headers"), ", ")
			for name := range resp.Header {
				if !strings.HasPrefix(name, "Lp2p-") {
					continue
				}
				seen++
				if declared[name] == nil || !slices.Contains(exposed, name) {
					t.Errorf("%s sends %s with status %d, but declares %v and exposes %v", path, name, resp.StatusCode, declared, exposed)
				}
			}
			if resp.Header.Get(client.CutOffHeader) != "" && !slices.Contains(o.Parameters, struct{ Name string }{client.ConfirmHeader}) {
				t.Errorf("%s does not declare %s", path, client.ConfirmHeader)
			}
		}
	}
	if seen == 0 {
		t.Error("no response had a header of ours")
	}
}

func TestRefusalOfATransactionIsDeclaredAndExposed(t *testing.T) {
	const name = "Lp2p-Refused"
	n := newConsortium(t)
	url, _ := serveApp(t, n)
	revoked := n.add(t, n.sign(writerKey, chain.Transaction{Nonce: 1, Data: "waits behind a gap"}))
	n.add(t, n.sign(northKey, chain.Transaction{Nonce: 1, To: chain.SystemAddress, Data: chain.RevokeWriterOrder(revoked.From, 0)}))
	n.mine(t, testAddress)
	unknown := n.sign(northKey, chain.Transaction{Nonce: 2, Data: "was never submitted"})
	for tx, want := range map[*chain.Transaction]string{revoked: "yes", unknown: ""} {
		resp, body := call(t, http.MethodGet, url+submitPath+"/"+tx.ID().String(), fromApp, client.ConfirmHeader+": no")
		if got := resp.Header.Get(name); resp.StatusCode != http.StatusOK || got != want {
			t.Errorf("the transaction that %s: want %q, got %q with %s", tx.Data, want, got, body)
		}
		if exposed := resp.Header.Get("Access-Control-Expose-Headers"); !slices.Contains(strings.Split(exposed, ", "), name) {
			t.Errorf("a page of an allowed origin can read only %s", exposed)
		}
	}

	var document struct {
		Paths map[string]map[string]struct {
			Responses map[string]struct{ Headers map[string]any }
		}
	}
	_, raw := call(t, http.MethodGet, url+"/openapi.json")
	if err := json.Unmarshal(raw, &document); err != nil {
		t.Fatal(err)
	}
	var declaring []string
	for path, operations := range document.Paths {
		if operations["get"].Responses["200"].Headers[name] != nil {
			declaring = append(declaring, path)
		}
	}
	if !slices.Equal(declaring, []string{submitPath + "/{id}"}) {
		t.Errorf("the routes that declare %s are %q", name, declaring)
	}
}

func TestApplicationMaySendTheHeadersOfItsLibraries(t *testing.T) {
	const origin, asked = "safari-web-extension://0A1B-2C3D", "cache-control,lp2p-token,traceparent"
	server := httptest.NewServer(New(closedNode(t, "").Node, Config{CORSOrigins: []string{origin}}))
	defer server.Close()
	resp, _ := call(t, http.MethodOptions, server.URL+submitPath, "Origin: "+origin, asksToPost, "Access-Control-Request-Headers: "+asked)
	if h := resp.Header; h.Get(allowOrigin) != origin || !strings.HasSuffix(h.Get("Access-Control-Allow-Headers"), ", "+asked) {
		t.Errorf("got %s, %v", resp.Status, h)
	}
}

func TestNodeNamesWhatWasCopiedWithAToken(t *testing.T) {
	private, _ := serve(t, closedNode(t, ""))
	open, _ := serve(t, newNode(t))
	for _, url := range []string{private + "/v1/status", open + tokensPath} {
		for sent, want := range map[string]string{`"` + adminToken + `"`: "in quotes", "Bearer " + adminToken: "the word Bearer"} {
			resp, body := call(t, http.MethodGet, url, "Authorization: Bearer "+sent)
			wantProblem(t, resp, body, http.StatusUnauthorized, want)
		}
	}
}
