package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestValidatorBehindOnePeerGetsANote(t *testing.T) {
	rules, err := chain.NewRules(nodetest.Config().Params)
	if err != nil {
		t.Fatal(err)
	}
	own := client.Validator{Address: east, Own: true}
	hub := client.Validator{Address: south, Name: "south"}
	far := client.Validator{Address: west}
	for name, row := range map[string]struct {
		validators []client.Validator
		second     client.Peer // beside the hub
		want       bool
	}{
		"one peer":                 {[]client.Validator{own, hub, far}, client.Peer{State: client.PeerDisconnected}, true},
		"another through a relay":  {[]client.Validator{own, hub, far}, client.Peer{State: client.PeerConnected, Transport: "relay"}, true},
		"a reader":                 {[]client.Validator{own, hub, far}, client.Peer{State: client.PeerConnected, Reader: true}, true},
		"two peers":                {[]client.Validator{own, hub, far}, client.Peer{State: client.PeerConnected}, false},
		"a follower":               {[]client.Validator{hub, far}, client.Peer{}, false},
		"only two validators":      {[]client.Validator{own, hub}, client.Peer{}, false},
		"the third one has left":   {[]client.Validator{own, hub, {Address: west, Disconnected: time.Now()}}, client.Peer{}, false},
		"the third one is missing": {[]client.Validator{own, hub, {Address: west, Missing: "no votes"}}, client.Peer{}, false},
	} {
		found := findingsFor(t, rules, map[string]any{
			"/v1/status":     map[string]any{"genesis": rules.Genesis().Hash, "peers": 1, "final": struct{}{}},
			"/v1/validators": client.Validators{Validators: row.validators},
			"/v1/peers":      []client.Peer{{ID: string(south), State: client.PeerConnected}, row.second},
		}, true)
		isRisk := func(r Result) bool { return r.OK && strings.Contains(r.Found, "only through south") }
		if slices.ContainsFunc(found, isRisk) != row.want {
			t.Errorf("%s: want the note: %t, got %+v", name, row.want, found)
		}
	}
}
