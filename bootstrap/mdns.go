package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	mrand "math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	checkInterfaces = time.Second // how soon a change is noticed, and a failure tried again
	reopenAfter     = time.Minute // the sockets are replaced if an interface does not work

	// A node queries if nobody has done so for about queryInterval. All nodes answer by multicast, so
	// one query serves the whole LAN, and the traffic grows only with the number of nodes.
	queryInterval = 10 * time.Second
	answerPause   = time.Second // between two announcements (RFC 6762 §6)
	firstQueries  = 3           // are sent answerPause apart, because a new link often loses packets
)

// mdns announces this node on the LAN and finds others. Its records are those of libp2p's mDNS
// service. That service announces the same addresses on all interfaces, reports a peer only once an
// hour, ignores changes of the interfaces, and does not say on which of them it fails.
type mdns struct {
	host    host.Host
	service service
	log     *slog.Logger
	state   atomic.Pointer[[]Interface] // nil until the service runs
}

// lanState is what the service depends on.
type lanState struct {
	used    []lanInterface
	skipped []Interface
	addrs   [][]ma.Multiaddr // to announce on each of used
}

// run restarts the service after each change of the interfaces, until ctx ends.
func (m *mdns) run(ctx context.Context, found func(announcement)) {
	last, problem := "", ""
	for ctx.Err() == nil {
		lan, err := m.readLAN()
		if now := fmt.Sprint(lan); now != last {
			last, problem = now, ""
			m.publish(lan, func(int) string { return "" })
			if err == nil {
				m.log.Info("looking for peers on the LAN", "service", string(m.service), "interfaces", names(lan.used), "skipped", texts(lan.skipped))
			}
		}
		if err == nil {
			err = m.serve(ctx, lan, found)
		}
		if err == nil {
			continue
		}
		m.publish(lan, func(int) string { return oneLine(err) })
		if err.Error() != problem {
			problem = err.Error()
			m.log.Warn("cannot look for peers on the LAN, trying again", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(checkInterfaces):
		}
	}
}

// readLAN gives each interface its own addresses to announce. If the node does not listen on an
// interface, the neighbours there get the other addresses, to which they may have a route.
func (m *mdns) readLAN() (lan lanState, err error) {
	if lan.used, lan.skipped, err = lanInterfaces(); err != nil {
		return lan, err
	}
	listens := m.host.Network().ListenAddresses()
	all := announced(listens, lan.used)
	if len(all) == 0 {
		return lan, errors.New("no address to announce")
	}
	for _, i := range lan.used {
		own := announced(listens, []lanInterface{i})
		if len(own) == 0 || manet.IsIPLoopback(own[0]) {
			own = all
		}
		lan.addrs = append(lan.addrs, own)
	}
	return lan, nil
}

// publish stores the state of all interfaces. problem takes an index of lan.used.
func (m *mdns) publish(lan lanState, problem func(int) string) {
	var all []Interface
	for i, used := range lan.used {
		all = append(all, Interface{used.Name, problem(i)})
	}
	all = append(all, lan.skipped...)
	m.state.Store(&all)
}

// link is this node's presence on one interface.
type link struct {
	lanInterface
	own     announcement
	err     error // of the last announcement
	unheard int   // announcements in a row that the system has not looped back
}

func (l *link) problem() string {
	switch {
	case runtime.GOOS == "darwin" && errors.Is(l.err, syscall.EHOSTUNREACH):
		return "cannot send multicast; allow it in System Settings > Privacy & Security > Local Network"
	case l.err != nil:
		return "cannot send multicast: " + oneLine(l.err)
	case l.unheard >= firstQueries:
		return "the node does not hear its own announcements, so a firewall probably blocks UDP port 5353"
	}
	return ""
}

// serve announces this node and listens until ctx ends or the interfaces change. It
// returns an error if it can do neither.
func (m *mdns) serve(ctx context.Context, lan lanState, found func(announcement)) error {
	sockets, err := listenMulticast(lan.used)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	defer sockets.close()
	var links []*link
	for i, used := range lan.used {
		// Earlier releases notice new addresses only under a new name.
		own := announcement{AddrInfo: peer.AddrInfo{ID: m.host.ID(), Addrs: lan.addrs[i]}, instance: strings.ToLower(rand.Text())}
		links = append(links, &link{lanInterface: used, own: own})
	}
	problem := func(i int) string { return links[i].problem() }
	before, began, check := fmt.Sprint(lan), time.Now(), time.Tick(checkInterfaces)
	due := time.NewTimer(0)
	defer due.Stop()
	var sent time.Time
	rounds, asked := 0, false
	for {
		select {
		case <-ctx.Done():
			for _, l := range links {
				l.own.leaving = true
				_ = sockets.send(l.lanInterface, m.service.encode(l.own)) // Otherwise the announcement expires.
			}
			return nil
		case <-check:
			if now, _ := m.readLAN(); fmt.Sprint(now) != before {
				return nil
			}
			if rounds >= firstQueries { // Until then, the problems from before a restart stay on show.
				m.publish(lan, problem)
			}
			if time.Since(began) > reopenAfter && slices.ContainsFunc(links, func(l *link) bool { return l.problem() != "" }) {
				return nil
			}
		case <-due.C:
			m.announce(sockets, links, !asked || rounds < firstQueries)
			sent, asked = time.Now(), false
			rounds++
			if rounds < firstQueries {
				due.Reset(answerPause)
			} else {
				due.Reset(queryInterval - mrand.N(queryInterval/5))
			}
		case msg := <-sockets.received:
			if m.service.isAskedFor(msg) && !asked {
				asked = true
				due.Reset(answerPause - time.Since(sent))
			}
			for _, a := range m.service.decode(msg) {
				if i := slices.IndexFunc(links, func(l *link) bool { return l.own.instance == a.instance }); i >= 0 {
					links[i].unheard = 0
				} else {
					found(a)
				}
			}
		}
	}
}

// announce sends this node's records on each interface, and if query is set, asks for those of the others.
func (m *mdns) announce(sockets *multicast, links []*link, query bool) {
	for _, l := range links {
		if query {
			_ = sockets.send(l.lanInterface, m.service.query()) // The announcement fails in the same way.
		}
		l.err = sockets.send(l.lanInterface, m.service.encode(l.own))
		l.unheard++
	}
}

// Neighbours returns the peers that announce a service on the LAN until ctx ends.
func Neighbours(ctx context.Context, name string) ([]peer.AddrInfo, error) {
	used, _, err := lanInterfaces()
	if err != nil {
		return nil, err
	}
	sockets, err := listenMulticast(used)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	defer sockets.close()
	found := map[peer.ID]peer.AddrInfo{}
	for due := time.After(0); ; {
		select {
		case <-ctx.Done():
			return slices.Collect(maps.Values(found)), nil
		case <-due:
			for _, i := range used {
				_ = sockets.send(i, service(name).query()) // Nodes also announce themselves unasked.
			}
			due = time.After(queryInterval)
		case msg := <-sockets.received:
			for _, a := range service(name).decode(msg) {
				if !a.leaving && len(found) < maxBookPeers {
					found[a.ID] = peer.AddrInfo{ID: a.ID, Addrs: unique(append(found[a.ID].Addrs, a.Addrs...), 2*maxPeerAddrs)}
				}
			}
		}
	}
}

// texts returns the values as strings.
func texts[T fmt.Stringer](values []T) []string {
	all := make([]string, len(values))
	for i, v := range values {
		all[i] = v.String()
	}
	return all
}
