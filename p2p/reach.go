package p2p

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/host/autorelay"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// A node behind a router cannot be dialled from outside. So nodes at public addresses relay
// for peers of their chain (protocol §8). libp2p then makes a direct connection through both
// routers if they allow it, and this node closes the relayed one.

// reachOptions are the options of a host that may be behind a router. On a LAN they send
// nothing.
func reachOptions() []libp2p.Option {
	return []libp2p.Option{
		libp2p.EnableRelay(),
		libp2p.EnableNATService(), libp2p.EnableAutoNATv2(),
		libp2p.NATManager(func(net network.Network) basichost.NATManager { return newPortMapper(net) }),
	}
}

func isRelayed(a ma.Multiaddr) bool { return has(a, ma.P_CIRCUIT) }

func overRelay(c network.Conn) bool { return isRelayed(c.RemoteMultiaddr()) }

func isPublicIPv4(a ma.Multiaddr) bool { return has(a, ma.P_IP4) && manet.IsPublicAddr(a) }

// reachability is what runReach knows of this node's own reachability.
type reachability struct {
	n         *Network
	autoNATv1 network.Reachability // the answer of AutoNAT v1
	autoNATv2 bool                 // AutoNAT v2 has confirmed a public address
	dialled   ma.Multiaddr         // see dialledAt
	forwarded []network.Conn       // see isForwarded; some may be closed
	service   *relay.Relay         // nil while this node does not relay
	puncher   *holepunch.Service   // makes direct connections through routers; nil until this node knows a public address of its own
	udp       *udpProber
}

// runReach finds relays while this node is private, and relays while it is public.
func runReach(ctx context.Context, n *Network) {
	r := &reachability{n: n, udp: &udpProber{n: n}}
	defer r.udp.running.Wait()
	if err := r.watch(ctx); err != nil {
		n.log.Error("cannot find out whether this node can be reached from outside", "error", err)
	}
}

func (r *reachability) watch(ctx context.Context) error {
	relays, err := autorelay.NewAutoRelay(r.n.host,
		autorelay.WithPeerSource(r.findRelays), autorelay.WithMinCandidates(1), autorelay.WithBootDelay(0),
		autorelay.WithMinInterval(relayRetry), autorelay.WithBackoff(relayBackoff))
	if err != nil {
		return err
	}
	bus := r.n.host.EventBus()
	changes, err := bus.Subscribe(new(event.EvtLocalReachabilityChanged)) // separate from events: Emit below would block if that queue were full
	if err != nil {
		return err
	}
	defer changes.Close()
	events, err := bus.Subscribe([]any{
		new(event.EvtHostReachableAddrsChanged), new(event.EvtLocalAddressesUpdated),
		new(event.EvtPeerConnectednessChanged), new(event.EvtPeerIdentificationCompleted),
		new(event.EvtPeerProtocolsUpdated), new(event.EvtLocalProtocolsUpdated),
	})
	if err != nil {
		return err
	}
	defer events.Close()
	emitter, err := bus.Emitter(new(event.EvtLocalReachabilityChanged), eventbus.Stateful) // AutoRelay may subscribe late
	if err != nil {
		return err
	}
	defer emitter.Close()
	r.dialled = dialledAt(r.n.host.Network().Conns()) // the host listens before Run begins
	r.noteForwarded(r.n.host.Network().Conns())
	relays.Start()
	defer relays.Close()
	defer r.close()
	punch := time.NewTicker(punchInterval)
	defer punch.Stop()
	for changed := r.n.Changed(); ; {
		r.udp.startIfDue(ctx)
		if err := r.startPuncher(); err != nil {
			return err
		}
		if public := r.update(); !public && r.autoNATv1 == network.ReachabilityUnknown && r.needsRelay() {
			// AutoNAT finds this out after 17 s, and AutoRelay waits for it.
			r.autoNATv1 = network.ReachabilityPrivate
			_ = emitter.Emit(event.EvtLocalReachabilityChanged{Reachability: r.autoNATv1})
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			changed = r.n.Changed()
		case <-punch.C:
			r.retryPunches()
		case e := <-changes.Out():
			r.autoNATv1 = e.(event.EvtLocalReachabilityChanged).Reachability
		case e := <-events.Out():
			r.handle(e)
		}
	}
}

func (r *reachability) handle(e any) {
	switch e := e.(type) {
	case event.EvtHostReachableAddrsChanged:
		r.autoNATv2 = slices.ContainsFunc(e.Reachable, manet.IsPublicAddr)
	case event.EvtPeerConnectednessChanged:
		conns := r.n.host.Network().ConnsToPeer(e.Peer)
		r.noteForwarded(conns)
		if at := dialledAt(conns); at != nil {
			r.dialled = at
		}
	case event.EvtPeerProtocolsUpdated:
		if slices.Contains(e.Added, holepunch.Protocol) {
			r.punch(e.Peer)
		}
	case event.EvtLocalProtocolsUpdated:
		if slices.Contains(e.Added, holepunch.Protocol) {
			for _, id := range r.n.host.Network().Peers() {
				if supports(r.n.host, id, holepunch.Protocol) {
					r.punch(id)
				}
			}
		}
	}
}

// update starts or stops to relay, and reports whether this node can be reached from outside.
func (r *reachability) update() (public bool) {
	public = r.autoNATv1 == network.ReachabilityPublic || r.autoNATv2 || r.isForwarded() ||
		r.autoNATv1 == network.ReachabilityUnknown && r.dialled != nil && r.listensAt(r.dialled)
	r.n.reachable.Store(public)
	switch {
	case public && r.service == nil:
		service, err := r.newRelay()
		if err != nil {
			r.n.log.Error("cannot relay for peers", "error", err)
			break
		}
		r.service = service
		r.n.log.Info("this node can be reached from outside, and relays for peers that cannot")
	case !public && r.service != nil:
		_ = r.service.Close()
		r.service = nil
		r.n.log.Info("this node cannot be reached from outside any more")
	}
	return public
}

func (r *reachability) close() {
	if r.service != nil {
		_ = r.service.Close()
	}
	if r.puncher != nil {
		_ = r.puncher.Close()
	}
}

// dialledAt returns the public address of this machine at which a peer has dialled it, if any.
// AutoNAT needs several peers with public addresses for its answer, and the first node of a
// network has none.
func dialledAt(conns []network.Conn) ma.Multiaddr {
	if slices.ContainsFunc(conns, overRelay) {
		return nil // the direct connection went through a firewall with the help of the relayed one
	}
	for _, c := range conns {
		// Neighbours have public IPv6 addresses too. QUIC may pass a firewall that this node has opened.
		local := c.LocalMultiaddr()
		if c.Stat().Direction == network.DirInbound && has(local, ma.P_IP4) && has(local, ma.P_TCP) &&
			manet.IsPublicAddr(local) && manet.IsPublicAddr(c.RemoteMultiaddr()) {
			return local[:1]
		}
	}
	return nil
}

// isForwarded reports whether this node announces a public address, and a peer from outside has
// dialled it directly. AutoNAT does not test announced addresses, so its answer counts only after
// all such connections have ended.
func (r *reachability) isForwarded() bool {
	return len(r.forwarded) > 0 && r.autoNATv1 == network.ReachabilityUnknown ||
		slices.ContainsFunc(r.forwarded, func(c network.Conn) bool { return !c.IsClosed() })
}

// noteForwarded looks at the connections of a new peer. Later ones may come from a hole punch.
func (r *reachability) noteForwarded(conns []network.Conn) {
	if !announcesPublic(r.n.host) || slices.ContainsFunc(conns, overRelay) {
		return
	}
	for _, c := range conns {
		if c.Stat().Direction == network.DirInbound && isPublicIPv4(c.RemoteMultiaddr()) {
			r.forwarded = append(slices.DeleteFunc(r.forwarded, network.Conn.IsClosed), c)
		}
	}
}

func (r *reachability) listensAt(ip ma.Multiaddr) bool {
	own, err := r.n.host.Network().InterfaceListenAddresses()
	return err == nil && slices.ContainsFunc(own, func(a ma.Multiaddr) bool { return a[:1].Equal(ip) })
}

// Reachability is how peers in other networks can connect to a node.
type Reachability string

// The kinds of reachability, from best to worst.
const (
	ReachPublic  Reachability = "public"      // at an address of this machine
	ReachMapped  Reachability = "mapped"      // the router forwards a port
	ReachRelayed Reachability = "relayed"     // over another node, until there is a direct connection
	ReachNone    Reachability = "unreachable" // only this node can connect to others
	ReachLocal   Reachability = "local"       // unknown, because no peer outside the local network is connected
)

// Reachability returns how peers in other networks can connect to this node, and at which
// addresses.
func (n *Network) Reachability() (Reachability, []ma.Multiaddr) {
	var public, relayed []ma.Multiaddr
	for _, a := range n.host.Addrs() {
		switch {
		case isRelayed(a):
			relayed = append(relayed, a)
		case !manet.IsPrivateAddr(a):
			public = append(public, a)
		}
	}
	own, _ := n.host.Network().InterfaceListenAddresses()
	switch {
	case n.reachable.Load() && slices.ContainsFunc(own, manet.IsPublicAddr):
		return ReachPublic, public
	case n.reachable.Load():
		return ReachMapped, public
	case len(relayed) > 0:
		return ReachRelayed, relayed
	}
	if slices.ContainsFunc(n.host.Network().Conns(), func(c network.Conn) bool { return manet.IsPublicAddr(c.RemoteMultiaddr()) }) {
		return ReachNone, nil
	}
	return ReachLocal, nil
}
