package bootstrap

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func TestPublicSubnetsAreDistinguished(t *testing.T) {
	for addr, want := range map[string]string{
		"/ip4/203.0.113.7/tcp/9470":        "203.0.0.0/16",
		"/ip4/203.0.200.9/udp/1/quic-v1":   "203.0.0.0/16",
		"/ip6/2001:db8:1::1/tcp/9470":      "2001:db8::/32",
		"/ip6/::ffff:203.0.113.7/tcp/9470": "203.0.0.0/16",
		"/ip4/10.1.2.3/tcp/9470":           "",
		"/ip4/192.168.1.5/tcp/9470":        "",
		"/ip4/172.17.0.2/tcp/9470":         "",
		"/ip4/100.64.0.1/tcp/9470":         "",
		"/ip4/127.0.0.1/tcp/9470":          "",
		"/ip6/::1/tcp/9470":                "",
		"/ip6/fd00::5/tcp/9470":            "",
		"/dns4/node.example.org/tcp/9470":  "",
	} {
		if got := subnetOf(ma.StringCast(addr)); got != want {
			t.Errorf("%s: want subnet %q, got %q", addr, want, got)
		}
	}
}

// TestOneSubnetCannotFillPeerBook also checks that many peers on a LAN cannot displace peers
// elsewhere.
func TestOneSubnetCannotFillPeerBook(t *testing.T) {
	b, now := newBook(), time.Unix(1_793_491_200, 0)
	honest := someIDs(t, 40)
	for i, id := range honest {
		b.recordHandshake(peerInfo{id: id, addrs: someAddrs(1), subnet: fmt.Sprintf("203.%d.0.0/16", i), dialled: i%2 == 0}, now)
	}
	for i, id := range someIDs(t, 200) {
		b.recordHandshake(peerInfo{id: id, addrs: someAddrs(1), subnet: "198.51.0.0/16"}, now.Add(time.Duration(i)*time.Second))
	}
	if len(b.peers) != 40+maxSubnetPeers {
		t.Errorf("got %d peers, want %d", len(b.peers), 40+maxSubnetPeers)
	}
	for i, id := range someIDs(t, 2*maxHandshaked) {
		b.recordHandshake(peerInfo{id: id, addrs: someAddrs(1)}, now.Add(time.Duration(i)*time.Second))
	}
	if len(b.peers) != maxHandshaked {
		t.Errorf("got %d peers, want the book filled with %d from the LAN", len(b.peers), maxHandshaked)
	}
	for i, id := range honest {
		if b.peers[id] == nil {
			t.Errorf("want peer %d of another subnet kept", i)
		}
	}
}

func TestInboundPeersNeverDisplaceDialledOnes(t *testing.T) {
	b, now := newBook(), time.Unix(1_793_491_200, 0)
	for _, id := range someIDs(t, maxHandshaked) {
		b.recordHandshake(peerInfo{id: id, addrs: someAddrs(1), dialled: true}, now)
	}
	late := someIDs(t, 1)[0]
	if p := b.recordHandshake(peerInfo{id: late, addrs: someAddrs(1)}, now.Add(time.Hour)); p != nil || len(b.peers) != maxHandshaked {
		t.Error("want the inbound peer rejected by a full book")
	}
	if p := b.recordHandshake(peerInfo{id: late, addrs: someAddrs(1), dialled: true}, now.Add(time.Hour)); p == nil || len(b.peers) != maxHandshaked {
		t.Error("want a dialled peer added to a full book")
	}
}

func TestOutboundPeersStayAndComeFromManySubnets(t *testing.T) {
	ids, now := someIDs(t, 20), time.Unix(1_793_491_200, 0)
	var peers []outboundPeer
	for i, id := range ids {
		o := outboundPeer{id: id, subnet: "198.51.0.0/16", since: now.Add(time.Duration(i) * time.Second)}
		if i >= 15 {
			o.subnet = fmt.Sprintf("203.%d.0.0/16", i)
		}
		peers = append(peers, o)
	}
	chosen := chooseOutbound(slices.Clone(peers), nil)
	if len(chosen) != maxOutbound || chosen[0] != ids[0] {
		t.Fatalf("got %d chosen peers, the oldest first: %t; want %d and true", len(chosen), chosen[0] == ids[0], maxOutbound)
	}
	for _, id := range ids[15:] {
		if !slices.Contains(chosen, id) {
			t.Error("want every peer of another subnet chosen")
		}
	}
	// Half of the chosen peers disconnect. The other half stays chosen.
	left := slices.DeleteFunc(slices.Clone(peers), func(o outboundPeer) bool { return slices.Contains(chosen[:4], o.id) })
	again := chooseOutbound(left, chosen)
	if len(again) != maxOutbound || !slices.Equal(again[:4], chosen[4:]) {
		t.Error("want the remaining chosen peers first")
	}
}

func TestAnchorsAreDialledFirstAfterRestart(t *testing.T) {
	disk, ids, now := vfs.NewMem(), someIDs(t, 30), time.Unix(1_793_491_200, 0)
	b := openBook(disk, "peers.json", (&logBuffer{}).logger())
	for i, id := range ids {
		b.recordHandshake(peerInfo{id: id, addrs: someAddrs(1), subnet: "198.51.0.0/16", dialled: i < 10}, now.Add(time.Duration(i)*time.Second))
	}
	b.updateAnchors([]peer.ID{ids[3], ids[5], ids[6]}, bansNobody, now)
	b.save(now)
	h := newHost(t, newKey(t), "0")
	c, err := New(h, Config{FS: disk, Path: "peers.json", Network: testNetwork{host: h}, Entries: entries(t, "/ip4/192.0.2.1/tcp/1/p2p/"+someID)})
	if err != nil {
		t.Fatal(err)
	}
	configured := entries(t, "/ip4/192.0.2.1/tcp/1/p2p/"+someID)[0].ID
	c.book.peers[configured].addAddrs(someAddrs(1))
	order, _, _ := c.book.due(now)
	if len(order) != 31 || order[0].ID != ids[5] || order[1].ID != ids[3] {
		t.Errorf("want the anchors first, the most recently seen one before the other, got %v", order[:2])
	}
	if order[2].ID != configured || !order[3].Dialled || order[30].Dialled {
		t.Error("want the configured peer next, then peers that were dialled before, then others")
	}
}

// TestInboundPeersDoNotReplaceOutboundOnes checks that a node dials peers itself, however many
// connect to it.
func TestInboundPeersDoNotReplaceOutboundOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, enoughPeers+maxOutbound+3)
		a, inbound, others := hosts[0], hosts[1:enoughPeers+1], hosts[enoughPeers+1:]
		for _, h := range inbound {
			if _, err := net.ConnectPeers(h.ID(), a.ID()); err != nil {
				t.Fatal(err)
			}
		}
		f, err := New(a, Config{Network: testNetwork{host: a}})
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range others {
			f.book.recordHandshake(peerInfo{id: h.ID(), addrs: h.Network().ListenAddresses()}, time.Now())
		}
		stop := runUntil(t, f)
		time.Sleep(5 * time.Second)
		dialled := 0
		for _, h := range others {
			if connected(a, h)() {
				dialled++
			}
		}
		if dialled < maxOutbound {
			t.Errorf("got %d outbound peers within 5 s, want %d", dialled, maxOutbound)
		}
		stop()
		if len(f.book.anchors) != maxAnchors {
			t.Errorf("got %d anchors, want %d", len(f.book.anchors), maxAnchors)
		}
		for _, id := range f.book.anchors {
			if slices.ContainsFunc(inbound, func(h host.Host) bool { return h.ID() == id }) {
				t.Error("want no inbound peer as an anchor")
			}
		}
		_ = net.Close()
		synctest.Wait()
	})
}

// TestOutboundPeersAreNotPruned uses a real connection manager.
func TestOutboundPeersAreNotPruned(t *testing.T) {
	manager, err := connmgr.NewConnManager(1, 2, connmgr.WithGracePeriod(0))
	if err != nil {
		t.Fatal(err)
	}
	a, err := libp2p.New(libp2p.Identity(newKey(t)), libp2p.DisableMetrics(), libp2p.DisableRelay(),
		libp2p.ConnectionManager(manager), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Close() })
	disk := vfs.NewMem()
	outbound := newHost(t, newKey(t), "0")
	b := openBook(disk, "peers.json", (&logBuffer{}).logger())
	b.recordHandshake(peerInfo{id: outbound.ID(), addrs: outbound.Addrs()}, time.Now())
	b.save(time.Now())
	start(t, a, Config{FS: disk, Path: "peers.json"})
	testenv.Await(t, "the outbound peer to be protected", func() bool { return manager.IsProtected(outbound.ID(), outboundTag) })
	var others []host.Host
	for range 4 {
		h, err := libp2p.New(libp2p.DisableMetrics(), libp2p.NoListenAddrs) // so that it is not dialled back
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		if err := h.Connect(t.Context(), peer.AddrInfo{ID: a.ID(), Addrs: a.Addrs()}); err != nil {
			t.Fatal(err)
		}
		others = append(others, h)
	}
	testenv.Await(t, "the manager to know all peers", func() bool { return manager.GetInfo().ConnCount >= 5 })
	manager.TrimOpenConns(t.Context())
	testenv.Await(t, "other peers to be pruned", func() bool { return len(a.Network().Peers()) <= 2 })
	if !connected(a, outbound)() {
		t.Error("want the outbound peer connected")
	}
	for _, h := range others {
		if manager.IsProtected(h.ID(), "") {
			t.Error("want no inbound peer protected")
		}
	}
	if err := outbound.Close(); err != nil {
		t.Fatal(err)
	}
	testenv.Await(t, "the end of the protection after the disconnection", func() bool { return !manager.IsProtected(outbound.ID(), outboundTag) })
}

// TestForgedAnnouncementsDisplaceNoPeer covers an attacker that announces a thousand peers
// that do not exist. A real peer is still added and dialled next, and nothing is logged.
func TestForgedAnnouncementsDisplaceNoPeer(t *testing.T) {
	h, log := newHost(t, newKey(t), "0"), &logBuffer{}
	c, err := New(h, Config{Network: testNetwork{host: h}, Logger: slog.New(slog.NewTextHandler(log, nil)), Entries: entries(t, "/ip4/192.168.1.5/tcp/1/p2p/"+someID)})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1_793_491_200, 0)
	ids := someIDs(t, maxBookPeers+3)
	announce := func(id peer.ID) {
		now = now.Add(time.Millisecond)
		c.handleAnnouncement(peer.AddrInfo{ID: id, Addrs: someAddrs(1)}, now)
	}
	for _, id := range ids[:maxBookPeers] {
		announce(id)
	}
	for i, state := range []string{"none was tried yet", "some have failed", "all have failed"} {
		honest := ids[maxBookPeers+i]
		announce(honest)
		if c.book.peers[honest] == nil || len(c.book.peers) != maxBookPeers || !c.Configured(entries(t, "/ip4/192.168.1.5/tcp/1/p2p/"+someID)[0].ID) {
			t.Fatalf("%s: want the honest peer and the configured one in the book", state)
		}
		if due, _, _ := c.book.due(now); due[0].ID != honest {
			t.Errorf("%s: want the honest peer dialled next", state)
		}
		for j, id := range ids[:maxBookPeers+i+1] {
			if forged := c.book.peers[id]; forged != nil && (i > 0 || j%2 == 0) {
				forged.failures = 1 + j
			}
		}
	}
	if log.String() != "" {
		t.Errorf("want an empty log, got %d bytes", len(log.String()))
	}
}

// TestAnnouncementsDoNotReplaceConfiguredAddress matters because anybody can announce
// addresses in the name of a configured peer. The next lookup of the entry puts the configured
// address first.
func TestAnnouncementsDoNotReplaceConfiguredAddress(t *testing.T) {
	h, now := newHost(t, newKey(t), "0"), time.Unix(1_793_491_200, 0)
	entry := entries(t, "/ip4/192.168.1.5/tcp/9470/p2p/"+someID)[0]
	c, err := New(h, Config{Network: testNetwork{host: h}, Entries: []Entry{entry}})
	if err != nil {
		t.Fatal(err)
	}
	for forged := range slices.Chunk(someAddrs(10*maxPeerAddrs), maxPeerAddrs) {
		c.handleAnnouncement(peer.AddrInfo{ID: entry.ID, Addrs: forged}, now)
	}
	found, err := entry.FindPeers(t.Context(), h, nil)
	c.handleLookup(c.entries[0], found, err, now)
	p := c.book.peers[entry.ID]
	if !p.Addrs[0].Equal(entry.Addr) || len(p.Addrs) > 2*maxPeerAddrs || p.due.After(now) {
		t.Errorf("want the configured address first and a dial at once, got %v at %s", p.Addrs, p.due)
	}
}
