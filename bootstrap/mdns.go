package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/bootstrap/internal/responder"
	"github.com/lp2pnode/lp2pnode/internal/netif"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const checkInterfaces = time.Second // how soon a change is noticed, and a failure tried again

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

// run keeps a link on each interface until ctx ends. The links call found concurrently.
func (m *mdns) run(ctx context.Context, found func(announcement)) {
	links := newLinkSet(m.service, m.host.ID(), found)
	defer links.close()
	var last, warned string
	isReported := false
	for ctx.Err() == nil {
		lan, lanErr := m.readLAN()
		if now := fmt.Sprint(lan); now != last {
			last = now
			warned = ""
			isReported = false
		}
		err := errors.Join(lanErr, links.update(lan))
		if err == nil && !isReported {
			isReported = true
			m.log.Info(describeSearch(lan.used), "service", string(m.service), "interfaces", names(lan.used), "skipped", texts(lan.skipped))
		}
		if err != nil && err.Error() != warned {
			warned = err.Error()
			m.log.Warn("cannot look for peers on the LAN, trying again", "error", err)
		}
		var all []Interface
		for _, used := range lan.used {
			if lanErr != nil {
				all = append(all, Interface{used.Name, oneLine(lanErr)})
			} else {
				all = append(all, Interface{used.Name, links.problem(used.Name)})
			}
		}
		all = append(all, lan.skipped...)
		m.state.Store(&all)
		waits.Sleep(ctx, checkInterfaces)
	}
}

// describeSearch returns the message for the log when mDNS has begun on some interfaces.
func describeSearch(used []lanInterface) string {
	for _, i := range used {
		if (netif.Interface{Interface: i.Interface}).MayLeadToLAN() {
			return "looking for peers on the LAN"
		}
	}
	return "mDNS has no LAN, looking for peers on this machine only"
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

// Neighbours returns the peers that announce a service on the LAN until ctx ends.
func Neighbours(ctx context.Context, name string) ([]peer.AddrInfo, error) {
	used, _, err := lanInterfaces()
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	found := map[peer.ID]peer.AddrInfo{} // guarded by mu
	add := func(a announcement) {
		mu.Lock()
		defer mu.Unlock()
		if !a.leaving && len(found) < maxBookPeers {
			found[a.ID] = peer.AddrInfo{ID: a.ID, Addrs: unique(append(found[a.ID].Addrs, a.Addrs...), 2*maxPeerAddrs)}
		}
	}
	var browsers sync.WaitGroup
	var failures []error
	for _, i := range used {
		sockets, err := listenMulticast(i)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		browsers.Go(func() {
			defer sockets.close()
			browse(ctx, sockets, service(name), add)
		})
	}
	browsers.Wait()
	if len(failures) == len(used) {
		return nil, failures[0]
	}
	return slices.Collect(maps.Values(found)), nil
}

// browse asks for a service on one interface until ctx ends, and doubles the pause after each query.
func browse(ctx context.Context, sockets *multicast, s service, found func(announcement)) {
	pause := time.Second
	for due := time.After(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-due:
			_ = sockets.send(responder.Query(s.domain())) // Nodes also announce themselves unasked.
			due = time.After(pause)
			pause *= 2
		case p := <-sockets.received:
			for _, a := range s.decode(p) {
				found(a)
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
