package publisher

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestRedirectOfAWitnessIsReportedWithItsAddress(t *testing.T) {
	server := httptest.NewServer(http.RedirectHandler("/new/add-checkpoint?state=secret", http.StatusMovedPermanently))
	defer server.Close()
	host := server.Listener.Addr().String()
	e := &endpoint{url: &url.URL{Scheme: "http", User: url.UserPassword("anna", "secret"), Host: host, Path: "/add-checkpoint"}}
	_, _, err := e.post(t.Context(), nil)
	if err == nil || !strings.Contains(err.Error(), host+"/new/add-checkpoint (status 301)") || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v", err)
	}
}
