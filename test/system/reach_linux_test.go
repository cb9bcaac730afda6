package system_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// internet is a switch with public addresses. Homes are behind routers that translate
// addresses, and drop what nobody inside has asked for.
type internet struct {
	*lan
	homes int
}

func newInternet(t testing.TB) *internet {
	l := newSwitch(t, "5.5.1")
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip("iptables is not installed")
	}
	return &internet{lan: l}
}

// router adds a router with a new home network behind it. A symmetric one uses another port
// for each destination, so libp2p cannot make direct connections through two of them.
func (n *internet) router(symmetric bool) string {
	n.t.Helper()
	name := n.plug()
	nat := []string{"-t", "nat", "-A", "POSTROUTING", "-o", "eth0", "-j", "MASQUERADE"}
	if symmetric {
		nat = append(nat, "--random-fully")
	}
	established := []string{"-m", "conntrack", "--ctstate", "ESTABLISHED,RELATED", "-j", "ACCEPT"}
	for _, rule := range [][]string{
		nat,
		append([]string{"-A", "INPUT", "-i", "eth0"}, established...),
		{"-A", "INPUT", "-i", "eth0", "-j", "DROP"},
		append([]string{"-A", "FORWARD", "-i", "eth0"}, established...),
		{"-A", "FORWARD", "-i", "eth0", "-j", "DROP"},
	} {
		n.run(name, append([]string{"iptables"}, rule...)...)
	}
	n.run(name, "sysctl", "-qw", "net.ipv4.ip_forward=1")
	return name
}

// run runs a command on a machine.
func (n *internet) run(name string, command ...string) {
	n.t.Helper()
	n.ip(append([]string{"netns", "exec", n.prefix + name}, command...)...)
}

// join connects a machine to the home network of a router. It is the machine's only network.
func (n *internet) join(name, router string) {
	n.t.Helper()
	n.homes++
	subnet := fmt.Sprintf("192.168.%d", n.homes)
	n.ip("-n", n.prefix+router, "link", "add", "lan", "type", "veth", "peer", "name", "eth0", "netns", n.prefix+name)
	n.ip("-n", n.prefix+router, "addr", "add", subnet+".1/24", "dev", "lan")
	n.ip("-n", n.prefix+router, "link", "set", "lan", "up")
	n.ip("-n", n.prefix+name, "addr", "add", subnet+".2/24", "dev", "eth0")
	n.ip("-n", n.prefix+name, "link", "set", "eth0", "up")
	n.ip("-n", n.prefix+name, "route", "add", "default", "via", subnet+".1")
}

// home adds a machine behind a router of its own.
func (n *internet) home(symmetric bool) *machine {
	n.t.Helper()
	router := n.router(symmetric)
	name := "at-" + router
	n.ip("netns", "add", n.prefix+name)
	n.t.Cleanup(func() { n.remove(name) })
	n.ip("-n", n.prefix+name, "link", "set", "lo", "up")
	n.join(name, router)
	return n.machine(name, n.t.TempDir())
}

// awaitRelay waits until other networks reach the machine over a relay, and returns its address there.
func (m *machine) awaitRelay() string {
	m.t.Helper()
	var relayed []string
	m.await("a relay", func() bool {
		s, ok := ask[client.Status](m, "status")
		relayed = slices.DeleteFunc(s.Addresses, func(a string) bool { return !strings.Contains(a, "p2p-circuit") })
		return ok && s.Reachability == "relayed" && len(relayed) > 0
	})
	return relayed[0]
}

// connectionTo returns how a machine is connected to a peer.
func connectionTo(m, to *machine) (p client.Peer) {
	there, ok := ask[client.Status](to, "status")
	peers, _ := ask[[]client.Peer](m, "peers")
	i := slices.IndexFunc(peers, func(p client.Peer) bool { return p.State == client.PeerConnected && p.ID == there.PeerID })
	if !ok || i < 0 {
		return p
	}
	return peers[i]
}

// showLogs prints the ends of all logs if the test fails.
func showLogs(t testing.TB, machines ...*machine) {
	t.Cleanup(func() {
		for _, m := range machines {
			if t.Failed() {
				t.Logf("%s\n%s", m.name, tail(m.log.String(), 40))
			}
		}
	})
}

// TestHomesConnectThroughRouters starts a public node and four at home that know only this one.
// They meet over it. Two connect directly and do not need it any more. The routers of the other
// two do not allow that, so the public node relays their blocks.
func TestHomesConnectThroughRouters(t *testing.T) {
	n := newInternet(t)
	genesis := fastGenesis(t, nil)
	server := n.boot("--mdns=false", "--mine=false", "--genesis", genesis)
	showLogs(t, server)
	var homes []*machine
	for i := range 4 {
		m, mine, known := n.home(i >= 2), "--mine=false", n.address(server.name)
		if i%2 == 1 {
			mine = slow
		}
		if i == 3 { // the public node names only two peers of a subnet at a time
			known += "," + homes[2].awaitRelay()
		}
		m.start("--mdns=false", mine, "--genesis", genesis, "--bootstrap", known)
		showLogs(t, m)
		m.awaitRelay() // so that the next one learns of it at once
		homes = append(homes, m)
		if i == 1 {
			t.Logf("the homes left the relay %v after they met", awaitDirect(homes[0], m))
			requireIdleRelay(t, server, homes[0], m)
		}
	}
	direct, relayed := homes[:2], homes[2:]

	relayed[0].await("blocks over a relayed connection", func() bool {
		p := connectionTo(relayed[0], relayed[1])
		return p.Transport == "relay" && strings.Contains(relayed[0].log.String(), "origin=gossip peer="+p.ID)
	})

	server.stop()
	before, _ := ask[client.Status](direct[0], "status")
	direct[0].await("blocks without the public node", func() bool {
		s, ok := ask[client.Status](direct[0], "status")
		return ok && s.Height > before.Height+1 && connectionTo(direct[0], direct[1]).Height > before.Height+1
	})
}

// TestManyHomesShareOneRelay starts homes whose routers allow no direct connections. They know only
// the public node, which relays for all. Each finds others.
func TestManyHomesShareOneRelay(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel() // it mostly waits
	shareOneRelay(t)
}

// shareOneRelay starts ten homes, and returns the longest time until one had found another.
func shareOneRelay(t testing.TB) (longest time.Duration) {
	n := newInternet(t)
	server := n.boot("--mdns=false", "--mine=false")
	for range 10 {
		m := n.home(true)
		showLogs(t, m)
		m.start("--mdns=false", "--mine=false", "--bootstrap", n.address(server.name))
		m.awaitRelay()
		m.await("another home", func() bool {
			s, ok := ask[client.Status](m, "status")
			return ok && (s.Peers > 1 || n.homes == 1)
		})
		took := time.Since(m.begun).Round(time.Millisecond)
		t.Logf("home %d has peers after %v", n.homes, took)
		longest = max(longest, took)
	}
	return longest
}

// awaitDirect waits until two homes have replaced their relayed connection by a direct one. It
// returns how long after they met that was.
func awaitDirect(a, b *machine) (took time.Duration) {
	a.t.Helper()
	a.await("a direct connection to the other home", func() bool {
		_, line, _ := strings.Cut(a.log.String()+b.log.String(), "peer connected directly") // the first one to close the relayed connection logs it
		_, after, _ := strings.Cut(line, " after=")
		after, _, whole := strings.Cut(after, "\n")
		var err error
		took, err = time.ParseDuration(after)
		return whole && err == nil
	})
	return took
}

// requireIdleRelay measures what the relay still carries for two homes with a direct connection.
func requireIdleRelay(t testing.TB, relay, a, b *machine) {
	t.Helper()
	before, begun := relay.relayedBytes(), time.Now()
	height := connectionTo(a, b).Height
	a.await("more blocks of the other home", func() bool {
		return time.Since(begun) > 10*time.Second && connectionTo(a, b).Height > height
	})
	rate := (relay.relayedBytes() - before) / time.Since(begun).Seconds()
	t.Logf("the relay carries %.0f B/s for them", rate)
	if before == 0 || rate >= 100 {
		t.Errorf("want less than 100 B/s over the relay and some at first, got %.0f after %.0f B", rate, before)
	}
}

// relayedBytes returns how much a node has relayed for others.
func (m *machine) relayedBytes() (sum float64) {
	m.t.Helper()
	line := slices.Concat(m.wrap, []string{"curl", "-sf", "http://127.0.0.1:9471/metrics"})
	out, err := exec.Command(line[0], line[1:]...).Output()
	if err != nil {
		m.t.Fatalf("%s: read the metrics: %v", m.name, err)
	}
	_, value, _ := strings.Cut(string(out), "\nlibp2p_relaysvc_data_transferred_bytes_total ")
	value, _, _ = strings.Cut(value, "\n")
	if sum, err = strconv.ParseFloat(value, 64); err != nil {
		m.t.Fatalf("%s: relayed bytes: %v", m.name, err)
	}
	return sum
}

// TestRouterForwardsPort starts a node at home behind a router with UPnP. Another node connects to
// it from outside.
func TestRouterForwardsPort(t *testing.T) {
	t.Parallel() // it mostly waits
	n := newInternet(t)
	var known []string
	for range 3 { // libp2p believes no single node that the port is open
		server := n.boot("--mdns=false", "--mine=false")
		showLogs(t, server)
		known = append(known, n.address(server.name))
	}
	home := n.home(false)
	name := strings.TrimPrefix(home.name, "at-")
	router := n.machine(name, "")
	router.binary = "upnprouter"
	router.cmd = router.command(n.address(name), fmt.Sprintf("192.168.%d.1", n.homes))
	router.cmd.Stdout, router.cmd.Stderr = router.log, router.log
	showLogs(t, home, router)
	if err := router.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(router.kill)
	router.await("its start", func() bool { return strings.Contains(router.log.String(), "listening") })

	home.start("--mdns=false", "--mine=false", "--bootstrap", strings.Join(known, ","))
	var s client.Status
	var i int
	took := home.await("a forwarded TCP port", func() (ok bool) {
		s, ok = ask[client.Status](home, "status")
		i = slices.IndexFunc(s.Addresses, func(a string) bool { return strings.HasPrefix(a, "/ip4/"+n.address(name)+"/tcp/") })
		return ok && s.Reachability == "mapped" && i >= 0
	})
	t.Logf("the port is forwarded after %v: %s", took.Round(time.Millisecond), strings.Join(s.Addresses, " "))
	other := n.boot("--mdns=false", "--mine=false", "--bootstrap", s.Addresses[i])
	showLogs(t, other)
	other.await("the node at home", func() bool { return connectionTo(other, home).Transport == "tcp" })
}

// laptop starts a public node and one at home, which knows it.
func (n *internet) laptop() (laptop, server *machine) {
	n.t.Helper()
	server, laptop = n.boot("--mdns=false", "--mine=false"), n.home(false)
	showLogs(n.t, server, laptop)
	laptop.start("--mdns=false", "--mine=false", "--bootstrap", n.address(server.name))
	awaitPeers(1, laptop, server)
	return laptop, server
}

func TestLaptopFindsItsPeerAfterAMove(t *testing.T) {
	t.Parallel() // it mostly waits
	t.Logf("connected %v after the move", moveLaptop(t))
}

// moveLaptop takes a laptop from one home to another, and returns when it had its peer again.
func moveLaptop(t testing.TB) time.Duration {
	n := newInternet(t)
	laptop, server := n.laptop()
	other := n.router(false)
	n.ip("-n", n.prefix+laptop.name, "link", "del", "eth0")
	moved := time.Now()
	n.join(laptop.name, other)
	return laptop.awaitNewConnection(server, moved)
}

func TestLaptopFindsItsPeerAfterSleep(t *testing.T) {
	tier.Need(t, tier.Release)
	t.Parallel() // it mostly waits
	t.Logf("connected %v after the sleep", suspendLaptop(t))
}

// suspendLaptop stops a laptop for ten minutes, and returns when it had its peer again.
func suspendLaptop(t testing.TB) time.Duration {
	laptop, server := newInternet(t).laptop()
	if err := laptop.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	asleep := time.NewTimer(10 * time.Minute)
	<-asleep.C
	woke := time.Now()
	if err := laptop.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	return laptop.awaitNewConnection(server, woke)
}

// awaitNewConnection waits for a connection that began after a time, and returns how long after.
func (m *machine) awaitNewConnection(to *machine, since time.Time) (took time.Duration) {
	m.t.Helper()
	m.await("a new connection to its peer", func() bool {
		took = connectionTo(m, to).Since.Sub(since)
		return took > 0
	})
	return took
}

// TestInvitationWorksThroughRouters lets a node at home invite another home with one line. Nobody
// else can use this line, and everybody learns why in one line.
func TestInvitationWorksThroughRouters(t *testing.T) {
	t.Parallel() // it mostly waits
	n := newInternet(t)
	genesis := fastGenesis(t, nil)
	server := n.boot("--mdns=false", "--mine=false", "--genesis", genesis)
	a, b, stranger := n.home(false), n.home(false), n.home(false)
	showLogs(t, server, a, b)
	a.start("--mdns=false", slow, "--genesis", genesis, "--bootstrap", n.address(server.name))
	a.awaitRelay()
	invite := func(args ...string) (i client.Invitation) {
		t.Helper()
		out, err := a.command(append([]string{"invite", "--json"}, args...)...).Output()
		if err != nil || json.Unmarshal(out, &i) != nil || i.Local {
			t.Fatalf("want an invitation for nodes in other networks, got %v, %s", err, out)
		}
		return i
	}
	used, expired, revoked := invite(), invite("--for", "1s"), invite()
	if out, err := a.command("invite", "revoke", revoked.ID).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	b.cmd = b.command("join", used.Token, "--data-dir", b.dir, "--mdns=false", "--mine=false")
	b.cmd.Stdout, b.cmd.Stderr = b.log, b.log
	begun := time.Now()
	if err := b.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.kill)
	b.await("blocks of the inviter", func() bool {
		s, ok := ask[client.Status](b, "status")
		return ok && s.Height > 0 && connectionTo(b, a).ID != ""
	})
	t.Logf("joined with %d characters within %v", len(used.Token), time.Since(begun).Round(time.Millisecond))
	if list, ok := ask[[]client.Invitation](a, "invite list"); !ok || len(list) != 2 || len(list[0].Joined) != 1 {
		t.Errorf("want the node that joined in the list, got %+v", list)
	}

	a.await("the end of an invitation", func() bool { return time.Now().After(expired.Until) })
	altered := used.Token[:100] + "x" + used.Token[101:]
	if altered == used.Token {
		altered = used.Token[:100] + "y" + used.Token[101:]
	}
	for _, row := range []struct{ name, token, dir, want string }{
		{"used up", used.Token, stranger.dir, "used up: it was for 1; ask for a new one"},
		{"expired", expired.Token, stranger.dir, "expired on"},
		{"revoked", revoked.Token, stranger.dir, "revoked"},
		{"altered", altered, stranger.dir, "copy the whole text again"},
		{"not ours", "12D3KooW", stranger.dir, "not an invitation"},
		{"of another chain", used.Token, otherChain(t), "has chain other, and the invitation is to another one"},
	} {
		out, err := stranger.command("join", row.token, "--data-dir", row.dir).CombinedOutput()
		t.Logf("%s: %s", row.name, out)
		if err == nil || strings.Count(string(out), "\n") != 1 || !strings.Contains(string(out), row.want) {
			t.Errorf("%s: want one line with %q, got %v", row.name, row.want, err)
		}
	}
}

// otherChain returns a data directory that belongs to another chain.
func otherChain(t testing.TB) string {
	t.Helper()
	raw, err := os.ReadFile(fastGenesis(t, map[string]any{"chain_id": "other"}))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "genesis.json"), raw, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestGroupAdmitsOnlyMembers lets two homes join a group by invitations. They connect to each
// other. Then the owner of the group removes one of them, and the other one disconnects it.
func TestGroupAdmitsOnlyMembers(t *testing.T) {
	t.Parallel() // it mostly waits
	n := newInternet(t)
	genesis := fastGenesis(t, nil)
	owner := n.boot(slow, "--genesis", genesis, "--members-only")
	a, b, stranger := n.home(false), n.home(false), n.home(false)
	showLogs(t, owner, a, b, stranger)
	owner.await("its API", func() bool { _, ok := ask[client.Status](owner, "status"); return ok })
	invited, ok := ask[client.Invitation](owner, "invite --uses 3")
	if !ok || invited.Local {
		t.Fatalf("want an invitation for nodes in other networks, got %+v", invited)
	}
	for _, m := range []*machine{a, b} {
		m.cmd = m.command("join", invited.Token, "--data-dir", m.dir, "--mdns=false", "--mine=false")
		m.cmd.Stdout, m.cmd.Stderr = m.log, m.log
		if err := m.cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(m.kill)
	}
	stranger.start("--mdns=false", "--members-only", "--mine=false", "--genesis", genesis, "--bootstrap", n.address(owner.name))
	awaitPeers(2, owner, a, b)
	if out, err := exec.Command("ip", "netns", "exec", n.prefix+owner.name, "ss", "-uan").Output(); err != nil || strings.Contains(string(out), ":5353 ") {
		t.Errorf("want no mDNS in a group, got %v\n%s", err, out)
	}
	stranger.await("its API", func() bool { _, ok := ask[client.Status](stranger, "status"); return ok })
	if s, ok := ask[client.Status](stranger, "status"); !ok || s.Height > 0 || s.Peers > 0 {
		t.Errorf("a stranger has %d peers and %d blocks", s.Peers, s.Height)
	}
	if out, err := a.command("invite").CombinedOutput(); err == nil || !strings.Contains(string(out), "only the owner of the network can") {
		t.Errorf("a member that does not own the group invites: %v, %s", err, out)
	}

	ended, ok := ask[client.Invitation](owner, "invite")
	if out, err := owner.command("invite", "revoke", ended.ID).CombinedOutput(); err != nil || !ok {
		t.Fatalf("%v: %s", err, out)
	}
	out, err := stranger.command("join", ended.Token, "--data-dir", t.TempDir()).CombinedOutput()
	if err == nil || strings.Count(string(out), "\n") != 1 || !strings.Contains(string(out), "ask for a new one") {
		t.Errorf("want one line about the invitation, got %v\n%s", err, out)
	}

	there, _ := ask[client.Status](b, "status")
	removed := time.Now()
	if out, err := owner.command("member", "remove", there.PeerID).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	a.await("the end of the connection to the removed member", func() bool { return connectionTo(a, b).ID == "" })
	awaitPeers(0, b)
	t.Logf("the removed member has no peers after %v", time.Since(removed).Round(time.Millisecond))

	if list, ok := ask[[]client.Invitation](owner, "invite list"); !ok || len(list) > 0 {
		t.Fatalf("want the invitation of the removed member revoked, got %+v", list)
	}
	if out, err := b.command("join", invited.Token, "--data-dir", t.TempDir()).CombinedOutput(); err == nil || !strings.Contains(string(out), "revoked") {
		t.Errorf("the removed member joins with a new key: %v, %s", err, out)
	}

	newcomer, _ := ask[client.Status](stranger, "status")
	if out, err := owner.command("member", "add", newcomer.PeerID).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	took := stranger.await("the list of the members", func() bool {
		group, ok := ask[client.Members](stranger, "member list")
		return ok && !group.Open && len(group.Members) == 3
	})
	t.Logf("the added member has the list after %v", took.Round(time.Millisecond))
}
