package p2p

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/programhost"
)

func TestGuestsRaiseTheLimitsOfConnectionsByTheirNumber(t *testing.T) {
	accepted := func(guests int, from string) (count int) {
		cfg := HostConfig{Key: newKey()}
		cfg.MaxGuests = guests
		h, _ := hostWith(t, cfg)
		for ; ; count++ {
			scope, err := h.Network().ResourceManager().OpenConnection(network.DirInbound, true, ma.StringCast(from))
			if err != nil {
				return count
			}
			defer scope.Done()
			if scope.SetPeer(peer.ID(strconv.Itoa(count))) != nil {
				return count
			}
		}
	}
	for _, from := range []string{"/ip4/192.168.1.7/tcp/1", "/ip4/203.0.113.7/tcp/1"} {
		if without, with := accepted(0, from), accepted(32, from); with != without+32 {
			t.Errorf("from %s, the host accepts %d connections without guests, and %d with 32", from, without, with)
		}
	}
}

func TestEachOfMaxPeersGetsAStreamOfGossip(t *testing.T) {
	const peers = 10_000 // more than libp2p's default allows on a machine with 256 GiB
	h, _ := hostWith(t, HostConfig{Key: newKey(), MaxPeers: peers})
	for _, id := range gossipProtocols[:2] {
		for i := range peers {
			scope, err := h.Network().ResourceManager().OpenStream(peer.ID(strconv.Itoa(i)), network.DirInbound)
			if err == nil {
				defer scope.Done()
				err = scope.SetProtocol(id)
			}
			if err != nil {
				t.Fatalf("only %d peers get a stream of %s: %v", i, id, err)
			}
		}
	}
}

func TestProgramLeavesTheNodeAtLeastHalfOfTheStreams(t *testing.T) {
	for _, direction := range []network.Direction{network.DirInbound, network.DirOutbound} {
		h, _ := hostWith(t, HostConfig{Key: newKey()})
		// take opens as many streams of a service with a peer as the limits allow. Each has a protocol of its own.
		take := func(service string, id int) (count int) {
			for ; ; count++ {
				scope, err := h.Network().ResourceManager().OpenStream(peer.ID(strconv.Itoa(id)), direction)
				if err != nil {
					return count
				}
				t.Cleanup(scope.Done)
				err = scope.SetProtocol(protocol.ID(fmt.Sprint(service, id, "/", count)))
				if err == nil && service != "" {
					err = scope.SetService(service)
				}
				if err != nil {
					scope.Done()
					return count
				}
			}
		}
		program := take(programhost.Service, 0)
		if program != programhost.StreamsPerPeer {
			t.Errorf("%s: the program gets %d streams with a peer", direction, program)
		}
		peers := 1
		for ; ; peers++ {
			count := take(programhost.Service, peers)
			if count == 0 {
				break
			}
			program += count
		}
		node := 0
		for id := range peers {
			node += take("", id)
		}
		if peers < defaultPeers/2 || node < program {
			t.Errorf("%s: with %d peers, the program gets %d streams, and the node %d", direction, peers, program, node)
		}
	}
}

func TestMeshPeerIsProtectedOnlyUntilItLeaves(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		b.dial(t, a)
		awaitMesh(t, a, b)
		isProtected := func() bool { return a.host.ConnManager().IsProtected(b.host.ID(), "") }
		if !isProtected() {
			t.Fatal("want GossipSub to protect its mesh")
		}
		must(0, b.host.Close())
		await(t, "the protection to end", func() bool { return !isProtected() })
	})
}
