package peerstream

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// stopPatience is how long a host that stops waits for its streams before it closes their connections.
const stopPatience = 2 * time.Second

// AwaitStop calls wait, which waits for users of streams that end with ctx. If that lasts for seconds after the end
// of ctx, it closes all connections. Even a reset has to queue in a connection that has stalled, and a congested one
// counts as dead only after minutes.
func AwaitStop(ctx context.Context, net network.Network, wait func()) {
	returned := make(chan struct{})
	defer close(returned)
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-returned:
		case <-time.After(stopPatience):
			for _, c := range net.Conns() {
				go func() { _ = c.Close() }() // A relayed connection may wait for the one to its relay.
			}
		}
	})
	defer stop()
	wait()
}
