package p2p

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// reservedPlaces is how many messages of a topic a known peer may have under validation although the topic has no free
// place. A block waits there for its transactions or its parent, so a peer that withholds them can occupy all shared places.
const reservedPlaces = 4

// isKnown reports whether a peer is a validator, or the operator has named it. Other identities cost nothing.
func (n *Network) isKnown(id peer.ID) bool {
	return n.cfg.Configured(id) || n.ledger.Final().Validators[chain.Address(id.String())] > 0
}

// peerCounts counts the messages of each peer that are under validation. It is safe for concurrent use.
type peerCounts struct {
	mu     sync.Mutex
	counts map[peer.ID]int // guarded by mu
}

// add changes the count of a peer, and returns it.
func (c *peerCounts) add(id peer.ID, change int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.counts[id] + change
	if count == 0 {
		delete(c.counts, id)
		return 0
	}
	if c.counts == nil {
		c.counts = map[peer.ID]int{}
	}
	c.counts[id] = count
	return count
}

// freePlaces returns how many more messages of a peer the node validates in a topic now.
func (g *gossip) freePlaces(t *topic, from peer.ID) int {
	free := int(t.maxChecks - t.validating.Load())
	if free < reservedPlaces && g.n.isKnown(from) {
		return max(free, reservedPlaces-t.byPeer.add(from, 0))
	}
	return free
}

// occupyPlace charges a message to its sender's rate and places, until release is called. The topic's own count has
// included the message since tracer.ValidateMessage, so that inspect also sees those whose check has not started yet.
func (g *gossip) occupyPlace(name string, from peer.ID) (release func()) {
	t := g.topics[name]
	t.byPeer.add(from, 1)
	t.limit(g.n.reputation.Limits(from)).Reserve() // This may exceed the limit, and inspect then removes what follows.
	return func() {
		t.byPeer.add(from, -1)
		t.validating.Add(-1)
	}
}
