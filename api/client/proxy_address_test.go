package client

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRedirectIsReportedWithItsAddressAndNotFollowed(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the client has followed") }))
	defer elsewhere.Close()
	for location, want := range map[string]string{
		elsewhere.URL + "/ledger/v1/pool?limit=1": "redirects to " + elsewhere.URL + "/ledger (status 308): if that is your node",
		"/new/v1/pool":          "/new (status 308): if that is your node",
		"/sign-in?state=secret": "/sign-in (status 308), which may be a sign-in page",
		"/old/v1/pool":          "/old/v1/pool (status 308), which may be",
		"":                      "is not a node",
	} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", location)
			w.WriteHeader(http.StatusPermanentRedirect)
		}))
		_, err := New("anna:secret@"+proxy.Listener.Addr().String()+"/old").Pool(t.Context(), 1, 0)
		proxy.Close()
		if CodeOf(err) != CodeNotANode || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: want %q, got %v", location, want, err)
		}
	}
}

func TestPlainRequestToATLSPortGetsItsAddress(t *testing.T) {
	c := responds(t, http.StatusBadRequest, "text/html", "<title>400 The plain HTTP request was sent to HTTPS port</title>")
	want := "use the address " + strings.Replace(c.URL(), "http:", "https:", 1)
	if _, err := c.Status(t.Context()); err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("want %q, got %v", want, err)
	}
}
