package system_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// forwardedServer starts a node behind a router that forwards its TCP port. It returns the node and
// the address that it announces.
func (n *internet) forwardedServer(flags ...string) (*machine, string) {
	server := n.home(false)
	router, inside := strings.TrimPrefix(server.name, "at-"), fmt.Sprintf("192.168.%d.2", n.homes)
	n.run(router, "iptables", "-t", "nat", "-A", "PREROUTING", "-i", "eth0", "-p", "tcp", "--dport", "9470", "-j", "DNAT", "--to", inside)
	n.run(router, "iptables", "-I", "FORWARD", "-p", "tcp", "-d", inside, "--dport", "9470", "-j", "ACCEPT")
	public := "/ip4/" + n.address(router) + "/tcp/9470"
	server.start(append(flags, "--mdns=false", "--mine=false", "--announce", public)...)
	return server, public
}

func TestServerBehindForwardedPortRelaysForOneHome(t *testing.T) {
	t.Parallel() // it mostly waits
	n := newInternet(t)
	server, public := n.forwardedServer()
	home := n.home(false)
	showLogs(t, server, home)
	home.start("--mdns=false", "--mine=false", "--bootstrap", public)
	home.awaitRelay()
	if s, _ := ask[client.Status](server, "status"); s.Reachability != "mapped" {
		t.Errorf("want a server that is mapped, got %q", s.Reachability)
	}
}

func TestThirtyInvitedNodesBehindOneRouterJoin(t *testing.T) {
	tier.Need(t, tier.Long)
	n := newInternet(t)
	server, _ := n.forwardedServer("--members-only")
	showLogs(t, server)
	var invitation client.Invitation
	server.await("an invitation", func() (ok bool) {
		invitation, ok = ask[client.Invitation](server, "invite --uses 30")
		return ok
	})
	class := n.home(false)
	for range 30 {
		m := n.machine(class.name, t.TempDir())
		showLogs(t, m)
		m.start("join", invitation.Token, "--mine=false", "--listen", "/ip4/0.0.0.0/tcp/0", "--api", "127.0.0.1:0")
	}
	server.await("thirty connected members", func() bool {
		group, _ := ask[client.Members](server, "member list")
		peers, _ := ask[[]client.Peer](server, "peers")
		connected := 0
		for _, p := range peers {
			if p.State == client.PeerConnected && p.ID != invitation.ID {
				connected++
			}
		}
		return len(group.Members) == 31 && connected == 30
	})
}
