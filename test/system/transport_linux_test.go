package system_test

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// requireTransport waits until two machines are connected, and checks over which transport.
func requireTransport(want string, a, b *machine) {
	a.t.Helper()
	for _, pair := range [][2]*machine{{a, b}, {b, a}} {
		var p client.Peer
		pair[0].await("a connection to "+pair[1].name, func() bool {
			p = connectionTo(pair[0], pair[1])
			return p.ID != ""
		})
		if p.Transport != want {
			a.t.Errorf("%s: want %s to %s, got %s", pair[0].name, want, pair[1].name, p.Address)
		}
	}
}

// drop makes the firewall of a machine silently drop a protocol from the network.
func (n *internet) drop(name, protocol string) {
	n.t.Helper()
	n.run(name, "iptables", "-A", "INPUT", "-i", "eth0", "-p", protocol, "-j", "DROP")
}

// newFirewalledLAN is newLAN for tests that need iptables.
func newFirewalledLAN(t testing.TB) *internet {
	n := newInternet(t)
	n.subnet = "10.77.0"
	return n
}

func TestPeersConnectOverTCPHoweverTheyMeet(t *testing.T) {
	l := newLAN(t)
	first, byMDNS := l.boot("--mine=false"), l.boot("--mine=false")
	showLogs(t, first, byMDNS)
	requireTransport("tcp", first, byMDNS)

	late := l.boot("--mine=false", "--mdns=false", "--bootstrap", l.address(first.name))
	showLogs(t, late)
	requireTransport("tcp", late, first)
	requireTransport("tcp", late, byMDNS) // learned from the first one

	for _, m := range []*machine{late, first, byMDNS} {
		m.stop()
	}
	first.start("--mine=false", "--mdns=false")
	late.start("--mine=false", "--mdns=false")
	requireTransport("tcp", late, first) // from the peer books
}

func TestPeersMeetOverQUICIfTCPIsDropped(t *testing.T) {
	t.Parallel() // it mostly waits
	n := newFirewalledLAN(t)
	var all []*machine
	for range 2 {
		name := n.plug()
		n.drop(name, "tcp")
		all = append(all, n.bootIn(name, t.TempDir(), "--mine=false"))
	}
	showLogs(t, all...)
	t.Logf("they met %v after the start", awaitPeers(1, all...).Round(time.Millisecond))
	requireTransport("quic-v1", all[0], all[1])
}

// The named node is stopped and started without its peer book, so that only the other one dials.
func TestBootstrapAddressThatNamesQUICIsDialledOverQUIC(t *testing.T) {
	t.Parallel() // it mostly waits
	n := newFirewalledLAN(t)
	flags := []string{"--mine=false", "--mdns=false"}
	named := n.boot(flags...)
	entry := append([]string{"--bootstrap", "/ip4/" + n.address(named.name) + "/udp/9470/quic-v1"}, flags...)
	dialer := n.boot(entry...)
	showLogs(t, named, dialer)
	requireTransport("quic-v1", dialer, named)

	restart := func() {
		dialer.stop()
		named.stop()
		n.run(named.name, "rm", "-f", named.dir+"/peers.json")
		named.start(flags...)
		named.await("its API", func() bool { _, ok := ask[client.Status](named, "status"); return ok })
		dialer.start(entry...)
	}
	restart()
	requireTransport("quic-v1", dialer, named) // although the peer book has a TCP address now

	n.drop(named.name, "udp")
	restart()
	requireTransport("tcp", dialer, named)
}

// The routers choose a random port for each TCP connection, so only UDP can be punched through them.
// The homes reach the public node over TCP, which tells them nothing about their UDP ports.
func TestHomesConnectDirectlyIfOnlyUDPCanBePunched(t *testing.T) {
	n := newInternet(t)
	server := n.boot("--mdns=false", "--mine=false")
	showLogs(t, server)
	var homes []*machine
	for range 2 {
		m := n.home(false)
		n.run(strings.TrimPrefix(m.name, "at-"), "iptables", "-t", "nat", "-I", "POSTROUTING", "-o", "eth0", "-p", "tcp", "-j", "MASQUERADE", "--random-fully")
		m.start("--mdns=false", "--mine=false", "--bootstrap", n.address(server.name))
		showLogs(t, m)
		m.awaitRelay()
		homes = append(homes, m)
	}
	t.Logf("the homes left the relay %v after they met", awaitDirect(homes[0], homes[1]))
	if p := connectionTo(homes[0], homes[1]); p.Transport != "quic-v1" {
		t.Errorf("want QUIC between the homes, got %+v", p)
	}
	requireTransport("tcp", homes[0], server)
}

// The firewalls drop the first SYNs, so both nodes are still dialling when TCP begins to pass, as they
// are on a LAN with some latency.
func TestPeersThatDialEachOtherAtOnceConnectOverTCP(t *testing.T) {
	n := newFirewalledLAN(t)
	names := []string{n.plug(), n.plug()}
	var all []*machine
	for _, name := range names {
		n.drop(name, "tcp")
		n.run(name, "iptables", "-A", "INPUT", "-p", "udp", "--dport", "9470", "-j", "DROP")
		all = append(all, n.bootIn(name, t.TempDir(), "--mine=false"))
	}
	showLogs(t, all...)
	for _, m := range all {
		var dials []byte
		m.await("a dial", func() bool {
			dials, _ = exec.Command("ip", "netns", "exec", n.prefix+m.name, "ss", "-Htn", "state", "syn-sent").Output()
			return len(dials) > 0
		})
		if strings.Contains(string(dials), n.address(m.name)+":9470 ") {
			t.Errorf("%s dials from its listening port, so the two dials would form one connection:\n%s", m.name, dials)
		}
	}
	for _, name := range names {
		n.run(name, "iptables", "-D", "INPUT", "1") // the rule for TCP
	}
	requireTransport("tcp", all[0], all[1])
}
