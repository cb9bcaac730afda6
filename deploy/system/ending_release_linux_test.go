package system_test

import (
	"bytes"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/deploy/internal/releases"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// lastWithoutEnd is the last release that does not know that a ledger can end.
const lastWithoutEnd = "c6288a6"

// TestLedgerEndsWithAValidatorAndClientsOfARelease founds a ledger with a release, and upgrades three of its four nodes.
func TestLedgerEndsWithAValidatorAndClientsOfARelease(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	all := releases.All()
	for _, release := range releases.WithoutTwins(all[slices.Index(all, lastWithSlotsOnly) : slices.Index(all, lastWithoutEnd)+1]) {
		t.Run(release, func(t *testing.T) { endBesideRelease(t, release) })
	}
}

// api returns a client of a loopbackParty's node.
func (p *party) api() *client.Client {
	address := strings.TrimSpace(p.output("echo $LP2P_API"))
	return client.New(address).UseLocalToken(filepath.Join(p.home, ".local/share/lp2pnode"))
}

// awaitStatus returns the first status of a node for which ok is true.
func (p *party) awaitStatus(what string, ok func(*client.Status) bool) (s *client.Status) {
	p.t.Helper()
	api := p.api()
	nodetest.Await(p.t, p.name+": "+what, func() bool {
		var err error
		s, err = api.Status(p.t.Context())
		return err == nil && ok(s)
	})
	return s
}

func (p *party) upgrade() {
	p.t.Helper()
	p.interrupt()
	p.useProgram("")
	p.begin("lp2pnode", false)
	p.awaitStatus("its peers", func(s *client.Status) bool { return s.Peers == 3 })
}

func endBesideRelease(t *testing.T, release string) {
	if release != lastWithoutEnd {
		tier.Need(t, tier.Long)
	}
	old := builtRelease(t, release)
	all := foundWith(t, old, old, old, old)
	north, west, upgraded := all[0], all[3], all[:3]
	if release == lastWithoutEnd {
		west.until("lp2pnode status", `(?m)^rules +2$`)
	}
	for _, p := range upgraded {
		p.upgrade()
	}

	api := north.api().URL()
	oldWriter := func(name string) *party {
		p := newParty(t, name, north.dir, "LP2P_API="+api)
		admitWriter(north, p, api)
		p.useProgram(old)
		return p
	}
	gateway := oldWriter("gateway")
	clerk := oldWriter("clerk")
	follower := oldWriter("follower")
	busy := oldWriter("busy")
	gateway.begin("lp2pnode serve --token-file serve.token --address "+freeHostPort(t), false)
	url := gateway.sees(gatewayOnScreen)
	token := strings.TrimSpace(gateway.output("cat serve.token"))
	post := func(text string) (status int, body []byte) { // It retries as the manual tells clients to.
		nodetest.Await(t, "an answer to "+text, func() bool {
			var err error
			status, body, err = postRecord(t.Context(), http.DefaultClient, url, token, text, text)
			return err == nil && status != http.StatusServiceUnavailable
		})
		return status, body
	}
	if status, body := post("before the end"); status != http.StatusOK {
		t.Fatalf("the gateway answers %d: %s", status, body)
	}
	// One log is quiet during the vote. The other is busy, so its last batch may be accepted and never included.
	program := busy.otherTerminal()
	follower.output("echo first | tee quiet.log > busy.log")
	program.begin("bash -c 'while echo a line; do sleep 0.2; done >> busy.log'", false)
	const followBusy = "lp2pnode record busy.log --lines --follow --receipt busy.jsonl"
	busy.begin(followBusy, false)
	follower.begin("lp2pnode record quiet.log --lines --follow --receipt quiet.jsonl", false)
	follower.until("cat quiet.jsonl", `"transaction"`)
	busy.until("cat busy.jsonl", `"transaction"`)

	north.says("lp2pnode chain end union", 0, "works as before")
	all[1].says("lp2pnode chain end union", 0, "works as before")
	all[2].says("lp2pnode chain end union", 0, endedOnScreen)
	hasEnded := func(s *client.Status) bool { return s.Ended != nil }
	last := *north.awaitStatus("the end", hasEnded).Ended
	west.awaitStatus("the last block", func(s *client.Status) bool { return s.Final.Hash == last.Hash })

	t.Log("the clients get a final refusal, and keep what they had")
	const reason = "ended this ledger"
	clerk.says("lp2pnode record --text late --wait", 1, reason)
	if status, body := post("after the end"); status != http.StatusForbidden || !bytes.Contains(body, []byte(reason)) {
		t.Errorf("want a refusal of the gateway, got %d: %s", status, body)
	}
	if status, body := post("before the end"); status != http.StatusOK {
		t.Errorf("want the earlier receipt, got %d: %s", status, body)
	}
	follower.output("echo second >> quiet.log")
	follower.sees(reason)
	follower.exits(1)
	t.Logf("the busy follower has ended by itself: %t", busy.hasEnded())
	busy.killCommand() // A release waits for ever for a batch that was accepted, so only its upgrade is sure to end.
	busy.useProgram("")
	busy.says(followBusy, 1, "the first lines without a receipt are in busy.log")
	program.killCommand()
	busy.output("lp2pnode receipt trim busy.jsonl --out proved.jsonl --file busy.log --file-out proved.log")
	clerk.says("lp2pnode verify proved.jsonl --file proved.log --from north", 0, "^VALID")

	t.Log("the release goes on alone, and nobody is blamed for that")
	west.output("lp2pnode record --text 'never final'")
	beyond := west.awaitStatus("a block after the last", func(s *client.Status) bool { return s.Height > last.Height })
	for _, p := range upgraded {
		api := p.api()
		nodetest.Await(t, p.name+": the height of west", func() bool {
			peers, err := api.Peers(t.Context())
			return err == nil && slices.ContainsFunc(peers, func(peer client.Peer) bool { return peer.Height >= beyond.Height })
		})
	}
	for _, p := range all {
		p.requireNoBlame()
	}

	west.upgrade()
	for _, p := range all {
		if s := p.awaitStatus("the end", hasEnded); *s.Ended != last || s.Tip != last.Hash {
			t.Errorf("%s has the tip %s, and has ended with %+v instead of %+v", p.name, s.Tip, *s.Ended, last)
		}
		p.requireNoBlame()
	}
}

// requireNoBlame fails if a node has banned or penalized a peer.
func (p *party) requireNoBlame() {
	p.t.Helper()
	p.awaitStatus("its peers", func(s *client.Status) bool { return s.Peers == 3 })
	if bans, err := p.api().Bans(p.t.Context()); err != nil || len(bans) > 0 {
		p.t.Errorf("%s has the bans %+v: %v", p.name, bans, err)
	}
	metrics := p.output(`curl -fsS -H "Authorization: Bearer $(cat ` + defaultData + `/api.token)" http://$LP2P_API/metrics`)
	blame := regexp.MustCompile(`(?m)^lp2pnode_.*="(reject|penalized|offended|banned)".*\} [1-9].*$`)
	if found := blame.FindAllString(metrics, -1); found != nil || !strings.Contains(metrics, "lp2pnode_info") {
		p.t.Errorf("%s blames a peer: %q", p.name, found)
	}
}
