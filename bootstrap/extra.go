package bootstrap

import (
	mrand "math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A node dials every peer that it knows until it has enough, so a class is fully connected and a lecture hall is not.
//
// Two parts of a large network that were separated may each have enough peers. To let them meet, a node with enough peers
// keeps one extra connection to a random peer, and replaces it from time to time. The pause can be long, because all
// nodes do this and one connection joins the parts.
const (
	enoughPeers   = 32 // announced or connected; a node with the profile pi prunes its connections to a few more
	minExtraPause = time.Minute
	maxExtraPause = 20 * time.Minute
)

// extraConnection is the state of a node's extra connection.
type extraConnection struct {
	current peer.ID   // or ""
	next    peer.ID   // was dialled to replace current, and has no handshake yet; or ""
	due     time.Time // of the next dial
}

// postpone schedules the next dial. That never depends on the arrival of a peer, or all nodes would dial a newcomer at once.
func (e *extraConnection) postpone(now time.Time) {
	e.due = now.Add(minExtraPause + mrand.N(maxExtraPause-minExtraPause))
}

func (c *Connector) hasEnoughPeers() bool { return len(c.outbound) >= maxOutbound && c.isInCrowd() }

// otherDialLimit returns how many peers that are not required may be dialled at once. In a crowd, a dial that has filled
// an outbound slot is not replaced, or a dozen would still be under way when the last slot is filled.
func (c *Connector) otherDialLimit() int {
	if c.isInCrowd() {
		return maxOtherDials - len(c.outbound)
	}
	return maxOtherDials
}

// isInCrowd reports whether enoughPeers are announced or connected, or may soon be. The other peers of the book do not count, because a
// small class may remember many that have left.
func (c *Connector) isInCrowd() bool {
	if time.Now().Before(c.round.censusEnds) {
		return true
	}
	present := len(c.onlyNodes(c.host.Network().Peers()))
	for id, p := range c.book.peers {
		if present >= enoughPeers {
			break
		}
		if p.isAnnouncedNode() && !c.connected(id) {
			present++
		}
	}
	return present >= enoughPeers
}

// chooseDials returns those of the due peers that the node dials now. With enough peers, these are the required ones, the anchors,
// sometimes one for the extra connection, and the distant ones for as long as the node has few of them.
func (c *Connector) chooseDials(due []*knownPeer, now time.Time) []*knownPeer {
	isExtraDue := !now.Before(c.extra.due)
	if isExtraDue {
		c.extra.postpone(now)
	}
	if !c.hasEnoughPeers() {
		return due
	}
	var chosen, distant, others []*knownPeer
	lacksDistantPeers := c.lacksDistantPeers()
	for _, p := range due {
		switch {
		case p.hasPriority():
			chosen = append(chosen, p)
		case lacksDistantPeers && c.isDistant(p.ID):
			distant = append(distant, p)
		case isExtraDue && !c.cfg.Network.Banned(p.ID):
			others = append(others, p)
		}
	}
	if len(others) > 0 {
		p := others[mrand.N(len(others))]
		c.extra.next = p.ID
		chosen = append(chosen, p)
	}
	// A server that was just lost must not wait behind the classmates of last week. The others take turns, by dialOrder.
	slices.SortStableFunc(distant, func(a, b *knownPeer) int { return trueFirst(now.Sub(a.Seen) < longWait, now.Sub(b.Seen) < longWait) })
	return append(chosen, distant...)
}

// noteFailure lets another peer be tried at once if the extra dial has failed, so that absent peers do not delay a meeting.
func (e *extraConnection) noteFailure(id peer.ID, now time.Time) {
	if id == e.next {
		e.next = ""
		e.due = now
	}
}

// replaceExtra closes the previous extra connection once the next one has its handshake.
func (c *Connector) replaceExtra(handshaked []peer.ID) {
	e := &c.extra
	if !slices.Contains(handshaked, e.current) { // A later connection with that peer has another reason.
		e.current = ""
	}
	if !slices.Contains(handshaked, e.next) {
		if p := c.book.peers[e.next]; p == nil || p.idle() { // It has closed the connection, or was never dialled.
			e.next = ""
		}
		return
	}
	if e.current != "" && !c.isNeeded(e.current) {
		_ = c.host.Network().ClosePeer(e.current) // The connection is gone even after an error.
	}
	e.current = e.next
	e.next = ""
}

// isNeeded reports whether a peer has an outbound slot, or is an anchor, a bootstrap peer, a validator or a relay in use.
func (c *Connector) isNeeded(id peer.ID) bool {
	// The first three are protected from pruning, and so is a relay at which this node has a reservation.
	if c.host.ConnManager().IsProtected(id, "") || slices.Contains(c.cfg.Validators(), id) {
		return true
	}
	return slices.ContainsFunc(c.host.Network().Conns(), func(conn network.Conn) bool { return relayOf(conn.RemoteMultiaddr()) == id })
}
