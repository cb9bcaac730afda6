package doctor

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/netif"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// machineWith returns a machine from a list of interfaces such as "eth0:unplugged:192.168.1.0/24 wlan0:off". Each has its
// name, its state and its routes. The longest prefix wins, and the first among equal ones.
func machineWith(t *testing.T, list string) machine {
	t.Helper()
	states := map[string]net.Flags{"up": net.FlagUp | net.FlagRunning, "unplugged": net.FlagUp, "off": 0}
	var m machine
	var prefixes []netip.Prefix
	exits := map[netip.Prefix]netif.Interface{}
	for entry := range strings.FieldsSeq("lo:up:192.168.1.2/32 " + list) {
		fields := strings.Split(entry, ":")
		flags, isKnown := states[fields[1]]
		if !isKnown {
			t.Fatalf("%s has no state", entry)
		}
		if fields[0] == "lo" {
			flags |= net.FlagLoopback
		}
		i := netif.Interface{Name: fields[0], Flags: flags}
		m.interfaces = append(m.interfaces, i)
		for _, text := range fields[2:] {
			if prefix := netip.MustParsePrefix(text); !slices.Contains(prefixes, prefix) {
				prefixes = append(prefixes, prefix)
				exits[prefix] = i
			}
		}
	}
	slices.SortFunc(prefixes, func(a, b netip.Prefix) int { return b.Bits() - a.Bits() })
	m.route = func(ip net.IP) (netif.Interface, bool) {
		for _, prefix := range prefixes {
			if prefix.Contains(netip.MustParseAddr(ip.String())) {
				return exits[prefix], true
			}
		}
		return netif.Interface{}, false
	}
	return m
}

// The interfaces of ordinary machines.
const (
	cable      = " eth0:up:192.168.1.0/24:0.0.0.0/0"
	pulled     = " eth0:unplugged:192.168.1.0/24:0.0.0.0/0"
	flushed    = " eth0:unplugged" // The address has gone with the carrier, as under NetworkManager.
	wifi       = " wlan0:up:192.168.2.0/24:0.0.0.0/0"
	wifiOff    = " wlan0:off"
	containers = " docker0:up:172.17.0.0/16"
	idleDocker = " docker0:unplugged:172.17.0.0/16"
	libvirt    = " virbr0:unplugged:192.168.122.0/24"
	runningVM  = " virbr0:up:192.168.122.0/24"
	vpn        = " tun0:up:10.8.0.0/24"
	fullVPN    = " wg0:up:10.8.0.0/24:0.0.0.0/1:128.0.0.0/1"
	rootless   = " tap0:up:0.0.0.0/0 eth1:off" // The only link of a rootless container, beside an unused interface.
)

// addressOf has the peers of those machines.
var addressOf = map[string]string{
	"classmate": "/ip4/192.168.1.1/tcp/9470",
	"neighbour": "/ip4/192.168.1.3/tcp/9470",
	"tablet":    "/ip4/192.168.2.1/tcp/9470",
	"server":    "/ip4/198.51.100.1/tcp/9470",
	"ipv6":      "/ip6/2001:db8::1/tcp/9470",
	"named":     "/dns4/ledger.example.org/tcp/9470",
	"unknown":   "",
	"office":    "/ip4/10.8.0.1/tcp/9470",
	"container": "/ip4/172.17.0.2/tcp/9470",
	"vm":        "/ip4/192.168.122.2/tcp/9470",
	"loopback":  "/ip4/127.0.0.1/tcp/9000",
	"localhost": "/dns4/localhost/tcp/9000",
	"sibling":   "/ip4/192.168.1.2/tcp/9000", // at this machine's own address
}

func TestLinkIsBlamedByTheRouteToTheMissingPeers(t *testing.T) {
	for _, row := range []struct {
		what, interfaces, missing, connected string
		want                                 string // the interfaces and the peers of the problem with the link, if there is one
	}{
		{"a pulled cable", pulled, "classmate neighbour server", "", "eth0: classmate, neighbour and server"},
		{"a pulled cable and no address", flushed, "classmate server", "", "eth0: classmate and server"},
		{"Wi-Fi is off", wifiOff, "tablet", "", "wlan0: tablet"},
		{"the route tells two dead links apart", pulled + wifiOff, "classmate", "", "eth0: classmate"},
		{"without a route, either may be meant", flushed + wifiOff, "classmate", "", "eth0 and wlan0: classmate"},

		{"running containers", pulled + containers, "classmate", "", "eth0: classmate"},
		{"running containers and no address", flushed + containers, "classmate", "container", "eth0: classmate"},
		{"idle Docker", flushed + idleDocker, "classmate", "", "eth0: classmate"},
		{"idle libvirt", pulled + libvirt, "classmate", "", "eth0: classmate"},
		{"idle libvirt and no address", flushed + libvirt, "classmate", "", "eth0: classmate"},
		{"a running virtual machine", flushed + runningVM, "classmate", "", "eth0: classmate"},
		{"a VPN", pulled + vpn, "classmate", "", "eth0: classmate"},
		{"a VPN and no address", flushed + vpn, "classmate", "", "eth0: classmate"},
		{"a VPN, and Wi-Fi is off", wifiOff + vpn, "tablet", "", "wlan0: tablet"},
		{"a VPN for all traffic", pulled + fullVPN, "classmate", "", "eth0: classmate"},
		{"peers on the LAN and in a VPN", pulled + vpn, "classmate office", "", "eth0: classmate and office"},
		{"the same without an address", flushed + vpn, "classmate office", "", "eth0: classmate and office"},
		{"a VPN that has lost its carrier too", flushed + " tun0:unplugged:10.8.0.0/24", "office", "", "eth0: office"},
		{"peers without an IP address", pulled + containers, "named unknown", "", "eth0: named and unknown"},
		{"a second network that works", pulled + wifi, "classmate tablet ipv6", "", "eth0: classmate"},
		{"a VPN over that network", pulled + wifi + vpn, "classmate office", "", "eth0: classmate"},
		{"a container that has stopped as well", pulled + containers, "classmate container", "", "eth0: classmate"},

		{"the peers have left", cable + wifiOff + libvirt + idleDocker, "classmate server named unknown", "", ""},
		{"Wi-Fi beside an unused socket", wifi + flushed, "classmate tablet server", "", ""},
		{"a network without IPv6", wifi + flushed, "ipv6", "", ""},
		{"a LAN without a router", " eth0:up:192.168.1.0/24" + wifiOff, "server named", "", ""},
		{"a name that may be on the working network", pulled + wifi, "named unknown", "", ""},
		{"a stopped virtual machine", cable + libvirt, "vm", "", ""},
		{"stopped guests of an offline laptop", flushed + libvirt + idleDocker, "vm container", "", ""},
		{"stopped nodes of an offline laptop", pulled, "loopback localhost sibling", "", ""},
		{"a broken VPN", cable + " tun0:unplugged:10.8.0.0/24", "office", "", ""},
		{"only routes into a VPN, which may work", flushed + fullVPN, "office server named", "", ""},
		{"a rootless container", rootless, "server named", "", ""},
		{"a rootless container without IPv6", rootless, "server ipv6", "", ""},
		{"a rootless container with a peer", rootless, "ipv6", "server", ""},
		{"no interface to plug in", containers, "server", "", ""},
	} {
		c := &checker{status: &client.Status{}, discovery: &client.Discovery{}, isLocal: true, machine: machineWith(t, row.interfaces)}
		c.peers = []client.Peer{{State: client.PeerDisconnected, Address: addressOf["office"]}} // It shows no working link.
		var results []Result
		for name := range strings.FieldsSeq(row.missing) {
			c.peers = append(c.peers, client.Peer{ID: name, Agent: "lp2pnode/1 " + name})
			c.discovery.Missing = append(c.discovery.Missing, client.MissingPeer{ID: name, Address: addressOf[name], Fix: "forget"})
			results = append(results, problem("forget", "absent").about(name))
		}
		for name := range strings.FieldsSeq(row.connected) {
			c.peers = append(c.peers, client.Peer{State: client.PeerConnected, Address: addressOf[name]})
		}
		var got, want, others string
		for _, r := range c.byCause(results) {
			if r.Check == "link" {
				got += r.Found
			} else {
				others += r.Found
			}
		}
		links, peers, isBlamed := strings.Cut(row.want, ": ")
		if isBlamed {
			want = fmt.Sprintf("this machine has no link on %s, so it cannot reach %s", links, peers)
		}
		if got != want {
			t.Errorf("%s: want %q, got %q", row.what, want, got)
		}
		for name := range strings.FieldsSeq(row.missing) {
			if strings.Contains(peers, name) == strings.Contains(others, name) {
				t.Errorf("%s: want %s in one problem, got %q and %q", row.what, name, got, others)
			}
		}
	}
}

func TestLinkOfThisMachineIsNotBlamedForANodeElsewhere(t *testing.T) {
	c := &checker{status: &client.Status{CutOff: "it has no peers"}, machine: machineWith(t, pulled)}
	c.discovery = &client.Discovery{Missing: []client.MissingPeer{{ID: "absent", Address: addressOf["classmate"]}}}
	if got := c.byCause(c.checkLinks(t.Context())); len(got) != 1 || got[0].Check != "peers" {
		t.Errorf("got %+v", got)
	}
}

func TestDeadLANIsNotCalledOK(t *testing.T) {
	for interfaces, want := range map[string]string{
		pulled:                      "no link on eth0",
		flushed + containers + vpn:  "no link on eth0",
		flushed + wifiOff + libvirt: "no link on eth0 and wlan0",
		cable + wifiOff:             "use --bootstrap ADDRESS",
		containers:                  "use --bootstrap ADDRESS",
	} {
		got := (&checker{machine: machineWith(t, interfaces)}).describeSilentLAN()
		if !got.OK || got.Note != strings.HasPrefix(want, "no link") || !strings.HasSuffix(got.Found, want) {
			t.Errorf("%s: want %q, got %+v", interfaces, want, got)
		}
	}
}

func TestNodeWithoutMDNSGetsANoteOnLinksThatMayMatter(t *testing.T) {
	for _, row := range []struct {
		what, interfaces, cutOff, missing string
		isJSON                            bool
		want                              string
	}{
		{"cut off beside a link that works", wifi + flushed + libvirt + idleDocker, "it has no peers", "loopback", false, "eth0;"},
		{"cut off with a broken VPN", cable + " tun0:unplugged", "it has no peers", "office", true, "tun0;"},
		{"cut off with all links up", cable, "it has no peers", "server", false, ""},
		{"a missing peer, and only a VPN has a carrier", flushed + vpn, "", "office", false, "eth0;"},
		{"the same for a program", flushed + vpn, "", "office", true, ""},
		{"a missing peer beside a link that works", wifi + flushed, "", "server", false, ""},
		{"a missing peer of this machine", flushed, "", "loopback", false, ""},
	} {
		c := &checker{status: &client.Status{CutOff: row.cutOff}, isLocal: true, machine: machineWith(t, row.interfaces)}
		c.discovery = &client.Discovery{Missing: []client.MissingPeer{{Address: addressOf[row.missing]}}}
		c.cfg.ByCause = !row.isJSON
		got := c.checkLinks(t.Context())
		isNoted := len(got) == 1 && got[0].Note && strings.HasPrefix(got[0].Found, "there is no link on "+row.want)
		if row.want == "" && len(got) > 0 || row.want != "" && !isNoted {
			t.Errorf("%s: want %q, got %+v", row.what, row.want, got)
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
		interfaces string
		host       string
		want, fix  string
		lines      int
	}{
		"they have left":           {cable, "10.0.0.1", "desk-14 and desk-15 are not connected (desk-1: error 1)", "forget PEER", 2},
		"the link is lost":         {pulled, "10.0.0.1", "no link on eth0, so it cannot reach desk-1, desk-2,", "cable", 1},
		"they ran on this machine": {pulled, "127.0.0.1", "are not connected", "forget PEER", 2},
	} {
		c := &checker{status: &client.Status{}, discovery: &client.Discovery{}, isLocal: true, machine: machineWith(t, row.interfaces)}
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
