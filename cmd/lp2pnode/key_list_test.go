package main

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func setBalancesTimeout(t *testing.T, timeout time.Duration) {
	usual := balancesTimeout
	balancesTimeout = timeout
	t.Cleanup(func() { balancesTimeout = usual })
}

func TestKeyListHasTheBalancesThatANodeGivesAndNamesTheMissingOnes(t *testing.T) {
	setBalancesTimeout(t, time.Minute) // for a busy machine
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
	d.want("key list", exitSuccess, `default +\w+ +no +50\nempty +\w+ +no +unknown\nwarning: the balance is missing for 1 of 2 keys: [^\n]+\n$`)
	proxy.Close()
	d.want("key list", exitSuccess, withoutBalances)
	d.want("key list --api "+proxy.URL, exitSuccess, `no\nwarning: the balances are missing: [^\n]+\n$`)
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

func TestKeyListReportsAMalformedAddress(t *testing.T) {
	const warning = `warning: the balances are missing: invalid API address "ht!tp://x"[^\n]*\n$`
	d := &desk{t: t, env: []string{"LP2P_API=ht!tp://x", "LP2P_DATA_DIR=" + t.TempDir()}}
	d.want("key list --api ht!tp://x", exitSuccess, "there is no key.*"+warning)
	d.want("key new --no-passphrase", exitSuccess, "")
	d.want("key list", exitSuccess, "default.*"+warning)
}

func TestKeyListShowsTheCoinsOfTheNodeKeyOutsideItsJSON(t *testing.T) {
	setBalancesTimeout(t, time.Minute)
	d := newDeskWithOwnKey(t, func(p *chain.Params, _ chain.Address) { p.Consensus = "pow" })
	d.want("key list", exitSuccess, "^there is no key[^\n]*\n$")
	d.mine(3)
	coins := "The node key " + d.node.ID() + " has 150 coins.\n.*lp2pnode send TO AMOUNT --node-key"
	d.want("key list", exitSuccess, "there is no key.*"+coins)
	d.want("key new alice --no-passphrase", exitSuccess, "")
	d.want("key list", exitSuccess, `alice +\w+ +no +0\n\n`+coins)

	_, out, notes := execute(t, d.env, "key", "list", "--json")
	var listed []listedKey
	if err := json.Unmarshal([]byte(out), &listed); err != nil || len(listed) != 1 || !strings.Contains(notes, "150 coins") {
		t.Errorf("want only alice in the list, and a note, got %s%s, %v", out, notes, err)
	}

	d.want("key import own "+filepath.Join(environment(d.env).get("LP2P_DATA_DIR"), "node.key")+" --no-passphrase", exitSuccess, "")
	d.want("key list", exitSuccess, `own +\w+ +no +150\n(warning[^\n]*\n)?$`)
}

func TestKeyListShowsAHundredBalancesFromADistantNode(t *testing.T) {
	d, n := newDistantNode(t, false)
	for i := range 99 {
		addKey(t, environment(d.env).get("LP2P_DATA_DIR"), fmt.Sprint("key", i), keys.Generate())
	}
	usual := apiTransport
	apiTransport = func() http.RoundTripper { return n }
	t.Cleanup(func() { apiTransport = usual })
	synctest.Test(t, func(t *testing.T) {
		_, out, notes := execute(t, d.env, "key", "list", "--json")
		if got := strings.Count(out, `"balance"`); got != 100 {
			t.Errorf("got %d balances, and %s", got, notes)
		}
	})
}
