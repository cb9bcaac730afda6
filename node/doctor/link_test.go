package doctor

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/netif"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

func TestLinkIsLostOnlyIfNoInterfaceHasACarrier(t *testing.T) {
	named := func(name string, flags net.Flags) netif.Interface {
		return netif.Interface{Interface: net.Interface{Name: name, Flags: flags}}
	}
	offline := []netif.Interface{named("lo", net.FlagLoopback|net.FlagRunning), named("docker0", net.FlagUp), named("eth0", net.FlagUp)}
	if got := deadLinks(offline); !slices.Equal(got, []string{"eth0"}) {
		t.Errorf("offline: got %q", got)
	}
	for _, name := range []string{"wlan0", "tap0", "wg0", "docker1"} {
		if got := deadLinks(append(offline, named(name, net.FlagRunning))); got != nil {
			t.Errorf("with %s: got %q", name, got)
		}
		if got := mayLackLink(append(offline, named(name, net.FlagRunning))); got == (name == "wlan0") {
			t.Errorf("with %s: the guess that a link is missing is %v", name, got)
		}
	}
}

func TestOldTipOfAWaitingMinerIsNoSecondProblem(t *testing.T) {
	for status, problems := range map[*client.Status]int{{MiningPaused: "waiting"}: 1, {Mining: true}: 3, {MiningPaused: "waiting", Peers: 1}: 3} {
		c := &checker{status: status, discovery: &client.Discovery{Missing: []client.MissingPeer{{ID: "absent"}}}}
		paused := problem("", "paused").as(condition.MiningPaused)
		got := c.byCause([]Result{problem("", "old").as(condition.NoNewBlocks), paused, problem("", "absent").about("absent")})
		if len(filter(got, Result.isProblem)) != problems || !strings.Contains(fmt.Sprint(got), "paused") {
			t.Errorf("with %d peers and the pause %q: got %+v", status.Peers, status.MiningPaused, got)
		}
	}
}

func TestFifteenAbsentPeersAreOneProblem(t *testing.T) {
	for name, row := range map[string]struct {
		deadLinks []string
		host      string
		want, fix string
		lines     int
	}{
		"they have left":           {nil, "10.0.0.1", "desk-14 and desk-15 are not connected (desk-1: error 1)", "forget PEER", 2},
		"the link is lost":         {[]string{"eth0"}, "10.0.0.1", "no link on eth0, so it cannot reach desk-1, desk-2,", "cable", 1},
		"they ran on this machine": {[]string{"eth0"}, "127.0.0.1", "are not connected", "forget PEER", 2},
	} {
		c := &checker{status: &client.Status{}, discovery: &client.Discovery{}, deadLinks: row.deadLinks}
		results := []Result{{Check: "lan", OK: true}}
		for i := 1; i <= 15; i++ {
			id, addr := fmt.Sprint("id", i), fmt.Sprintf("/ip4/%s/tcp/%d", row.host, i)
			c.peers = append(c.peers, client.Peer{ID: id, Agent: fmt.Sprint("lp2pnode/1 desk-", i)})
			c.discovery.Missing = append(c.discovery.Missing, client.MissingPeer{ID: id, Address: addr, Error: fmt.Sprint(addr, ": error ", i, "; /ip6/::1: more"), Fix: "forget " + id})
			results = append(results, problem("", "absent").about(id))
		}
		got := c.byCause(results)
		if len(got) != row.lines || got[0].OK || !strings.Contains(got[0].Found, row.want) || !strings.Contains(got[0].Fix, row.fix) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestOwnLinkComesBeforeAllOtherCauses(t *testing.T) {
	c := &checker{status: &client.Status{CutOff: "it has no peers"}, discovery: &client.Discovery{
		Missing:    []client.MissingPeer{{ID: "absent"}},
		Interfaces: []client.Interface{{Name: "eth0", Problem: "no carrier"}},
	}}
	if got := c.byCause(c.checkInterfaces(t.Context())); len(got) != 2 || !strings.Contains(got[0].Found, "eth0") {
		t.Errorf("got %+v", got)
	}
}

func TestAbsentPeersCanBeToldApart(t *testing.T) {
	c := &checker{peers: []client.Peer{{ID: "a", Agent: "x desk"}, {ID: "b", Agent: "x desk"}, {ID: "c", Agent: "x door"}}}
	_, names := c.identifyMissing([]client.MissingPeer{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "d", Entry: "/dns4/d/tcp/1/p2p/d"}, {ID: "e", Address: "/ip6/::1"}})
	if got := strings.Join(names, ", "); got != "desk a, desk b, door, /dns4/d/tcp/1, e" {
		t.Error(got)
	}
	if _, names = c.identifyMissing([]client.MissingPeer{{Address: "/ip6/::1"}}); names[0] != "/ip6/::1" {
		t.Errorf("a lone peer without an ID is %q", names[0])
	}
}
