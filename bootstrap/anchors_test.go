package bootstrap

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func bansNobody(peer.ID) bool { return false }

// bookWithAnchors returns a book with three peers that were dialled now, of which the first two are its anchors.
func bookWithAnchors(t *testing.T, subnet string, now time.Time) (*peerBook, []peer.ID) {
	b, ids := openBook(nil, "", slog.New(slog.DiscardHandler)), someIDs(t, 3)
	for _, id := range ids {
		b.recordHandshake(peerInfo{id: id, addrs: someAddrs(1), subnet: subnet, dialled: true}, now)
	}
	b.updateAnchors(ids, bansNobody, now)
	return b, ids
}

func (l *laptop) anchors() (ids []peer.ID) {
	l.inspect(func(c *Connector, _ time.Time) { ids = slices.Clone(c.book.anchors) })
	return ids
}

// leave takes some laptops out of reach of the first one.
func (h *hall) leave(ids ...peer.ID) {
	for _, id := range ids {
		_ = h.net.UnlinkPeers(h.laptops[0].ID(), id)
		_ = h.net.DisconnectPeers(h.laptops[0].ID(), id)
	}
}

func TestAnchorStaysUntilItIsAbsentForAWeekBannedOrForgotten(t *testing.T) {
	const week = 7 * 24 * time.Hour
	now := time.Unix(1_793_491_200, 0)
	announce := func(b *peerBook, id peer.ID) {
		b.recordAnnouncement(peer.AddrInfo{ID: id, Addrs: someAddrs(1)}, now.Add(week))
	}
	for name, row := range map[string]struct {
		absence  time.Duration
		failures int
		change   func(*peerBook, peer.ID)
		isBanned bool
		stays    bool
	}{
		"just lost":                {absence: time.Minute, failures: 5, stays: true},
		"absent for almost a week": {absence: week - time.Minute, failures: 5, stays: true},
		"absent for a week":        {absence: week + time.Minute, failures: 5},
		"only announced meanwhile": {absence: week + time.Minute, failures: 5, change: announce},
		"the node itself was off":  {absence: 4 * week, stays: true},
		"banned":                   {isBanned: true},
		"forgotten":                {change: (*peerBook).remove},
		"forgotten and announced":  {change: func(b *peerBook, id peer.ID) { b.remove(id); announce(b, id) }},
		"ephemeral":                {change: func(b *peerBook, id peer.ID) { b.peers[id].ephemeral = true }},
	} {
		t.Run(name, func(t *testing.T) {
			b, ids := bookWithAnchors(t, "", now)
			b.peers[ids[0]].failures = row.failures
			if row.change != nil {
				row.change(b, ids[0])
			}
			b.changed = false
			isBanned := func(id peer.ID) bool { return row.isBanned && id == ids[0] }
			b.updateAnchors([]peer.ID{ids[1], ids[2]}, isBanned, now.Add(row.absence))
			want := ids[1:]
			if row.stays {
				want = ids[:2]
			}
			if !slices.Equal(b.anchors, want) || b.changed == row.stays {
				t.Errorf("want the anchors %v, got %v, and the book has changed: %t", want, b.anchors, b.changed)
			}
			for id, p := range b.peers {
				if p.hasPriority() != slices.Contains(want, id) {
					t.Errorf("peer %d has priority: %t", slices.Index(ids, id), p.hasPriority())
				}
			}
		})
	}
}

func TestFullBookKeepsItsAbsentAnchors(t *testing.T) {
	for _, subnet := range []string{"", "203.0.0.0/16"} {
		now := time.Unix(1_793_491_200, 0)
		b, ids := bookWithAnchors(t, subnet, now)
		for _, stranger := range someIDs(t, maxHandshaked) {
			b.recordHandshake(peerInfo{id: stranger, addrs: someAddrs(1), subnet: subnet, dialled: true}, now.Add(time.Minute))
		}
		if b.peers[ids[0]] == nil || b.peers[ids[1]] == nil || b.peers[ids[2]] != nil {
			t.Errorf("subnet %q: want both anchors kept, and the third peer evicted", subnet)
		}
	}
}

func TestAnnouncementsAddToTheAddressOfAnAbsentAnchor(t *testing.T) {
	now := time.Unix(1_793_491_200, 0)
	b, ids := bookWithAnchors(t, "", now)
	addrs := someAddrs(1 + 4*maxPeerAddrs)
	for announced := range slices.Chunk(addrs[1:], maxPeerAddrs) {
		b.recordAnnouncement(peer.AddrInfo{ID: ids[0], Addrs: announced}, now)
		b.recordAnnouncement(peer.AddrInfo{ID: ids[2], Addrs: announced}, now)
	}
	if got := b.peers[ids[0]].Addrs; !ma.Contains(got, addrs[0]) || !ma.Contains(got, addrs[len(addrs)-1]) {
		t.Errorf("want the anchor's own address and the latest announced ones, got %v", got)
	}
	if got := b.peers[ids[2]].Addrs; ma.Contains(got, addrs[0]) {
		t.Errorf("want only the latest addresses of another peer, got %v", got)
	}
}

func TestAbsentAnchorIsDialledBeforePeersThatHaveNeverFailed(t *testing.T) {
	inHall(t, 2, 1, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		h.failsAfter = dialTimeout
		h.run(time.Minute)
		h.split(1)
		h.run(10 * time.Minute)
		l.inspect(func(c *Connector, now time.Time) {
			for _, forged := range someIDs(t, 20*maxOtherDials) { // Their first dials take ten minutes.
				c.handleAnnouncement(peer.AddrInfo{ID: forged, Addrs: someAddrs(1)}, now)
			}
		})
		time.Sleep(2 * dialTimeout)
		h.join(1)
		time.Sleep(2 * dialTimeout)
		if h.bridges(1) == 0 {
			t.Error("the laptop has not returned to its anchor")
		}
	})
}

// The servers never dial the node. The strangers take all its outbound slots while the servers are out of reach.
func TestNodeReturnsToItsAnchorsThroughACrowdOfStrangers(t *testing.T) {
	tier.Need(t, tier.Simulation)
	const strangers, servers = 50, 2
	for _, restarts := range []bool{false, true} {
		inHall(t, 1+strangers+servers, 0, func(t *testing.T, h *hall) {
			l, at := h.laptops[0], 1+strangers
			l.start(t, entryOf(h.laptops[at]), entryOf(h.laptops[at+1]))
			time.Sleep(time.Minute)
			l.start(t)
			time.Sleep(time.Minute)
			anchors := l.anchors()
			visit := func(some []*laptop) {
				for _, stranger := range some {
					if _, err := h.net.ConnectPeers(stranger.ID(), l.ID()); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Minute)
			}
			visit(h.laptops[1:at])
			h.split(at)
			if restarts {
				l.start(t)
				visit(h.laptops[1:at])
			}
			for _, stranger := range h.laptops[enoughPeers+1 : at] { // The node dials those that leave.
				_ = h.net.DisconnectPeers(stranger.ID(), l.ID())
			}
			time.Sleep(time.Hour)
			l.inspect(func(c *Connector, _ time.Time) {
				if !c.hasEnoughPeers() {
					t.Error("the strangers are no crowd")
				}
			})
			h.join(at)
			time.Sleep(longWait + time.Minute)
			for minute := range 2 * int(maxExtraPause/time.Minute) {
				if got := h.bridges(at); got != servers {
					t.Fatalf("with a restart: %t; in minute %d, the node has %d of its servers", restarts, minute, got)
				}
				time.Sleep(time.Minute)
			}
			for _, id := range anchors {
				if !l.manager.IsProtected(id, "") {
					t.Error("an anchor may be pruned")
				}
			}
		})
	}
}

func TestAnchorsThatHaveLeftAHallAreDialledEveryFiveMinutesUntilTheyAreReplaced(t *testing.T) {
	tier.Need(t, tier.Simulation)
	inHall(t, 40, 1, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		h.run(time.Minute)
		anchors := l.anchors()
		h.leave(anchors...)
		h.run(20 * time.Minute)
		dialsInAnHour := func() int {
			before := len(l.failures)
			h.run(time.Hour)
			return len(l.failures) - before
		}
		dials := dialsInAnHour()
		t.Logf("%.2f dials a minute", float64(dials)/60)
		if each := dials / maxAnchors; each < 11 || each > 17 {
			t.Errorf("want a dial of each anchor about every five minutes, got %d in an hour", each)
		}
		if missing := l.connector.Missing(); len(missing) > 0 || h.warnings.String() != "" {
			t.Errorf("a node with enough peers misses %v, and warns:\n%s", missing, &h.warnings)
		}

		l.inspect(func(c *Connector, now time.Time) {
			for _, id := range anchors {
				c.book.peers[id].Seen = now.Add(-maxAnchorAbsence)
			}
		})
		h.run(time.Minute)
		successors := l.anchors()
		for _, id := range anchors {
			if len(successors) != maxAnchors || slices.Contains(successors, id) || l.manager.IsProtected(id, "") {
				t.Errorf("after a week, want two other anchors than %v, got %v", anchors, successors)
			}
		}
		if dials := dialsInAnHour(); dials >= 11 { // Only the extra connection leads to them.
			t.Errorf("the former anchors are dialled %d times in an hour", dials)
		}
	})
}

func TestBanEndsAnAnchorAndItsProtection(t *testing.T) {
	inHall(t, 4, 1, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		h.run(time.Minute)
		banned := l.anchors()[0]
		l.inspect(func(c *Connector, now time.Time) {
			c.cfg.Network = testNetwork{host: l, banned: banned}
			c.poll(now)
		})
		if got := l.anchors(); len(got) != maxAnchors || slices.Contains(got, banned) || l.manager.IsProtected(banned, anchorTag) {
			t.Errorf("want two anchors without %s, got %v", banned, got)
		}
	})
}
