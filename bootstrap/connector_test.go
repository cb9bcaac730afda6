package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestTwoConnectorsConnect(t *testing.T) {
	t.Parallel()
	a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	fa := start(t, a, Config{Entries: entries(t, entryWithID(t, b))})
	fb := start(t, b, Config{Entries: entries(t, entryWithoutID(t, a))})
	testenv.Await(t, "a connection", connected(a, b))
	testenv.Await(t, "both nodes to remember a peer", func() bool { return fa.HasPeers() && fb.HasPeers() })
	if !a.ConnManager().IsProtected(b.ID(), "") {
		t.Error("want a configured peer protected from pruning")
	}
}

func TestLostPeerIsDialledAgain(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	for _, row := range []struct {
		name string
		// config returns a configuration through which a learns b's address.
		config func(t *testing.T, a, b host.Host) Config
	}{
		{"an entry with a peer id", func(t *testing.T, _, b host.Host) Config { return Config{Entries: entries(t, entryWithID(t, b))} }},
		{"an entry without a peer id", func(t *testing.T, _, b host.Host) Config { return Config{Entries: entries(t, entryWithoutID(t, b))} }},
		{"an inbound peer", func(t *testing.T, a, b host.Host) Config {
			if err := b.Connect(t.Context(), *host.InfoFromHost(a)); err != nil {
				t.Fatal(err)
			}
			return Config{}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			key := newKey(t)
			port := testenv.FreePort()
			a, b := newHost(t, newKey(t), "0"), newHost(t, key, port)
			f := start(t, a, row.config(t, a, b))
			testenv.Await(t, "the first connection", func() bool { return connected(a, b)() && f.HasPeers() })
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			testenv.Await(t, "the disconnection", func() bool { return !connected(a, b)() })
			again := newHost(t, key, port)
			testenv.Await(t, "the second connection", connected(a, again))
		})
	}
}

// TestEntryWithoutIDFindsPeerOnEveryTransport is needed because each transport reports the
// peer id that answers in an error of its own.
func TestEntryWithoutIDFindsPeerOnEveryTransport(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		listen   string
		security libp2p.Option
	}{
		{"/ip4/127.0.0.1/tcp/0", libp2p.Security(noise.ID, noise.New)},
		{"/ip4/127.0.0.1/tcp/0", libp2p.Security(libp2ptls.ID, libp2ptls.New)},
		{"/ip4/127.0.0.1/tcp/0/ws", libp2p.DefaultSecurity},
		{"/ip4/127.0.0.1/udp/0/quic-v1", libp2p.DefaultSecurity},
	} {
		b, err := libp2p.New(row.security, libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.ListenAddrStrings(row.listen))
		if err != nil {
			t.Fatal(err)
		}
		a := newHost(t, newKey(t), "0")
		f := start(t, a, Config{Entries: entries(t, b.Network().ListenAddresses()[0].String())})
		testenv.Await(t, row.listen, connected(a, b))
		f.stop()
		if left := a.Peerstore().PeersWithAddrs(); len(left) > 2 {
			t.Errorf("want no random peer ids in the peerstore, got %v", left)
		}
		_ = b.Close()
	}
}

func TestEntryWithoutIDFollowsNodeThatAnswers(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort()
	a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), port)
	f := start(t, a, Config{Entries: entries(t, entryWithoutID(t, b))})
	testenv.Await(t, "a connection", func() bool { return connected(a, b)() && f.Configured(b.ID()) })
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	other := newHost(t, newKey(t), port)
	testenv.Await(t, "a connection to the other peer", connected(a, other))
	testenv.Await(t, "only the other peer to be configured", func() bool { return f.Configured(other.ID()) && !f.Configured(b.ID()) })
}

func TestNamedPeerIsNotReplacedByAnother(t *testing.T) {
	t.Parallel()
	a, b, other := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	f := start(t, a, Config{Entries: entries(t, entryWithoutID(t, other)+"/p2p/"+b.ID().String())})
	testenv.Await(t, "a warning with the right entry", func() bool {
		return f.log.has("WARN", "another peer answers", b.ID().String(), entryWithID(t, other))
	})
	if connected(a, other)() {
		t.Fatal("want no connection to a peer with another id, got one")
	}
}

func TestRememberedPeerIsFoundWithNewIdentity(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	port := testenv.FreePort()
	a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), port)
	f := start(t, a, Config{Entries: entries(t, entryWithID(t, b)), FS: disk, Path: "peers.json"})
	testenv.Await(t, "a connection", func() bool { return connected(a, b)() })
	f.stop()
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	testenv.Await(t, "the disconnection", func() bool { return !connected(a, b)() })
	other := newHost(t, newKey(t), port)
	start(t, a, Config{FS: disk, Path: "peers.json"})
	testenv.Await(t, "a connection", connected(a, other))
}

func TestPeerBookSurvivesRestart(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	f := start(t, a, Config{Entries: entries(t, entryWithID(t, b)), FS: disk, Path: "peers.json"})
	testenv.Await(t, "a connection", connected(a, b))
	f.stop()

	c := newHost(t, newKey(t), "0")
	g := start(t, c, Config{FS: disk, Path: "peers.json"})
	if !g.HasPeers() {
		t.Fatal("want a remembered peer, got none")
	}
	testenv.Await(t, "a connection to the remembered peer", connected(c, b))
}

func TestBannedPeersAreNotDialled(t *testing.T) {
	t.Parallel()
	a, b, c := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	dialled := make(chan struct{}, 16)
	b.Network().Notify(&network.NotifyBundle{ConnectedF: func(network.Network, network.Conn) { dialled <- struct{}{} }})
	cfg := Config{Entries: entries(t, entryWithID(t, b), entryWithoutID(t, b), entryWithoutID(t, c)), Network: testNetwork{host: a, banned: b.ID()}}
	f := start(t, a, cfg)
	testenv.Await(t, "a connection to the other peer", connected(a, c))
	testenv.Await(t, "the banned peer to be identified", func() bool { return f.Configured(b.ID()) })
	f.stop()
	if len(dialled) > 0 {
		t.Fatal("want no dial to a banned peer, got one")
	}
}

func TestUnreachableEntryIsReportedOnceWithCauseAndFix(t *testing.T) {
	t.Parallel()
	a := newHost(t, newKey(t), "0")
	port := testenv.FreePort()
	entry := "/ip4/127.0.0.1/tcp/" + port
	f := start(t, a, Config{Entries: entries(t, entry)})
	testenv.Await(t, "a warning", func() bool { return f.log.has("WARN", "not reached", entry, "refused", "fix=") })
	b := newHost(t, newKey(t), port)
	testenv.Await(t, "a connection", connected(a, b))
	testenv.Await(t, "a message that the entry was reached", func() bool { return f.log.has("INFO", "bootstrap entry reached", entry) })
	f.stop()
	if n := strings.Count(f.log.String(), "bootstrap entry not reached"); n != 1 {
		t.Fatalf("got %d reports, want 1", n)
	}
}

// TestProblemsWithTheSameFixAreReportedOnceAnHour uses different error texts for one problem.
func TestProblemsWithTheSameFixAreReportedOnceAnHour(t *testing.T) {
	h, log, now := newHost(t, newKey(t), "0"), &logBuffer{}, time.Unix(1_793_491_200, 0)
	c, err := New(h, Config{Network: testNetwork{host: h}, Logger: log.logger(), Entries: entries(t, "192.0.2.1")})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 59 {
		c.report(c.entries[0], failure{unreached, fmt.Sprint("problem ", i), "open the port"}, now.Add(time.Duration(i)*time.Minute))
	}
	c.report(c.entries[0], failure{unreached, "another peer answers", "check who runs it"}, now.Add(time.Hour))
	if n := strings.Count(log.String(), "not reached"); n != 2 || !log.has("problem 0") || !log.has("another peer answers") {
		t.Errorf("want the first problem and the one with another fix, got %s", log)
	}
}

func TestEntryOfThisNodeCausesNoWarning(t *testing.T) {
	t.Parallel()
	a := newHost(t, newKey(t), "0")
	for _, entry := range []string{entryWithoutID(t, a), entryWithID(t, a), "/dns4/localhost/tcp/" + portOf(t, a)} {
		f := start(t, a, Config{Entries: entries(t, entry)})
		testenv.Await(t, "a debug message", func() bool { return f.log.has("DEBUG", "leads to this node") })
		testenv.Await(t, "an empty peer book", func() bool { return !f.HasPeers() })
		f.stop()
		if f.log.has("WARN") || f.log.has("ERROR") {
			t.Errorf("%s: want no warning, got %s", entry, f.log)
		}
	}
}

// testDNS is a DNS resolver whose records a test can change.
type testDNS struct {
	mu  sync.Mutex
	txt map[string][]string // guarded by mu
	ips map[string][]string // guarded by mu
}

func (z *testDNS) LookupIPAddr(_ context.Context, name string) ([]net.IPAddr, error) {
	z.mu.Lock()
	defer z.mu.Unlock()
	var found []net.IPAddr
	for _, ip := range z.ips[name] {
		found = append(found, net.IPAddr{IP: net.ParseIP(ip)})
	}
	if len(found) == 0 {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return found, nil
}

func (z *testDNS) LookupTXT(_ context.Context, name string) ([]string, error) {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.txt[name], nil
}

func (z *testDNS) set(change func()) {
	z.mu.Lock()
	defer z.mu.Unlock()
	change()
}

func (z *testDNS) resolver(t *testing.T) *madns.Resolver {
	t.Helper()
	r, err := madns.NewResolver(madns.WithDefaultResolver(z))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestNamesAreResolvedAtEachAttempt(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	z := &testDNS{ips: map[string][]string{}}
	for _, entry := range []string{"/dns4/boot.test/tcp/" + portOf(t, b), "/dns4/boot.test/tcp/" + portOf(t, b) + "/p2p/" + b.ID().String()} {
		z.set(func() { z.ips["boot.test"] = nil })
		f := start(t, a, Config{Entries: entries(t, entry), Resolver: z.resolver(t)})
		testenv.Await(t, "a warning", func() bool { return f.log.has("WARN", "not reached", "no such host") })
		z.set(func() { z.ips["boot.test"] = []string{"127.0.0.1"} })
		testenv.Await(t, "a connection", connected(a, b))
		f.stop()
		_ = a.Network().ClosePeer(b.ID())
		testenv.Await(t, "the disconnection", func() bool { return !connected(a, b)() })
	}
}

func TestDNSAddrResolvesRecursively(t *testing.T) {
	t.Parallel()
	a, b, c := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	z := &testDNS{txt: map[string][]string{
		"_dnsaddr.lab.test":  {"dnsaddr=" + entryWithID(t, b), "dnsaddr=/dnsaddr/more.test", "dnsaddr=/dnsaddr/lab.test", "nonsense"},
		"_dnsaddr.more.test": {"dnsaddr=" + entryWithoutID(t, c)},
	}}
	start(t, a, Config{Entries: entries(t, "/dnsaddr/lab.test"), Resolver: z.resolver(t)})
	testenv.Await(t, "a connection to the peer with an id", connected(a, b))
	testenv.Await(t, "a connection to the peer without an id", connected(a, c))
}

func TestIncompleteConfigIsRejected(t *testing.T) {
	h := newHost(t, newKey(t), "0")
	n := testNetwork{host: h}
	for name, cfg := range map[string]Config{
		"no network":      {},
		"no service name": {Network: n, MDNS: true},
		"no file system":  {Network: n, Path: "peers.json"},
	} {
		if _, err := New(h, cfg); err == nil {
			t.Errorf("%s: want an error, got none", name)
		}
	}
	if _, err := New(nil, Config{Network: n}); err == nil {
		t.Error("no host: want an error, got none")
	}
	f, err := New(h, Config{Network: n})
	if err != nil || f.HasPeers() {
		t.Errorf("want a Connector without peers, got %v", err)
	}
}

// TestEntriesAreReplacedWhileRunning checks that peers of removed entries stay connected, but
// no longer count as configured.
func TestEntriesAreReplacedWhileRunning(t *testing.T) {
	t.Parallel()
	for name, entry := range map[string]func(*testing.T, host.Host) string{"open": entryWithoutID, "full": entryWithID} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, c := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
			f := start(t, a, Config{Entries: entries(t, entry(t, b))})
			configured := func(h host.Host) bool { return f.Configured(h.ID()) }
			testenv.Await(t, "a connection to the first peer", func() bool { return connected(a, b)() && configured(b) })

			f.SetEntries(entries(t, entry(t, b), entry(t, c)))
			testenv.Await(t, "a connection to the second peer", func() bool { return connected(a, c)() && configured(c) && configured(b) })

			f.SetEntries(entries(t, entry(t, c)))
			testenv.Await(t, "only the second peer to be configured", func() bool { return !configured(b) && configured(c) })
			if !connected(a, b)() {
				t.Error("want the peer of the removed entry still connected")
			}
			f.SetEntries(nil)
			testenv.Await(t, "no peer to be configured", func() bool { return !configured(b) && !configured(c) })
			testenv.Await(t, "a remembered peer", f.HasPeers)
		})
	}
}

// mesh returns n linked but unconnected hosts of a simulated LAN.
func mesh(t *testing.T, n int) (mocknet.Mocknet, []host.Host) {
	t.Helper()
	net := mocknet.New()
	hosts := make([]host.Host, n)
	for i := range hosts {
		h, err := net.AddPeer(newKey(t), ma.StringCast(fmt.Sprintf("/ip4/10.0.%d.%d/tcp/9470", i/250, i%250+1)))
		if err != nil {
			t.Fatal(err)
		}
		hosts[i] = h
	}
	if err := net.LinkAll(); err != nil {
		t.Fatal(err)
	}
	return net, hosts
}

func entryOf(h host.Host) Entry {
	addr := h.Network().ListenAddresses()[0]
	return Entry{Text: addr.String() + "/p2p/" + h.ID().String(), Addr: addr, ID: h.ID()}
}

func TestNewEntryIsDialledAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 2)
		defer net.Close()
		a, b := hosts[0], hosts[1]
		f, err := New(a, Config{Network: testNetwork{host: a}})
		if err != nil {
			t.Fatal(err)
		}
		defer runUntil(t, f)()
		f.SetEntries([]Entry{entryOf(b)})
		synctest.Wait()
		if !connected(a, b)() {
			t.Error("want a connection before any time has passed")
		}
	})
}

func TestLANPeerReconnectsWithinFifteenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 2)
		a, b := hosts[0], hosts[1]
		f, err := New(a, Config{Entries: []Entry{entryOf(b)}, Network: testNetwork{host: a}})
		if err != nil {
			t.Fatal(err)
		}
		stop := runUntil(t, f)
		time.Sleep(time.Minute)
		for _, away := range []time.Duration{time.Second, time.Minute, 4 * time.Hour} {
			if !connected(a, b)() {
				t.Fatal("want a connection before the interruption")
			}
			if err := errors.Join(net.UnlinkPeers(a.ID(), b.ID()), net.DisconnectPeers(a.ID(), b.ID())); err != nil {
				t.Fatal(err)
			}
			time.Sleep(away)
			if connected(a, b)() {
				t.Fatal("want no connection without a link")
			}
			if _, err := net.LinkPeers(a.ID(), b.ID()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(shortWait + time.Second)
			if !connected(a, b)() {
				t.Fatalf("want a connection %v after the interruption, got none", away)
			}
			time.Sleep(stableAfter)
		}
		stop()
		_ = net.Close()
		synctest.Wait()
	})
}

// TestPeerThatDisconnectsIsDialledWithPauses checks that a short connection counts as a
// failure, although each dial succeeds.
func TestPeerThatDisconnectsIsDialledWithPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 2)
		a, b := hosts[0], hosts[1]
		dialled := 0
		b.Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
			dialled++
			go func() { _ = c.Close() }()
		}})
		f, err := New(a, Config{Entries: []Entry{entryOf(b)}, Network: testNetwork{host: a}})
		if err != nil {
			t.Fatal(err)
		}
		stop := runUntil(t, f)
		time.Sleep(10 * time.Minute)
		stop()
		synctest.Wait()
		if most := int(10*time.Minute/(shortWait*3/4)) + 6; dialled < 30 || dialled > most {
			t.Fatalf("got %d dials in ten minutes, want 30 to %d", dialled, most)
		}
		_ = net.Close()
		synctest.Wait()
	})
}

func TestConfiguredPeersAreOutsideTheDialLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 1)
		c, err := New(hosts[0], Config{Network: testNetwork{host: hosts[0]}})
		if err != nil {
			t.Fatal(err)
		}
		now := time.Now()
		for _, id := range someIDs(t, maxHandshaked) {
			c.book.recordHandshake(peerInfo{id: id, addrs: someAddrs(1), dialled: true}, now)
		}
		configured := entries(t, "/ip4/10.0.0.1/tcp/1/p2p/"+someID)
		ctx, cancel := context.WithCancel(t.Context())
		var workers sync.WaitGroup
		c.startDue(ctx, &workers, now)
		if _, running, _ := c.book.due(now); running != maxOtherDials {
			t.Errorf("want %d dials at once, got %d", maxOtherDials, running)
		}
		c.setEntries(configured, now)
		c.book.peers[configured[0].ID].addAddrs(someAddrs(1))
		c.startDue(ctx, &workers, now)
		if _, running, _ := c.book.due(now); running != maxOtherDials+1 || !c.book.peers[configured[0].ID].running {
			t.Errorf("want one more dial for the configured peer, got %d", running)
		}
		cancel()
		workers.Wait()
		_ = net.Close()
		synctest.Wait()
	})
}

// runUntil runs c until the returned function is called.
func runUntil(t *testing.T, c *Connector) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	}
}
