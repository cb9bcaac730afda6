package p2p

import "time"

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

// BlocksTopic returns the outcomes of the validator of the topic blocks.
func (n *Network) BlocksTopic() TopicCounts { return n.gossip.blockCounts() }
