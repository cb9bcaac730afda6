package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/p2p"
)

// missingAfter is how long a validator may be away before it counts as missing. A restart takes less.
const missingAfter = time.Minute

// findMissing sets Missing of the other validators.
func findMissing(n *Node, validators []Validator) {
	peers := map[string]p2p.Peer{}
	for _, p := range n.net.Peers() {
		peers[p.ID.String()] = p
	}
	var newest time.Time
	for _, v := range validators {
		newest = latest(newest, v.LastVote)
	}
	for i, v := range validators {
		if v.Address != n.key.address { // Finality.Silent is about this one
			validators[i].Missing = whyMissing(v.LastVote, peers[string(v.Address)], newest, n.started, n.cfg.Now())
		}
	}
}

// whyMissing returns why a validator seems not to work, or "". p is zero if the validator was never
// a peer. newest is the last vote of any validator. Nobody votes on an idle chain, so the age of a
// vote alone shows nothing. Neither does a missing connection, because votes come through other nodes.
func whyMissing(voted time.Time, p p2p.Peer, newest, started, now time.Time) string {
	seen := latest(voted, started)
	connected := p.Handshaked && p.DisconnectedAt.IsZero()
	if connected {
		seen = latest(seen, p.Connected)
	}
	switch {
	case newest.Sub(seen) > missingAfter,
		!connected && voted.IsZero() && !newest.IsZero() && now.Sub(started) > missingAfter:
		return fmt.Sprintf("it has not voted for %s, and others have", now.Sub(latest(voted, started)).Round(time.Second))
	case p.DisconnectedAt.After(voted) && now.Sub(p.DisconnectedAt) > missingAfter:
		return fmt.Sprintf("it disconnected %s ago, and has not voted since", now.Sub(p.DisconnectedAt).Round(time.Second))
	}
	return ""
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// lacksQuorum reports whether the validators that are not missing are too few for a decision.
func (f *Finality) lacksQuorum() bool {
	var present uint64
	for _, v := range f.Validators {
		if v.Missing == "" {
			present += v.Power
		}
	}
	return !f.Final.Validators.HasQuorum(present)
}
