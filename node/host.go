package node

import (
	"context"
	"fmt"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/internal/programhost"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// Host returns the node's libp2p host, on which your program can serve and open streams of its own protocols. You can
// set handlers before Run, and dial once the node is [Node.Ready]. For topics of your own, call [Node.GossipSub].
//
// Only three kinds of peer can use your protocols: a node of the same chain, a reader, which answers the status as
// examples/subscribe does, and a guest, which runs the default GossipSub as examples/guest does. The node disconnects any
// other libp2p program after about a second, so a plain client, a public DHT and a foreign relay do not work. The node's
// bans and member list apply to all connections.
//
// Your protocols together may have 16 streams in each direction with a peer, so that they never use up the node's. For
// that, each stream already has a service, and a further SetService fails.
//
// The host panics if you set or remove the handler of a protocol of the node or of libp2p, as a GossipSub with its
// default ids would. Its Close only returns an error, because [Node.Close] closes the host.
//
// The rest is your program's duty:
//
//   - Check who is asking. On an open chain, anybody can become such a peer, and any other one reaches your handlers
//     until it is disconnected. On a chain with members, the holder of an invitation reaches them too.
//   - Give your streams deadlines, and limit what you read from them.
//   - End your GossipSub and wait for your handlers, because Node.Close does neither.
//   - Read or close each subscription to the EventBus, or it stalls libp2p, and with it the gossip and Node.Close.
//   - Do not close or reconfigure the host's Network, Peerstore or ConnManager, and open streams only through the host.
func (n *Node) Host() host.Host { return n.programHost }

// GossipSub starts a GossipSub for your program's topics on [Node.Host], which runs until ctx ends. You can call it before
// or after Run. Unlike a GossipSub that you start yourself, it goes on when a peer changes its address, or returns before
// its old connection has ended.
//
// id is a protocol id of your own, such as "/chat/meshsub/1.2.0", and each running GossipSub needs a different one. The
// options are those of [pubsub.NewGossipSub]. Avoid the names of the node's topics: blocks, transactions and finality. Only
// peers with the same id relay your messages, and the node does not search for such peers, so name one in [Config.Bootstrap].
func (n *Node) GossipSub(ctx context.Context, id protocol.ID, options ...pubsub.Option) (*pubsub.PubSub, error) {
	if id == "" || programhost.IsReserved(id) {
		return nil, fmt.Errorf("cannot start a GossipSub with the protocol id %q: use an id of your own, such as /chat/meshsub/1.2.0", id)
	}
	return p2p.NewProgramGossip(ctx, n.programHost, id, options...)
}
