package p2p

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	maxReservations = 64               // nodes that a relay serves
	maxCircuits     = 32               // relayed connections of each peer; one whose router allows no others needs them for all its peers
	relayRetry      = 10 * time.Second // between two searches for relays
	relayBackoff    = time.Minute      // after a relay has refused
)

// relayResources are the limits of a relay. There is no limit of time or bytes: libp2p marks
// connections that have one, and gossip and streams do not use these.
var relayResources = relay.Resources{
	ReservationTTL: time.Hour, BufferSize: 4096,
	MaxReservations: maxReservations, MaxReservationsPerIP: 8, MaxReservationsPerASN: maxReservations,
	MaxCircuits: maxCircuits,
}

// needsRelay reports whether a peer may be a relay, and this machine has only private IPv4 addresses.
func (r *reachability) needsRelay() bool {
	own, err := r.n.host.Network().InterfaceListenAddresses()
	return err == nil && !slices.ContainsFunc(own, isPublicIPv4) && slices.ContainsFunc(r.n.NodesAndReaders(), r.mayRelay)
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
	for _, id := range r.n.NodesAndReaders() {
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
