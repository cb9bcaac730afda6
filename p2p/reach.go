package p2p

import (
	"bytes"
	"context"
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/host/autorelay"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// A node behind a router cannot be dialled from outside. So nodes at public addresses relay
// for peers of their chain (protocol §8). libp2p then makes a direct connection through both
// routers if they allow it, and this node closes the relayed one.
const (
	maxReservations = 64                     // nodes that a relay serves
	maxCircuits     = 32                     // relayed connections of each peer; one whose router allows no others needs them for all its peers
	relayRetry      = 10 * time.Second       // between two searches for relays
	relayBackoff    = time.Minute            // after a relay has refused
	relayCloseDelay = 500 * time.Millisecond // from a direct connection until the relayed one is closed
	punchTimeout    = 3 * time.Second        // for a direct connection
	punchInterval   = 5 * time.Second        // before the first retry of a hole punch; doubles
	maxPunches      = 6                      // retries for each relayed connection; some routers never allow a direct one
)

// relayResources are the limits of a relay. There is no limit of time or bytes: libp2p marks
// connections that have one, and gossip and streams do not use these.
var relayResources = relay.Resources{
	ReservationTTL: time.Hour, BufferSize: 4096,
	MaxReservations: maxReservations, MaxReservationsPerIP: 8, MaxReservationsPerASN: maxReservations,
	MaxCircuits: maxCircuits,
}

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

// retryPunches tries again to replace relayed connections by direct ones. It ignores the protocols
// in the peerstore, which may be stale (see findRelays).
func (r *reachability) retryPunches() {
	for _, c := range r.n.host.Network().Conns() {
		if overRelay(c) && punchDue(time.Since(c.Stat().Opened)) {
			r.punch(c.RemotePeer())
		}
	}
}

// punchDue reports whether a relayed connection of this age gets another hole punch: after 1, 2,
// 4, … times punchInterval. The caller asks once in each punchInterval.
func punchDue(age time.Duration) bool {
	ticks := uint64(age / punchInterval)
	return bits.OnesCount64(ticks) == 1 && ticks < 1<<maxPunches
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

// startPuncher starts libp2p's service for direct connections as soon as it can work. Without
// that, it looks for a public address of this node only every few seconds.
func (r *reachability) startPuncher() (err error) {
	if r.puncher != nil || len(r.punchAddrs()) == 0 {
		return nil
	}
	h, ok := r.n.host.(interface{ IDService() identify.IDService })
	if !ok {
		return fmt.Errorf("%T does not identify its peers", r.n.host)
	}
	opts := []holepunch.Option{holepunch.DirectDialTimeout(punchTimeout)}
	if r.n.cfg.Registerer != nil {
		opts = append(opts, holepunch.WithMetricsTracer(holepunch.NewMetricsTracer(holepunch.WithRegisterer(r.n.cfg.Registerer))))
	}
	r.puncher, err = holepunch.NewService(r.n.host, h.IDService(), r.punchAddrs, opts...)
	return err
}

// punchAddrs returns the public addresses at which a peer may get through this node's router.
func (r *reachability) punchAddrs() []ma.Multiaddr {
	addrs := r.n.host.Addrs()
	if h, ok := r.n.host.(interface{ AllAddrs() []ma.Multiaddr }); ok {
		addrs = append(addrs, h.AllAddrs()...) // also those that a firewall protects
	}
	if mapping := r.udp.mapping.Load(); mapping != nil {
		addrs = append(addrs, *mapping)
	}
	for _, text := range r.n.observations(ma.Multiaddr.String) {
		if a, err := ma.NewMultiaddr(text); err == nil {
			addrs = append(addrs, a)
		}
	}
	return ma.FilterAddrs(ma.Unique(addrs), func(a ma.Multiaddr) bool { return manet.IsPublicAddr(a) && !isRelayed(a) })
}

// punch tries to replace a relayed connection by a direct one. libp2p tries that only when a
// connection begins, and not before both sides know their public addresses. Only the side that
// was dialled starts a hole punch.
func (r *reachability) punch(id peer.ID) {
	dialled := false
	for _, c := range r.n.host.Network().ConnsToPeer(id) {
		if !overRelay(c) {
			return
		}
		dialled = dialled || c.Stat().Direction == network.DirInbound
	}
	if !dialled || r.puncher == nil {
		return
	}
	puncher := r.puncher
	go func() {
		if err := puncher.DirectConnect(id); err != nil {
			r.n.log.Debug("no direct connection", "peer", id, "error", err)
		}
	}()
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

// needsRelay reports whether a peer may be a relay, and this machine has only private IPv4 addresses.
func (r *reachability) needsRelay() bool {
	own, err := r.n.host.Network().InterfaceListenAddresses()
	return err == nil && !slices.ContainsFunc(own, isPublicIPv4) && slices.ContainsFunc(r.n.Handshaked(), r.mayRelay)
}

// mayRelay reports whether a peer says that it relays, or has an address at which it could. IPv6
// addresses do not count, because peers on the LAN have public ones too.
func (r *reachability) mayRelay(id peer.ID) bool {
	public := func(a ma.Multiaddr) bool { return manet.IsPublicAddr(a) && !has(a, ma.P_IP6, ma.P_CIRCUIT) }
	return supports(r.n.host, id, proto.ProtoIDv2Hop) || slices.ContainsFunc(r.n.host.Peerstore().Addrs(id), public)
}

// findRelays returns connected peers of this chain that relay. It implements autorelay.PeerSource.
//
// It opens a stream to each peer that may relay, because the protocols in the peerstore can stay
// stale: libp2p drops identify pushes above a rate, and may read an older identify message
// after a newer one. A negotiated stream corrects the peerstore, which AutoRelay reads.
func (r *reachability) findRelays(ctx context.Context, most int) <-chan peer.AddrInfo {
	found := make(chan peer.AddrInfo, most)
	var probes sync.WaitGroup
	for _, id := range r.n.Handshaked() {
		if !r.mayRelay(id) {
			continue
		}
		probes.Go(func() {
			st, err := r.n.client.openStream(ctx, id, nil, proto.ProtoIDv2Hop) // the host limits the time
			if err != nil {
				return
			}
			_ = st.Reset()
			select {
			case found <- peer.AddrInfo{ID: id}:
			default:
			}
		})
	}
	go func() {
		probes.Wait()
		close(found)
	}()
	return found
}

func (r *reachability) newRelay() (*relay.Relay, error) {
	opts := []relay.Option{relay.WithResources(relayResources), relay.WithACL(relayPolicy{r.n})}
	if r.n.cfg.Registerer != nil {
		opts = append(opts, relay.WithMetricsTracer(relay.NewMetricsTracer(relay.WithRegisterer(r.n.cfg.Registerer))))
	}
	return relay.New(r.n.host, opts...)
}

// relayPolicy makes a relay serve peers of this chain only.
type relayPolicy struct{ n *Network }

// AllowReserve implements relay.ACLFilter.
func (p relayPolicy) AllowReserve(id peer.ID, _ ma.Multiaddr) bool {
	return p.n.awaitHandshake(context.Background(), id)
}

// AllowConnect implements relay.ACLFilter.
func (p relayPolicy) AllowConnect(from peer.ID, _ ma.Multiaddr, to peer.ID) bool {
	return p.AllowReserve(from, nil) && p.AllowReserve(to, nil)
}

// preferDirect closes the relayed connections of a peer soon if there is a direct one too.
// Otherwise gossip would stay on the relay. The caller holds mu.
func (r *remote) preferDirect() {
	isDirect := func(c network.Conn) bool { return !overRelay(c) }
	direct := slices.IndexFunc(r.conns, isDirect)
	if direct < 0 || !slices.ContainsFunc(r.conns, overRelay) {
		return
	}
	r.setAddr(r.conns[direct])
	time.AfterFunc(relayCloseDelay, func() {
		conns := r.n.host.Network().ConnsToPeer(r.ID)
		direct := slices.IndexFunc(conns, isDirect)
		for _, c := range conns {
			if direct >= 0 && overRelay(c) {
				_ = c.Close()
				r.n.log.Info("peer connected directly, and not over a relay any more", "peer", r.ID,
					"addr", conns[direct].RemoteMultiaddr(), "after", time.Since(c.Stat().Opened).Round(time.Millisecond))
			}
		}
	})
}

// portMapper asks the router to forward this node's ports, by UPnP. It does not search for a
// router before the node has a connection to a public address, so a LAN stays silent.
type portMapper struct {
	net      network.Network
	notifiee *network.NotifyBundle

	mu      sync.Mutex
	manager basichost.NATManager // nil until needed; guarded by mu
	network string               // the addresses of this machine when it was made; guarded by mu
}

func newPortMapper(net network.Network) *portMapper {
	m := &portMapper{net: net}
	m.notifiee = &network.NotifyBundle{ConnectedF: m.connected}
	net.Notify(m.notifiee)
	return m
}

func (m *portMapper) connected(_ network.Network, c network.Conn) {
	if remote := c.RemoteMultiaddr(); isRelayed(remote) || !manet.IsPublicAddr(remote) {
		return
	}
	own, err := m.net.InterfaceListenAddresses()
	if err != nil || !needsMapping(own, c.RemoteMultiaddr()) {
		return
	}
	own = ma.FilterAddrs(own, func(a ma.Multiaddr) bool { return has(a, ma.P_IP4) }) // IPv6 addresses change daily
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := fmt.Sprint(own); now != m.network { // the machine may have moved to another router
		if old := m.manager; old != nil {
			go func() { _ = old.Close() }()
		}
		m.manager, m.network = basichost.NewNATManager(m.net), now
	}
}

// needsMapping reports whether a machine with these addresses is behind an IPv4 NAT, and a peer at
// a public address is outside its LAN. Machines of one LAN share an IPv6 /64.
func needsMapping(own []ma.Multiaddr, remote ma.Multiaddr) bool {
	sameLAN := func(a ma.Multiaddr) bool {
		return a[0].Code() == ma.P_IP6 && remote[0].Code() == ma.P_IP6 && bytes.Equal(a[0].RawValue()[:8], remote[0].RawValue()[:8])
	}
	return !slices.ContainsFunc(own, isPublicIPv4) && !slices.ContainsFunc(own, sameLAN)
}

func (m *portMapper) current() basichost.NATManager {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.manager
}

// GetMapping implements basichost.NATManager.
func (m *portMapper) GetMapping(a ma.Multiaddr) ma.Multiaddr {
	if manager := m.current(); manager != nil {
		return manager.GetMapping(a)
	}
	return nil
}

// HasDiscoveredNAT implements basichost.NATManager.
func (m *portMapper) HasDiscoveredNAT() bool {
	manager := m.current()
	return manager != nil && manager.HasDiscoveredNAT()
}

// Close implements basichost.NATManager.
func (m *portMapper) Close() error {
	m.net.StopNotify(m.notifiee)
	if manager := m.current(); manager != nil {
		return manager.Close()
	}
	return nil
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
