package node

import "github.com/libp2p/go-libp2p/core/host"

// Host returns the node's libp2p host, on which your program can serve and open streams of its own protocols. You can
// set handlers before Run, and dial once the node is [Node.Ready].
//
// For topics of your own, start a second GossipSub under a protocol id of your own, and avoid the names of the node's
// topics: blocks, transactions and finality. Only peers that do the same relay your messages, and the node does not
// search for such peers, so name one in [Config.Bootstrap].
//
//	gossip, err := pubsub.NewGossipSub(ctx, n.Host(), pubsub.WithGossipSubProtocols(
//		[]protocol.ID{"/chat/meshsub/1.2.0"},
//		func(f pubsub.GossipSubFeature, _ protocol.ID) bool {
//			return pubsub.GossipSubDefaultFeatures(f, pubsub.GossipSubID_v12)
//		}))
//
// The node's bans and member list apply to all connections, and the node disconnects a peer that is neither a node of
// its chain, a reader nor a guest. Your protocols together may have 16 streams in each direction with a peer, so that
// they never use up the node's. For that, each stream already has a service, and a further SetService fails.
//
// The host panics if you set or remove the handler of a protocol of the node or of libp2p, as a GossipSub with its
// default ids would. Its Close only returns an error, because [Node.Close] closes the host.
//
// The rest is your program's duty:
//
//   - Check who is asking. Anybody can reach your handlers on an open chain, and the holder of an invitation can on
//     one with members.
//   - Give your streams deadlines, and limit what you read from them.
//   - End your GossipSub and wait for your handlers, because Node.Close does neither.
//   - Read or close each subscription to the EventBus, or it stalls libp2p, and with it the gossip and Node.Close.
//   - Do not close or reconfigure the host's Network, Peerstore or ConnManager, and open streams only through the host.
func (n *Node) Host() host.Host { return n.programHost }
