package bootstrap

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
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
		await(t, "a connection", func() bool { return own.Connect(t.Context(), other) == nil })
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
