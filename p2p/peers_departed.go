package p2p

import (
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// ephemeralListedFor is how long an ephemeral peer counts as absent. It cannot return once it has stopped.
const ephemeralListedFor = time.Minute

// isOutdated reports whether the disconnection of a peer of Peers no longer says that it is absent. That is so if mDNS has
// announced the peer since, because the nodes of a large LAN do not all connect, or if the peer was ephemeral. announced
// is the time of its last announcement. A peer that has caused trouble stays of interest.
func (p Peer) isOutdated(announced, now time.Time) bool {
	hasSlept := p.Reason == reputation.ReasonNoAnswer && p.Kind.HasStatus()
	isOrdinary := p.Reason == reputation.ReasonClosed || p.Reason == reputation.ReasonPruned || hasSlept
	hasCausedTrouble := slices.ContainsFunc(p.Events, func(e reputation.PeerEvent) bool {
		return e.Event == reputation.EventPenalized || e.Event == reputation.EventDropped
	})
	if p.DisconnectedAt.IsZero() || !isOrdinary || hasCausedTrouble {
		return false
	}
	isEphemeral := strings.HasPrefix(p.Agent, EphemeralAgent)
	return announced.After(p.DisconnectedAt) || isEphemeral && now.Sub(p.DisconnectedAt) > ephemeralListedFor
}

// IsOutdated reports whether a peer of Peers has disconnected in an ordinary way, and should no longer be shown as absent.
func (n *Network) IsOutdated(p Peer) bool {
	return p.isOutdated(n.discovery.LastAnnounced(p.ID), n.cfg.Now())
}
