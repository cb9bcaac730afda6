package bootstrap

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func TestProgramsWithoutAChainAreNoCrowdAndAreNotRemembered(t *testing.T) {
	own, node := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	cfg := Config{Network: testNetwork{host: own, onlyNode: node.ID()}}
	c, err := New(own, cfg)
	if err != nil {
		t.Fatal(err)
	}
	others := []peer.AddrInfo{{ID: node.ID(), Addrs: node.Addrs()}}
	for range enoughPeers {
		reader := newHost(t, newKey(t), "0")
		others = append(others, peer.AddrInfo{ID: reader.ID(), Addrs: reader.Addrs()})
	}
	for _, other := range others {
		testenv.Await(t, "a connection", func() bool { return own.Connect(t.Context(), other) == nil })
	}

	c.poll(time.Now())
	if c.isInCrowd() || !c.lacksDistantPeers() {
		t.Errorf("readers are a crowd (%t), or replace distant peers (%t)", c.isInCrowd(), !c.lacksDistantPeers())
	}
	only := []peer.ID{node.ID()}
	if len(c.book.peers) != 1 || !slices.Equal(c.outbound, only) || !c.exchange.knowsExactly(only) {
		t.Errorf("want only the node in the book, among the outbound peers and in suggestions, got %d, %d and %d peers",
			len(c.book.peers), len(c.outbound), len(c.exchange.known.Load().peers))
	}
}

func TestBookForgetsAPeerThatTurnsOutToBeAReader(t *testing.T) {
	now := time.Now()
	for name, row := range map[string]struct {
		change func(*knownPeer)
		stays  bool
	}{
		"remembered": {func(*knownPeer) {}, false},
		"configured": {func(p *knownPeer) { p.configured = true }, true},
		"announced":  {func(p *knownPeer) { p.announced = now }, true},
	} {
		book := openBook(nil, "", nil)
		p := book.recordHandshake(peerInfo{id: "reader", addrs: []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.1/tcp/1")}}, now)
		p.unanswered = manyFailures
		row.change(p)
		book.changed = false

		book.recordReader(p.ID, now)
		if book.hasHandshaked() || !book.changed {
			t.Errorf("%s: the reader is still remembered, or the file is not written again", name)
		}
		if stays := book.peers[p.ID] != nil; stays != row.stays || stays && p.rejects() {
			t.Errorf("%s: the reader stays in the book (%t), and seems to reject the node (%t)", name, stays, p.rejects())
		}
	}
}

func TestAnnouncedProgramIsNotMissedOnceItHasLeft(t *testing.T) {
	for name, row := range map[string]struct {
		isProgram, dialsFirst bool
		announcesAfter        time.Duration
	}{
		"a node":                           {},
		"a program":                        {isProgram: true},
		"a program that dials first":       {isProgram: true, dialsFirst: true},
		"a program that is announced late": {isProgram: true, dialsFirst: true, announcesAfter: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			net, hosts := mesh(t, 2)
			defer net.Close()
			own, other := hosts[0], hosts[1]
			network := testNetwork{host: own}
			if row.isProgram {
				network.onlyNode = randomPeerID()
			}
			c := start(t, own, Config{Network: network})
			announce := func(seconds int) {
				for range seconds {
					c.events <- func(now time.Time) { c.handleAnnouncement(*host.InfoFromHost(other), now) }
					time.Sleep(time.Second)
				}
			}
			if row.dialsFirst {
				if err := other.Connect(t.Context(), *host.InfoFromHost(own)); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(row.announcesAfter)
			announce(2)
			if err := errors.Join(net.UnlinkPeers(own.ID(), other.ID()), net.DisconnectPeers(own.ID(), other.ID())); err != nil {
				t.Fatal(err)
			}
			announce(120)
			isMissed := len(c.Missing()) > 0 || c.log.has("WARN")
			if isMissed == row.isProgram {
				t.Errorf("%s: got the missing peers %v", name, c.Missing())
			}
		})
	}
}

func TestOnlyAnUnknownPeerIsDialledOnlyForMDNS(t *testing.T) {
	for name, row := range map[string]struct {
		peer knownPeer
		want bool
	}{
		"announced":  {knownPeer{locatedBy: FoundByMDNS}, true},
		"suggested":  {knownPeer{locatedBy: FoundByPeer}, false},
		"remembered": {knownPeer{locatedBy: FoundByMDNS, handshaked: true}, false},
		"configured": {knownPeer{locatedBy: FoundByMDNS, configured: true}, false},
		"validator":  {knownPeer{locatedBy: FoundByMDNS, validator: true}, false},
	} {
		if got := new(Connector).isOnlyAnnounced(&row.peer); got != row.want {
			t.Errorf("%s: want %t", name, row.want)
		}
	}
}

func TestProgramThatBecomesANodeIsMissedAgain(t *testing.T) {
	book := openBook(nil, "", nil)
	p := book.recordFound("program", time.Now())
	p.announced = time.Now()
	p.isProgram = true
	book.recordHandshake(peerInfo{id: p.ID, addrs: []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.1/tcp/1")}}, time.Now())
	if got := p.wantedAs(); got != SourceMDNS {
		t.Errorf("the node is wanted as %q", got)
	}
}
