package client

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestErrorOfAForwardProxyNamesItsVariable(t *testing.T) {
	const stopped = 0
	for _, row := range []struct {
		scheme string
		status int
		want   Code
	}{
		{"http", stopped, CodeUnreachable},
		{"http", http.StatusOK, CodeNotANode},
		{"http", http.StatusForbidden, CodeForbidden},
		{"http", http.StatusProxyAuthRequired, CodeNotANode},
		{"http", http.StatusBadGateway, CodeAway},
		{"https", stopped, CodeUnreachable},
		{"https", http.StatusForbidden, CodeUnreachable},
	} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(row.status)
		}))
		if row.status == stopped {
			proxy.Close()
		}
		variable := strings.ToUpper(row.scheme) + "_PROXY"
		t.Setenv(variable, proxy.URL)
		c := New(row.scheme + "://node.example:9471")
		// Package http reads the variables only once.
		c.HTTP.Transport = &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: proxy.Listener.Addr().String()})}
		for range 2 { // the client remembers a pause
			_, err := c.Status(t.Context())
			if err == nil || CodeOf(err) != row.want || !strings.Contains(err.Error(), variable) || !strings.Contains(err.Error(), "NO_PROXY") {
				t.Errorf("%s, status %d: want the code %s and %s, got %s: %v", row.scheme, row.status, row.want, variable, CodeOf(err), err)
			}
		}
		proxy.Close()
	}
}
