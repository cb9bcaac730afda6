package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// missingAfter is how long a validator may be away before it counts as missing. A restart takes less.
const missingAfter = time.Minute

// findMissing sets Missing of the other validators. Every message about an absent validator rests on it.
func findMissing(n *Node, validators []Validator) {
	peers, now, waiting := peersByAddress(n), n.cfg.Now(), waitingSince(n)
	var newest time.Time
	for _, v := range validators {
		newest = latest(newest, v.LastVote)
	}
	for i, v := range validators {
		if v.Address != n.key.address { // Finality.Silent is about this one
			p := peers[v.Address]
			validators[i].Missing = cmp.Or(whyMissing(v.LastVote, p, newest, n.started, now), whyAwaited(v.LastVote, p, waiting, n.started, now))
		}
	}
}

// peersByAddress returns the present and former peers.
func peersByAddress(n *Node) map[chain.Address]p2p.Peer {
	peers := map[chain.Address]p2p.Peer{}
	for _, p := range n.net.Peers() {
		peers[chain.Address(p.ID.String())] = p
	}
	return peers
}

// whyAwaited returns why a validator seems not to work although nobody else votes either, or "".
// waiting is when the first block came that is not final, or zero.
func whyAwaited(voted time.Time, p p2p.Peer, waiting, started, now time.Time) string {
	if waiting.IsZero() || !voted.Before(waiting) || now.Sub(latest(waiting, started, p.Connected)) <= missingAfter {
		return ""
	}
	return fmt.Sprintf("it has not voted for %s, and a block waits for its vote", now.Sub(latest(voted, started)).Round(time.Second))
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

// lacksQuorum reports whether the validators that are not missing are too few for a decision, even
// with some that are expected back.
func (f *Finality) lacksQuorum(back ...chain.Address) bool {
	var present uint64
	for _, v := range f.Validators {
		if v.Missing == "" || slices.Contains(back, v.Address) {
			present += v.Power
		}
	}
	return !f.Final.Validators.HasQuorum(present)
}

// describeMissing names the missing validators.
func (f *Finality) describeMissing() string {
	var missing []string
	for _, v := range f.Validators {
		if v.Missing != "" {
			missing = append(missing, string(v.Address))
		}
	}
	if len(missing) == 0 {
		return "no validator is known to be missing, but too few vote for one block"
	}
	return fmt.Sprintf("%d of %d validators do not vote: %s", len(missing), len(f.Validators), strings.Join(missing, ", "))
}

// validatorIDs returns the validators after the last final block.
func (n *Node) validatorIDs() (ids []peer.ID) {
	for address := range n.ledger.Final().Validators {
		if id, err := peer.Decode(string(address)); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}
