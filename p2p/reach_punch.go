package p2p

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	relayCloseDelay = 500 * time.Millisecond // from a direct connection until the relayed one is closed
	punchTimeout    = 3 * time.Second        // for a direct connection
	punchInterval   = 5 * time.Second        // before the first retry of a hole punch; doubles
	maxPunches      = 6                      // retries for each relayed connection; some routers never allow a direct one
)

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
