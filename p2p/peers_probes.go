package p2p

import (
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/event"

	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// A probe is a host that connects only to ask something, usually with a temporary key. A new node fetches the genesis
// file or uses its invitation in this way, and doctor checks an address. A probe is listed while it is connected, but
// not afterwards, because it was never a peer and will not return.

func isProbeAgent(agent string) bool { return strings.HasPrefix(agent, ProbeAgent) }

// noteIdentified keeps that a host without a handshake has told libp2p that it is a probe.
func (n *Network) noteIdentified(e event.EvtPeerIdentificationCompleted) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.remotes[e.Peer]; r != nil && !r.handshaked && isProbeAgent(e.AgentVersion) {
		r.claimsProbe = true
	}
}

// isProbe reports whether a host has so far behaved like a probe. It is a stranger that has dialled this node, and
// either calls itself a probe, or has sent no status and caused no trouble. A host that was penalized or banned is
// never a probe, so that no agent can hide an offence. The caller holds mu.
func (r *remote) isProbe() bool {
	n := r.n
	isListed := slices.ContainsFunc(n.departed, func(d Peer) bool { return d.ID == r.ID })
	isKnown := isListed || n.found.Contains(r.ID) || n.cfg.Configured(r.ID)
	if isKnown || r.Direction == outbound {
		return false
	}
	record := n.reputation.Record(r.ID)
	isPenalty := func(e reputation.PeerEvent) bool { return e.Event == reputation.EventPenalized }
	if !record.BannedUntil.IsZero() || slices.ContainsFunc(record.Events, isPenalty) {
		return false
	}
	if r.claimsProbe {
		return true
	}
	isTrouble := func(e reputation.PeerEvent) bool { return e.Event != reputation.EventDisconnected }
	wasDisconnected := r.Reason != "" && r.Reason != reputation.ReasonClosed
	return !r.handshaked && !wasDisconnected && !slices.ContainsFunc(record.Events, isTrouble)
}

// ProbeAgent begins the agent of a host that connects with a temporary key, only to ask something (protocol §8).
// It begins with EphemeralAgent, because nobody should wait for such a host to return either.
const ProbeAgent = "lp2pnode-ephemeral/probe"
