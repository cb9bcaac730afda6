package main

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node"
)

func TestKeyListHasBalancesOnlyIfANodeWithCoinsGivesAll(t *testing.T) {
	limit := balancesTimeout
	balancesTimeout = time.Minute // for a busy machine
	t.Cleanup(func() { balancesTimeout = limit })
	d := newDesk(t, func(cfg *node.Config) { cfg.Params.Reward = 0 })
	const withoutBalances = `^NAME +ADDRESS +ENCRYPTED\n(\w+ +\w+ +no\n)+$`
	d.want("key list", exitSuccess, withoutBalances)

	p := newPayer(t)
	d.env = p.env
	empty := regexp.MustCompile(`12D3\w+`).FindString(p.succeed("key new empty --no-passphrase"))
	d.want("key list", exitSuccess, `BALANCE\ndefault +\w+ +no +50\nempty +\w+ +no +0\n$`)
	d.want("key list --json", exitSuccess, `"balance": 50.*"balance": 0`)
	d.want("key list --api off", exitSuccess, withoutBalances)

	target, err := url.Parse(strings.TrimPrefix(p.env[0], "LP2P_API="))
	p.check(err)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, empty) {
			http.NotFound(w, r)
			return
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	d.env[0] = "LP2P_API=" + proxy.URL
	d.want("key list", exitSuccess, withoutBalances)
	proxy.Close()
	d.want("key list", exitSuccess, withoutBalances)
	d.want("key list --api "+target.String(), exitSuccess, "BALANCE")
}

func TestBalancesLeaveRoomForWholeAddresses(t *testing.T) {
	list := []listedKey{{Name: "fifteen-letters", Address: someAddress, Balance: new(uint64(123_456_789))}}
	for width, hasEncryption := range map[int]bool{0: true, 80: false, 99: false, 100: true} {
		got := printedAt(width, func(out *printer) { printKeys(out, list) })
		if !strings.Contains(got, string(someAddress)) || !strings.Contains(got, "123456789") || strings.Contains(got, "ENCRYPTED") != hasEncryption {
			t.Errorf("at %d columns, got\n%s", width, got)
		}
	}
}
