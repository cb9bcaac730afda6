package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
)

func TestCommandsAboutOneNodeRefuseAList(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	asked := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a node got %s", r.URL) }))
	defer asked.Close()
	list := " --api " + asked.URL + "," + asked.URL
	for _, command := range []string{"status", "peers", "ban list", "invite", "token list", "open", "chain verify", "backup @copy", "validator adopt 2", "chain mine"} {
		d.want(command+list, exitUsage, "^lp2pnode: this command is about one particular node, but you have named 2: pass --api with one address")
	}
	for _, command := range []string{"run", "doctor"} {
		d.want(command+list, exitUsage, "want the one address at which the node listens")
	}
}

func TestNoNodeGetsTheTokenOfAnother(t *testing.T) {
	env := environment{"LP2P_API=a:1, https://b/", "LP2P_TOKEN=first, second"}
	for address, want := range map[string]string{"http://a:1": "first", "https://b": "second", "http://b": "", "c:1": ""} {
		if got := env.tokenFor(address); got != want {
			t.Errorf("%s: want %q, got %q", address, want, got)
		}
	}
	if env.checkTokens("http://a:1,https://b") != nil || env.checkTokens("https://b,a:1") == nil {
		t.Error("want only the list of the variable to be accepted, because the tokens could follow either order")
	}
	for tokens, list := range map[string]string{"first": "127.0.0.1:1,127.0.0.1:2", "first,second": "127.0.0.1:1"} {
		code, _, stderr := execute(t, []string{"LP2P_TOKEN=" + tokens}, "records", "--api", list)
		if code != exitUsage || !strings.Contains(stderr, "give each node its own token") || strings.Contains(stderr, "first") {
			t.Errorf("%s for %s: got status %d and %s", tokens, list, code, stderr)
		}
	}
}
