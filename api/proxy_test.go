package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestResponsesLeadBelowTheProxysPath(t *testing.T) {
	n := newNode(t)
	n.grow(t, n.ledger.Tip(), "", 3)
	s := New(n.Node, Config{})
	for header, prefix := range map[string]string{
		"": "", "/": "", "/ledger": "/ledger", "/lab/our-ledger/": "/lab/our-ledger",
		"ledger": "", "//example.org": "", `/\example.org`: "", `/a">`: "",
	} {
		get := func(path string) *httptest.ResponseRecorder {
			r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+path, nil), httptest.NewRecorder()
			r.Header.Set("X-Forwarded-Prefix", header)
			s.ServeHTTP(w, r)
			return w
		}
		want := `<` + prefix + `/v1/headers?from=2&limit=1>; rel="next", <` + prefix + `/v1/headers?from=0&limit=1>; rel="prev"`
		if got := get("/v1/headers?from=1&limit=1").Header().Get("Link"); got != want {
			t.Errorf("%q: want the links %s, got %s", header, want, got)
		}
		if got := get("/v1//status").Header().Get("Location"); got != prefix+"/v1/status" {
			t.Errorf("%q: got a redirect to %s", header, got)
		}
		var document struct{ Servers [1]struct{ URL string } }
		if err := json.Unmarshal(get("/openapi.json").Body.Bytes(), &document); err != nil || document.Servers[0].URL != prefix {
			t.Errorf("%q: OpenAPI names the server %v, %v", header, document.Servers, err)
		}
	}
}
