package client

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/token"
)

func TestTokenGoesIntoBothHeadersAndFollowsNoRedirectToAnotherServer(t *testing.T) {
	var got []string
	transport := clientOf(func(r *http.Request) (*http.Response, error) {
		got = append(got, r.Header.Get(token.Header)+"|"+r.Header.Get("Authorization"))
		next, isRedirected := map[string]string{"bans": "/moved", "moved": "http://other.example/end"}[r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:]]
		if !isRedirected {
			return answer(http.StatusOK, jsonType, "[]")
		}
		return &http.Response{StatusCode: http.StatusTemporaryRedirect, Header: http.Header{"Location": {next}}, Body: http.NoBody}, nil
	}).HTTP.Transport
	c := New("node.test")
	c.HTTP = &http.Client{Transport: transport}
	c.Token = "secret"
	if _, err := c.Bans(t.Context()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"secret|Bearer secret", "secret|Bearer secret", "|"}; !slices.Equal(got, want) {
		t.Errorf("want the headers %q, got %q", want, got)
	}
}
