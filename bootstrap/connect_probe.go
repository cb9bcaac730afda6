package bootstrap

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// probe returns nil if a connected peer also answers at one of some addresses, and otherwise a *ConnectError for the first.
// A dial cannot show that, because libp2p would return the connection that exists.
func (c *Connector) probe(ctx context.Context, to peer.AddrInfo) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failures := make([]error, len(to.Addrs))
	var probes sync.WaitGroup
	for i, addr := range to.Addrs {
		probes.Go(func() {
			failures[i] = c.probeAddress(ctx, to.ID, addr)
			if failures[i] == nil {
				cancel()
			}
		})
	}
	probes.Wait()
	if slices.Contains(failures, nil) {
		return nil
	}
	return failures[0]
}

// probeAddress asks again for as long as new peers answer, because a load balancer hands each connection to its next node.
func (c *Connector) probeAddress(ctx context.Context, id peer.ID, addr ma.Multiaddr) error {
	met := map[peer.ID]bool{}
	for {
		found, err := identify(ctx, c.host, addr)
		switch {
		case err != nil:
			return c.explainDial(err)
		case found == id:
			return nil
		case met[found] || len(met) == maxBackends:
			return connectError(c.explainOther(peer.AddrInfo{ID: found, Addrs: []ma.Multiaddr{addr}}))
		}
		met[found] = true
	}
}
