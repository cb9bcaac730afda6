package bootstrap

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestHundredNodesSettleAndOutliveASplit(t *testing.T) {
	tier.Need(t, tier.Slow)
	inHall(t, 100, 100, func(t *testing.T, h *hall) {
		h.run(10 * time.Minute)
		total := 0
		for _, l := range h.laptops {
			total += len(l.peers())
			if len(l.peers()) > 50 {
				t.Errorf("a node has become a hub with %d peers", len(l.peers()))
			}
		}
		t.Logf("a node has %d peers on average", total/100)
		if total > 50*100 || h.warnings.String() != "" {
			t.Errorf("want at most 50 peers and no warning, got:\n%s", &h.warnings)
		}

		h.split(50) // For each half, the other one vanishes.
		h.run(time.Minute)
		if slices.ContainsFunc(h.laptops, func(l *laptop) bool { return len(l.peers()) == 0 }) {
			t.Error("a node has no peer a minute after half of the hall has vanished")
		}
		h.run(3 * time.Minute)
		h.join(50)
		h.run(2 * time.Minute)
		bridges := 0
		h.across(50, func(a, b peer.ID) { bridges += len(h.net.Net(a).ConnsToPeer(b)) })
		t.Logf("%d connections join the halves", bridges)
		if bridges == 0 {
			t.Error("the halves have not met within two minutes")
		}
	})
}

func TestNodeAmong200HasNoMoreConnectionsAfterManyHours(t *testing.T) {
	tier.Need(t, tier.Simulation)
	hours := tier.Size(6, 24, 24)
	inHall(t, 200, 1, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		settledPeers := func() []peer.ID {
			time.Sleep(2 * minPollInterval)
			l.inspect(func(c *Connector, now time.Time) { c.poll(now) }) // It may be about to close the previous extra connection.
			return l.peers()
		}
		h.run(time.Hour)
		before := settledPeers()
		h.run(time.Duration(hours-1) * time.Hour)
		if after := settledPeers(); len(after) > len(before) || len(after) > maxOtherDials+1 {
			t.Errorf("the node has %d peers after an hour, and %d after %d hours", len(before), len(after), hours)
		}
		met := 0
		l.inspect(func(c *Connector, _ time.Time) {
			for _, p := range c.book.peers {
				if p.handshaked {
					met++
				}
			}
		})
		if met < 50*hours/24 {
			t.Errorf("the extra connection has led to only %d peers in %d hours", met, hours)
		}
	})
}

func TestOnlyPresentPeersCountTowardsAHall(t *testing.T) {
	for present, isComplete := range map[int]bool{32: true, 33: false} {
		inHall(t, 50, 1, func(t *testing.T, h *hall) {
			l := h.laptops[0]
			h.split(present)
			h.announce()
			l.inspect(func(c *Connector, now time.Time) {
				for _, absent := range h.laptops[present:] {
					c.book.recordHandshake(peerInfo{id: absent.ID(), addrs: absent.Network().ListenAddresses()}, now)
				}
			})
			h.run(12 * time.Second)
			if got := len(l.peers()); (got == present-1) != isComplete || got < maxOutbound {
				t.Errorf("one of %d nodes has %d peers", present, got)
			}
		})
	}
}

func TestNodeThatLosesAllItsPeersDialsOthersOfTheHall(t *testing.T) {
	inHall(t, 40, 1, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		h.run(45 * time.Second)
		for _, id := range l.peers() {
			_ = h.net.UnlinkPeers(l.ID(), id)
			_ = h.net.DisconnectPeers(l.ID(), id)
		}
		h.run(15 * time.Second)
		if got := len(l.peers()); got < maxOutbound {
			t.Errorf("want the outbound slots filled, got %d peers", got)
		}
	})
}

func TestPeersThatHaveLeftAreDialledRarelyUntilTheyReturn(t *testing.T) {
	inHall(t, 20, 1, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		h.run(time.Minute)
		h.split(10)
		h.run(2 * time.Minute)
		before := len(l.failures)
		h.run(time.Hour)
		if each := (len(l.failures) - before) / 10; each < 11 || each > 17 {
			t.Errorf("want a dial of each absent peer about every five minutes, got %d in an hour", each)
		}
		h.join(10)
		h.run(6 * time.Second) // A dial from before may have to time out.
		if got := len(l.peers()); got != 19 {
			t.Errorf("want all 19 peers back, got %d", got)
		}
	})
}

func TestExtraDialPassesAbsentPeersAndNoneCountsAsMissing(t *testing.T) {
	inHall(t, 40, 1, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		h.run(time.Second)
		before := len(l.peers())
		for _, other := range h.laptops[1:] {
			_ = h.net.UnlinkPeers(l.ID(), other.ID()) // The connections stay.
		}
		l.inspect(func(c *Connector, now time.Time) {
			for _, p := range c.book.peers {
				p.failures = manyFailures + 1
			}
			c.extra.due = now
		})
		time.Sleep(32 * time.Second)
		if got := len(l.failures); got != 7 || len(l.peers()) > before {
			t.Errorf("want one dial after another, which makes 7, got %d", got)
		}
		if missing := l.connector.Missing(); len(missing) > 0 || h.warnings.String() != "" {
			t.Errorf("a node with enough peers misses %v, and warns:\n%s", missing, &h.warnings)
		}
	})
}

// relayedHost has one more connection, which leads through a relay.
type relayedHost struct {
	host.Host
	relay peer.ID
}

type relayedNetwork struct {
	network.Network
	relay peer.ID
}

type relayedConn struct {
	network.Conn
	relay peer.ID
}

func (h relayedHost) Network() network.Network { return relayedNetwork{h.Host.Network(), h.relay} }
func (n relayedNetwork) Conns() []network.Conn { return []network.Conn{relayedConn{relay: n.relay}} }

func (c relayedConn) RemoteMultiaddr() ma.Multiaddr {
	return ma.StringCast("/ip4/10.0.0.2/tcp/9470/p2p/" + c.relay.String() + "/p2p-circuit")
}

func TestPreviousExtraConnectionIsClosedUnlessItIsNeeded(t *testing.T) {
	for name, change := range map[string]func(*Connector, peer.ID){
		"unneeded":       func(*Connector, peer.ID) {},
		"outbound slot":  func(c *Connector, id peer.ID) { c.keepOutbound([]outboundPeer{{id: id}}) },
		"anchor":         func(c *Connector, id peer.ID) { c.book.anchors = []peer.ID{id}; c.keepAnchors(time.Now()) },
		"bootstrap peer": func(c *Connector, id peer.ID) { c.host.ConnManager().Protect(id, configuredTag) },
		"validator":      func(c *Connector, id peer.ID) { c.cfg.Validators = func() []peer.ID { return []peer.ID{id} } },
		"relay":          func(c *Connector, id peer.ID) { c.host = relayedHost{c.host, id} },
		"reconnected":    func(c *Connector, _ peer.ID) { c.replaceExtra(nil) },
		"no handshake":   func(c *Connector, _ peer.ID) { c.extra.next = randomPeerID() },
	} {
		inHall(t, 3, 1, func(t *testing.T, h *hall) {
			h.run(time.Second)
			l, previous := h.laptops[0], h.laptops[1].ID()
			l.inspect(func(c *Connector, _ time.Time) {
				c.keepOutbound(nil)
				c.host.ConnManager().Unprotect(previous, anchorTag)
				c.extra.current = previous
				c.extra.next = h.laptops[2].ID()
				change(c, previous)
				c.replaceExtra(l.peers())
				if c.connected(previous) == (name == "unneeded") {
					t.Errorf("%s: connected is %v", name, c.connected(previous))
				}
			})
		})
	}
}

func TestStartingNodeWaitsToHearWhetherItIsInACrowd(t *testing.T) {
	for later, want := range map[int]int{0: 25, 25: maxOtherDials} {
		inHall(t, 26+later, 1, func(t *testing.T, h *hall) {
			h.split(26)
			h.run(time.Second)
			h.join(26)
			h.run(30 * time.Second)
			if got := len(h.laptops[0].peers()); got != want {
				t.Errorf("with %d later announcements: want %d peers, got %d", later, want, got)
			}
		})
	}
}
