package envproxy

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestOnlyAProxyOfTheEnvironmentIsNamed(t *testing.T) {
	t.Setenv("HTTP_PROXY", "")
	t.Setenv("http_proxy", "http://user:secret@proxy.example:3128")
	t.Setenv("HTTPS_PROXY", "proxy.example:3128")
	through := func(host string) *http.Client {
		return &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: host})}}
	}
	plain := &url.URL{Scheme: "http", Host: "node.example:9471"}
	secure := &url.URL{Scheme: "https", Host: "node.example"}
	named := through("proxy.example:3128")
	for _, row := range []struct {
		name string
		err  error
		want string // the variable
	}{
		{"no response", Explain(named, plain, io.EOF), "http_proxy"},
		{"no tunnel", Explain(named, secure, io.EOF), "https_proxy"},
		{"a response", ExplainResponse(named, plain, io.EOF), "http_proxy"},
		{"a response through a tunnel", ExplainResponse(named, secure, io.EOF), ""},
		{"a program's own proxy", Explain(through("other.example"), plain, io.EOF), ""},
		{"no proxy", Explain(&http.Client{Transport: &http.Transport{}}, plain, io.EOF), ""},
	} {
		got := ""
		if e, ok := errors.AsType[*Error](row.err); ok {
			got = e.Variable
		}
		if !strings.EqualFold(got, row.want) || !errors.Is(row.err, io.EOF) || strings.Contains(row.err.Error(), "secret") {
			t.Errorf("%s: want the variable %q, the cause and no password, got %v", row.name, row.want, row.err)
		}
	}
}
