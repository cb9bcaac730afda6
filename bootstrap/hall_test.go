package bootstrap

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	basicmgr "github.com/libp2p/go-libp2p/p2p/net/connmgr"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/lp2pnode/lp2pnode/bootstrap/internal/responder"
)

// laptop is a host that remembers which peers are protected, and whose dials to absent peers time out.
type laptop struct {
	host.Host
	manager   *basicmgr.BasicConnMgr
	connector *Connector    // nil if the host only accepts connections
	failures  chan struct{} // has an element for each failed dial

	hall        *hall
	site        int // Multicast stays within a site. The hall itself is site 0.
	isEphemeral bool
	disk        vfs.FS
	stop        func() // ends the connector
}

func (l *laptop) ConnManager() connmgr.ConnManager { return l.manager }

func (l *laptop) Connect(ctx context.Context, to peer.AddrInfo) error {
	err := errors.New("no answer")
	if isBlocked := l.hall.hasNAT && l.site != 0 && l.hall.byID[to.ID].site == 0; !isBlocked {
		err = l.Host.Connect(ctx, to)
	}
	if err != nil {
		l.failures <- struct{}{}
		time.Sleep(l.hall.failsAfter)
	}
	return err
}

// hallNetwork is a testNetwork that knows which laptops are ephemeral.
type hallNetwork struct {
	testNetwork
	hall *hall
}

func (n hallNetwork) Ephemeral(id peer.ID) bool { return n.hall.byID[id].isEphemeral }

// start gives the laptop a new connector, which reads the peer book of the previous one.
func (l *laptop) start(t *testing.T, entries ...Entry) {
	l.stop()
	var err error
	if l.manager, err = basicmgr.NewConnManager(96, 128); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.NewTextHandler(&l.hall.warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	cfg := Config{Network: hallNetwork{testNetwork{host: l}, l.hall}, Logger: log, Entries: entries, FS: l.disk, Path: "peers.json"}
	if l.connector, err = New(l, cfg); err != nil {
		t.Fatal(err)
	}
	end := runUntil(t, l.connector)
	l.stop = sync.OnceFunc(func() {
		end()
		_ = l.manager.Close()
		for _, id := range l.peers() {
			_ = l.Network().ClosePeer(id)
		}
	})
}

func (l *laptop) peers() []peer.ID { return l.Network().Peers() }

// hall is a LAN in virtual time, on which the test delivers the announcements. Some laptops may be at other sites.
type hall struct {
	net      mocknet.Mocknet
	laptops  []*laptop
	byID     map[peer.ID]*laptop
	warnings logBuffer

	// A test sets these before it starts a connector.
	hasNAT     bool          // other sites cannot dial into the hall
	loss       float64       // the share of announcements that a laptop does not hear
	failsAfter time.Duration // a dial of an absent peer
}

// inHall runs a test with so many laptops, of which the first ones have a connector.
func inHall(t *testing.T, laptops, connectors int, test func(*testing.T, *hall)) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, laptops)
		defer net.Close()
		h := &hall{net: net, byID: map[peer.ID]*laptop{}, failsAfter: 5 * time.Second}
		for _, one := range hosts {
			l := &laptop{Host: one, failures: make(chan struct{}, 1<<30), hall: h, disk: vfs.NewMem(), stop: func() {}}
			h.laptops = append(h.laptops, l)
			h.byID[l.ID()] = l
			defer func() { l.stop() }()
		}
		for _, l := range h.laptops[:connectors] {
			l.start(t)
		}
		test(t, h)
	})
}

// inspect calls a function in the goroutine of the laptop's connector.
func (l *laptop) inspect(f func(c *Connector, now time.Time)) {
	done := make(chan struct{})
	l.connector.events <- func(now time.Time) {
		defer close(done)
		f(l.connector, now)
	}
	<-done
}

// announce lets each connector hear the laptops of its site to which it has a link. As with multicast, all hear them in the same
// order, within a tenth of a second.
func (h *hall) announce() {
	for some := range slices.Chunk(rand.Perm(len(h.laptops)), len(h.laptops)/5+1) {
		for _, l := range h.laptops {
			if l.connector == nil {
				continue
			}
			l.inspect(func(c *Connector, now time.Time) {
				for _, i := range some {
					other := h.laptops[i]
					isNeighbour := other != l && other.site == l.site && len(h.net.LinksBetweenPeers(l.ID(), other.ID())) > 0
					if isNeighbour && rand.Float64() >= h.loss {
						c.handleAnnouncement(peer.AddrInfo{ID: other.ID(), Addrs: other.Network().ListenAddresses()}, now)
					}
				}
			})
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// run lets time pass, with announcements as often as mDNS has them.
func (h *hall) run(d time.Duration) {
	for ; d > 0; d -= responder.QueryInterval {
		h.announce()
		time.Sleep(min(d, responder.QueryInterval))
	}
	synctest.Wait()
}

// across calls a function for each pair of a laptop before a position and one from there on.
func (h *hall) across(at int, f func(a, b peer.ID)) {
	for _, a := range h.laptops[:at] {
		for _, b := range h.laptops[at:] {
			f(a.ID(), b.ID())
		}
	}
}

func (h *hall) split(at int) {
	h.across(at, func(a, b peer.ID) { _ = h.net.UnlinkPeers(a, b) })
	h.across(at, func(a, b peer.ID) { _ = h.net.DisconnectPeers(a, b) })
}

func (h *hall) join(at int) { h.across(at, func(a, b peer.ID) { _, _ = h.net.LinkPeers(a, b) }) }
