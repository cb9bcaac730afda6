package bootstrap

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

func infoOf(h host.Host) peer.AddrInfo {
	return peer.AddrInfo{ID: h.ID(), Addrs: h.Network().ListenAddresses()}
}

func TestDialHasTheSourceThatHasLedToIt(t *testing.T) {
	remember := func(t *testing.T, cfg *Config, b host.Host) {
		cfg.FS, cfg.Path = vfs.NewMem(), BookName
		if err := Remember(cfg.FS, cfg.Path, infoOf(b), time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	for _, row := range []struct {
		name                                     string
		inBook, isEntry, isAnnounced, isHintedAt bool
		want                                     string
	}{
		{name: "remembered", inBook: true, want: "book"},
		{name: "announced", isAnnounced: true, want: "mdns"},
		{name: "remembered and announced", inBook: true, isAnnounced: true, want: "mdns"},
		{name: "entry", isEntry: true, want: "bootstrap"},
		{name: "all three", inBook: true, isEntry: true, isAnnounced: true, want: "bootstrap"},
		{name: "validator that a peer has named", isHintedAt: true, want: "peer"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net, hosts := mesh(t, 2)
				defer net.Close()
				a, b := hosts[0], hosts[1]
				cfg := Config{Network: testNetwork{host: a}}
				if row.inBook {
					remember(t, &cfg, b)
				}
				if row.isEntry {
					cfg.Entries = []Entry{entryOf(b)}
				}
				if row.isHintedAt {
					cfg.Validators = func() []peer.ID { return []peer.ID{a.ID(), b.ID()} }
				}
				c, err := New(a, cfg)
				if err != nil {
					t.Fatal(err)
				}
				if row.isAnnounced {
					c.handleAnnouncement(infoOf(b), time.Now())
				}
				if row.isHintedAt {
					c.updateValidators()
					c.addHints([]peer.AddrInfo{infoOf(b)}, time.Now())
				}
				var sources sync.Map
				a.Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, conn network.Conn) {
					sources.LoadOrStore(conn.RemotePeer(), c.DialSource(conn.RemotePeer()))
				}})
				defer runUntil(t, c)()
				time.Sleep(time.Minute)
				if got, _ := sources.Load(b.ID()); got != row.want {
					t.Errorf("want %s, got %v", row.want, got)
				}
				if _, isKept := c.dialSources.Load(b.ID()); isKept {
					t.Error("the source has outlived its dial")
				}
			})
		})
	}
}

func TestRememberedPeerCountsForAnEntryThatAwaitsItsLookup(t *testing.T) {
	id, other := randomPeerID(), randomPeerID()
	at := func(text string) []ma.Multiaddr { return []ma.Multiaddr{ma.StringCast(text)} }
	for _, row := range []struct {
		name, entry string
		addrs       []ma.Multiaddr
		lookup      entryState
		want        string
	}{
		{"IP address", "192.0.2.1", at("/ip4/192.0.2.1/tcp/9470"), entryState{}, "bootstrap"},
		{"host name", "a.test", at("/dns/a.test/tcp/9470"), entryState{}, "bootstrap"},
		{"dnsaddr", "/dnsaddr/a.test", at("/dnsaddr/a.test/p2p/" + id.String()), entryState{}, "bootstrap"},
		{"another address", "192.0.2.2", at("/ip4/192.0.2.1/tcp/9470"), entryState{}, "book"},
		{"another peer has answered", "192.0.2.1", at("/ip4/192.0.2.1/tcp/9470"), entryState{addrs: []entryAddr{{id: other}}}, "book"},
		{"the name is unknown", "a.test", at("/dns/a.test/tcp/9470"), entryState{problem: "no such host"}, "book"},
		{"another id", "/ip4/192.0.2.1/tcp/9470/p2p/" + other.String(), at("/ip4/192.0.2.1/tcp/9470"), entryState{}, "book"},
		{"its relay", "/ip4/192.0.2.1/tcp/9470/p2p/" + id.String() + "/p2p-circuit/p2p/" + other.String(), nil, entryState{}, "bootstrap"},
		{"another relay", "/ip4/192.0.2.1/tcp/9470/p2p/" + other.String() + "/p2p-circuit/p2p/" + other.String(), nil, entryState{}, "book"},
	} {
		row.lookup.Entry = entries(t, row.entry)[0]
		c := &Connector{entries: []*entryState{&row.lookup}}
		if got := c.sourceOf(&knownPeer{ID: id, Addrs: row.addrs}); got != row.want {
			t.Errorf("%s: want %s, got %s", row.name, row.want, got)
		}
	}
}

func TestRelayHasTheSourceOfThePeerBehindIt(t *testing.T) {
	var c Connector
	relay := randomPeerID()
	behind := peer.AddrInfo{ID: randomPeerID(), Addrs: []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.1/tcp/9470/p2p/" + relay.String() + "/p2p-circuit")}}
	want := func(when, source string) {
		t.Helper()
		if got := c.DialSource(relay); got != source {
			t.Errorf("%s: want %s, got %s", when, source, got)
		}
	}
	end := c.noteDial(behind, "bootstrap")
	want("during the dial", "bootstrap")
	end()
	want("after the dial", "peer")
	c.noteDial(peer.AddrInfo{ID: relay}, "book")
	c.noteDial(behind, "bootstrap")()
	want("during its own dial", "book")
}

func TestPeerThatAnswersForAnotherInheritsItsSource(t *testing.T) {
	net, hosts := mesh(t, 2)
	defer net.Close()
	c, err := New(hosts[0], Config{Network: testNetwork{host: hosts[0]}})
	if err != nil {
		t.Fatal(err)
	}
	answering := infoOf(hosts[1])
	announced := c.book.recordAnnouncement(peer.AddrInfo{ID: randomPeerID(), Addrs: answering.Addrs}, time.Now())
	c.replacePeer(announced, answering, time.Now())
	if got := c.sourceOf(c.book.peers[answering.ID]); got != "mdns" {
		t.Errorf("want mdns, got %s", got)
	}
}

// banningNetwork is a testNetwork that refuses every peer while isBanning is set.
type banningNetwork struct {
	testNetwork
	isBanning *atomic.Bool
}

func (n banningNetwork) Banned(peer.ID) bool { return n.isBanning.Load() }

func TestNodeThatHasBannedItsOnlyPeerBlamesNoFirewall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 2)
		defer net.Close()
		a, b := hosts[0], hosts[1]
		var isBanning atomic.Bool
		c := start(t, a, Config{Network: banningNetwork{testNetwork{host: a}, &isBanning}})
		if _, err := net.ConnectPeers(b.ID(), a.ID()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		isBanning.Store(true)
		_, _ = net.UnlinkPeers(a.ID(), b.ID()), net.DisconnectPeers(a.ID(), b.ID())
		time.Sleep(time.Minute)
		if _, fix := c.Isolation(); fix != refusedFix || strings.Contains(c.log.String(), "firewall") {
			t.Errorf("want advice about the ban alone, got %q", fix)
		}

		isBanning.Store(false)
		time.Sleep(time.Minute)
		if _, fix := c.Isolation(); fix != isolationFix {
			t.Errorf("after the ban: want advice about the network, got %q", fix)
		}

		// A new ban shows at the next poll, although the peer is not due again.
		isBanning.Store(true)
		c.send(t.Context(), func(now time.Time) {
			c.book.peers[b.ID()].due = now.Add(shortWait)
			c.poll(now)
		})
		synctest.Wait()
		if _, fix := c.Isolation(); fix != refusedFix {
			t.Errorf("after another ban: want advice about it, got %q", fix)
		}
	})
}

func TestBanDuringADialBlamesNoFirewall(t *testing.T) {
	net, hosts := mesh(t, 2)
	defer net.Close()
	a, b := hosts[0], hosts[1]
	log := &logBuffer{}
	c, err := New(a, Config{Entries: []Entry{entryOf(b)}, Network: testNetwork{host: a, banned: b.ID()}, Logger: log.logger()})
	if err != nil {
		t.Fatal(err)
	}
	c.handleDial(c.book.peers[b.ID()], network.ErrNoConn, time.Now())
	if log.has("firewall") || !log.has("WARN", "banned") {
		t.Errorf("want a warning about the ban alone, got %s", log)
	}
}
