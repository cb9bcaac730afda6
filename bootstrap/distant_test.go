package bootstrap

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// sites is a hall and a second site, of which one laptop was once given a server with --bootstrap.
type sites struct {
	hall, other int // laptops
	absent      int // classmates of last week, whom that laptop remembers
	allRun      bool
	hasNAT      bool
	loss        float64
	failsAfter  time.Duration
}

// play runs a test once that laptop has restarted without the flag. The other site has the last laptops.
func (s sites) play(t *testing.T, test func(*testing.T, *hall)) {
	inHall(t, s.hall+s.other, 0, func(t *testing.T, h *hall) {
		h.hasNAT = s.hasNAT
		h.loss = s.loss
		h.failsAfter = s.failsAfter
		for _, l := range h.laptops[s.hall:] {
			l.site = 1
		}
		first := h.laptops[0]
		for range s.absent {
			absent := peer.AddrInfo{ID: randomPeerID(), Addrs: first.Network().ListenAddresses()}
			if err := Remember(first.disk, "peers.json", absent, time.Now().AddDate(0, 0, -7)); err != nil {
				t.Fatal(err)
			}
		}
		first.start(t, entryOf(h.laptops[s.hall]))
		for _, l := range h.laptops[1:] {
			if s.allRun {
				l.start(t)
			}
		}
		h.run(2 * time.Minute)
		first.start(t)
		h.run(2 * time.Minute)
		test(t, h)
	})
}

// bridges counts the connections between the laptops before a position and the others.
func (h *hall) bridges(at int) (count int) {
	h.across(at, func(a, b peer.ID) { count += len(h.net.Net(a).ConnsToPeer(b)) })
	return count
}

func TestSitesMeetWithinAMinuteAfterAnOutageAndStayConnected(t *testing.T) {
	const timeout = 15 * time.Second
	for name, s := range map[string]sites{
		"a server that cannot dial in": {hall: 40, other: 1, hasNAT: true, failsAfter: timeout},
		"a server that refuses":        {hall: 40, other: 1, hasNAT: true},
		"a small class":                {hall: 12, other: 1, hasNAT: true},
		"lost multicast":               {hall: 48, other: 1, hasNAT: true, loss: 0.5, failsAfter: timeout},
		"many absent classmates":       {hall: 40, other: 1, absent: 200, hasNAT: true, failsAfter: timeout},
		"a hall and an office":         {hall: 40, other: 5, allRun: true, hasNAT: true, failsAfter: timeout},
		"two halls":                    {hall: 36, other: 36, allRun: true, failsAfter: timeout},
	} {
		t.Run(name, func(t *testing.T) {
			if s.allRun {
				tier.Need(t, tier.Simulation)
			}
			s.play(t, func(t *testing.T, h *hall) {
				if h.bridges(s.hall) == 0 {
					t.Fatal("the restarted laptop has not returned to the server")
				}
				h.split(s.hall)
				h.run(2 * time.Minute)
				h.join(s.hall)
				for minute := range 1 + int(maxExtraPause/time.Minute) {
					if h.run(time.Minute); h.bridges(s.hall) == 0 {
						t.Fatalf("the sites are apart %d minutes after the outage", minute+1)
					}
				}
			})
		})
	}
}

func TestLaptopReturnsToTheHallAndToItsServerAfterItHasSlept(t *testing.T) {
	sites{hall: 40, other: 1, hasNAT: true, failsAfter: 5 * time.Second}.play(t, func(t *testing.T, h *hall) {
		h.split(1)
		h.run(time.Hour)
		h.join(1)
		h.run(time.Minute)
		if peers := len(h.laptops[0].peers()); peers < maxOutbound {
			t.Errorf("the laptop has %d peers a minute after it has woken", peers)
		}
		if h.run(longWait); h.bridges(40) == 0 {
			t.Error("the laptop has not returned to the server")
		}
	})
}

func TestLaptopKeepsAServerThatWasItsNeighbourInTheOffice(t *testing.T) {
	inHall(t, 41, 0, func(t *testing.T, h *hall) {
		h.failsAfter = 15 * time.Second
		l, server := h.laptops[0], h.laptops[40]
		l.site = 1
		server.site = 1
		l.start(t)
		h.run(time.Minute)
		l.inspect(func(*Connector, time.Time) { l.site = 0 })
		h.run(10 * time.Minute)
		h.split(40)
		h.run(2 * time.Minute)
		h.join(40)
		if h.run(time.Minute); h.bridges(40) == 0 {
			t.Error("the laptop has not returned to the server")
		}
	})
}

func TestClassmatesThatHaveLeftAHallAreNotDistant(t *testing.T) {
	inHall(t, 40, 1, func(t *testing.T, h *hall) {
		h.run(10 * time.Minute)
		l := h.laptops[0]
		silent, polite := l.peers()[0], l.peers()[1]
		h.split(1)
		l.inspect(func(c *Connector, _ time.Time) { c.handleGoodbye(polite) })
		h.run(10 * time.Minute)
		l.inspect(func(c *Connector, _ time.Time) {
			if c.isDistant(silent) || c.isDistant(polite) {
				t.Errorf("distant without a goodbye: %v, and with one: %v", c.isDistant(silent), c.isDistant(polite))
			}
		})
	})
}

func TestServerTakesItsTurnAmongPeersThatWereSeenLater(t *testing.T) {
	inHall(t, 41, 0, func(t *testing.T, h *hall) {
		h.failsAfter = 10 * time.Second
		l, server := h.laptops[0], h.laptops[40]
		server.site = 1
		remember := func(id peer.ID, daysAgo int) {
			info := peer.AddrInfo{ID: id, Addrs: server.Network().ListenAddresses()}
			if err := Remember(l.disk, "peers.json", info, time.Now().AddDate(0, 0, -daysAgo)); err != nil {
				t.Fatal(err)
			}
		}
		remember(server.ID(), 2)
		for range 120 {
			remember(randomPeerID(), 1)
		}
		l.start(t)
		if h.run(6 * time.Minute); h.bridges(40) == 0 {
			t.Error("the laptop has not reached the server")
		}
	})
}

func TestClassThatCrosses32KeepsItsServer(t *testing.T) {
	tier.Need(t, tier.Simulation)
	const class, stay = 44, 28
	sites{hall: class, other: 1, allRun: true, hasNAT: true, failsAfter: 5 * time.Second}.play(t, func(t *testing.T, h *hall) {
		h.split(stay) // The server is lost too.
		h.run(2 * time.Minute)
		if slices.ContainsFunc(h.laptops[:stay], func(l *laptop) bool { return len(l.peers()) != stay-1 }) {
			t.Error("the smaller class is not fully connected after two minutes")
		}
		h.join(stay)
		h.run(time.Minute)
		if first := h.laptops[0]; !slices.Contains(first.peers(), h.laptops[class].ID()) {
			t.Error("the laptop has not returned to the server")
		}
	})
}

func TestAbsentClassmatesCostARestartedLaptopOneDialInFiveMinutes(t *testing.T) {
	const absent = 40
	sites{hall: 40, other: 1, absent: absent, failsAfter: 5 * time.Second}.play(t, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		h.run(20 * time.Minute)
		before := len(l.failures)
		h.run(time.Hour)
		dials := len(l.failures) - before
		t.Logf("%.1f dials a minute", float64(dials)/60)
		if each := dials / absent; each > 16 || len(l.connector.Missing()) > 0 {
			t.Errorf("each is dialled %d times in an hour, and the laptop misses %v", each, l.connector.Missing())
		}
	})
}

func TestNodeWithEightDistantPeersDialsNoFurtherOnes(t *testing.T) {
	inHall(t, 60, 0, func(t *testing.T, h *hall) {
		l := h.laptops[0]
		for _, distant := range h.laptops[40:] {
			distant.site = 1
		}
		l.start(t)
		h.run(10 * time.Second)
		l.inspect(func(c *Connector, now time.Time) {
			for _, distant := range h.laptops[40:] {
				c.book.recordHandshake(peerInfo{id: distant.ID(), addrs: distant.Network().ListenAddresses()}, now)
			}
		})
		h.run(30 * time.Second)
		if got := h.bridges(40); got < maxOutbound || got > maxOtherDials {
			t.Errorf("the node is connected to %d of 20 distant peers", got)
		}
	})
}

func TestDialsOfAbsentPeersLeaveRoomForTheExtraConnection(t *testing.T) {
	sites{hall: 40, other: 1, absent: 200, failsAfter: dialTimeout}.play(t, func(t *testing.T, h *hall) {
		var before peer.ID
		l := h.laptops[0]
		l.inspect(func(c *Connector, now time.Time) {
			before = c.extra.current
			c.extra.due = now
		})
		h.run(time.Second)
		l.inspect(func(c *Connector, _ time.Time) {
			if c.extra.current == before {
				t.Error("the extra connection was not replaced")
			}
		})
	})
}

func TestStoppedEphemeralNodeIsForgotten(t *testing.T) {
	inHall(t, 3, 0, func(t *testing.T, h *hall) {
		l, remembered := h.laptops[0], h.laptops[1]
		h.laptops[2].isEphemeral = true
		l.start(t)
		h.run(time.Minute)
		h.split(1)
		h.run(announcementTTL + time.Minute)
		l.inspect(func(c *Connector, _ time.Time) {
			if len(c.book.peers) != 1 || c.book.peers[remembered.ID()] == nil {
				t.Errorf("want only the peer that has kept its key in the book, got %d peers", len(c.book.peers))
			}
		})
	})
}

func TestGoodbyeVoidsTheLastAnnouncement(t *testing.T) {
	inHall(t, 2, 1, func(t *testing.T, h *hall) {
		l, neighbour, stranger := h.laptops[0], h.laptops[1].ID(), randomPeerID()
		if h.run(time.Second); l.connector.LastAnnounced(neighbour).IsZero() {
			t.Error("the announcement has no time")
		}
		l.inspect(func(c *Connector, _ time.Time) {
			c.handleGoodbye(neighbour)
			c.handleGoodbye(stranger)
			if !c.book.peers[neighbour].announced.IsZero() {
				t.Error("the book still wants the neighbour for its announcement")
			}
		})
		if !l.connector.LastAnnounced(neighbour).IsZero() || !l.connector.WasAnnounced(neighbour) || l.connector.WasAnnounced(stranger) {
			t.Error("want a neighbour without a current announcement, and a stranger that was never announced")
		}
	})
}
