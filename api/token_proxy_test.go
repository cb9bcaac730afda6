package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func TestTokenPassesEveryKindOfProxy(t *testing.T) {
	node := New(newNode(t).Node, Config{Token: adminToken, Auth: AuthToken})
	for _, c := range []struct {
		name, user, token string
		wants, sends      string // the header Authorization, unless that is ""
		isRefused         bool
	}{
		{name: "removes the header", token: adminToken},
		{name: "sends its own token", token: adminToken, sends: "Bearer of-the-proxy"},
		{name: "checks the token", token: adminToken, wants: "Bearer " + adminToken, sends: "Bearer " + adminToken},
		{name: "exchanges the token", token: "of-the-proxy", wants: "Bearer of-the-proxy", sends: "Bearer " + adminToken},
		{name: "checks a password", user: "a:b@", token: adminToken, wants: "Basic YTpi"},
		{name: "gets a wrong token", token: "wrong", sends: "Bearer wrong-too", isRefused: true},
	} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Authorization"); c.wants != "" && got != c.wants {
				t.Errorf("a proxy that %s wants %q, got %q", c.name, c.wants, got)
			}
			r.Header.Set("Authorization", c.sends)
			node.ServeHTTP(w, r)
		}))
		api := client.New(strings.Replace(proxy.URL, "//", "//"+c.user, 1))
		api.Token = c.token
		if _, err := api.Bans(t.Context()); (err != nil) != c.isRefused {
			t.Errorf("a proxy that %s: got %v", c.name, err)
		}
		proxy.Close()
	}
}
