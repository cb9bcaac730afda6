package p2p

import (
	"sync/atomic"
)

// RPC is what happened to a message of pubsub's own protocol.
//
// Deprecated: Use MessageCount.
type RPC string

// The outcomes of an RPC.
//
// Deprecated: Use MessageCount.
const (
	RPCReceived RPC = "received"
	RPCSent     RPC = "sent"
	RPCDropped  RPC = "dropped"
)

// rpcCounts counts the messages of pubsub's own protocol.
type rpcCounts struct{ received, sent, dropped atomic.Uint64 }

// RPCs returns the numbers of messages of pubsub's own protocol.
//
// Deprecated: Use MessageCounts.
func (n *Network) RPCs() map[RPC]uint64 {
	c := &n.gossip.rpcs
	return map[RPC]uint64{RPCReceived: c.received.Load(), RPCSent: c.sent.Load(), RPCDropped: c.dropped.Load()}
}
