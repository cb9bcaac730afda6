package peerwiring

import (
	"errors"
	"time"
)

// The ways in which a node finds a peer. They appear in the log and in the API.
const (
	FoundByMDNS      = "mdns"
	FoundByBootstrap = "bootstrap" // a bootstrap entry
	FoundByPeer      = "peer"      // another peer has named its address
	FoundByBook      = "book"      // the peer book
	FoundByInbound   = "inbound"   // it has dialled the node
	FoundByConnect   = "connect"   // the user has given its address to the running node
)

// ConnectError says why an address that the user has given to a running node has led to no peer.
type ConnectError struct{ Problem, Fix string }

func (e *ConnectError) Error() string { return e.Problem + "; " + e.Fix }

// ErrHungUp means that a peer has closed its connection before the handshake.
var ErrHungUp = errors.New("it has closed the connection")

// ProbeAgent begins the agent of a host that connects with a temporary key, only to ask something (protocol §8).
// It begins with p2p.EphemeralAgent, so that earlier releases do not wait for such a host to return either.
const ProbeAgent = "lp2pnode-ephemeral/probe"

// TopicCounts has the outcomes of a topic's validator since the start.
type TopicCounts struct {
	Accept, Reject uint64
	LastRejection  *Rejection // nil if Reject is 0
	Drops
}

// Drops counts the blocks of the topic that were not stored, although no peer is to blame.
type Drops struct {
	Dropped           uint64
	DroppedAfterRelay uint64 // these also count in Dropped and in TopicCounts.Accept
	LastDrop          *Drop  // nil if Dropped is 0
}

// Drop describes a block that was dropped.
type Drop struct {
	Reason string
	At     time.Time
}

// Rejection describes a gossip message that was rejected.
type Rejection struct {
	Rule  string
	Peer  string // the id of the sender
	Agent string // of the sender at that time
	At    time.Time
}
