package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// withoutHost returns a request as HAProxy sends it.
func withoutHost(method, path string) *http.Request {
	r := httptest.NewRequest(method, path, nil)
	r.Host = ""
	return r
}

func TestProbesOfHAProxyAreAnswered(t *testing.T) {
	s := New(newNode(t).Node, Config{})
	status := func(r *http.Request) int {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		return w.Code
	}
	ready := status(httptest.NewRequest(http.MethodGet, "http://localhost/readyz", nil))
	for _, row := range []struct {
		method, path string
		want         int
	}{
		{http.MethodGet, "/readyz", ready},
		{http.MethodHead, "/readyz", ready},
		{http.MethodOptions, "/readyz", ready},
		{http.MethodOptions, "/", ready},
		{http.MethodGet, "/livez", http.StatusOK},
		{http.MethodOptions, "/livez", http.StatusOK},
		{http.MethodOptions, "/v1/status", http.StatusUnauthorized},
	} {
		if got := status(withoutHost(row.method, row.path)); got != row.want {
			t.Errorf("%s %s: want status %d, got %d", row.method, row.path, row.want, got)
		}
	}
	if status(withoutHost(http.MethodPost, "/v1/peers")) != http.StatusUnauthorized {
		t.Error("a request without a host may write like a local program")
	}
}
