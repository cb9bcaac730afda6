package node

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// findMissing sets Missing of the other validators.
func findMissing(n *Node, validators []Validator, lapsed []chain.Address) {
	sightings := map[chain.Address]health.Sighting{}
	for _, p := range n.net.Peers() {
		sightings[n.addresses.of(p.ID)] = health.Sighting{Connected: p.Connected, Disconnected: p.DisconnectedAt, IsPeer: p.IsConnectedNode()}
	}
	times := health.Timeline{Started: n.started, Waiting: waitingSince(n), Now: n.cfg.Now()}
	// A node that waits for its link follows no votes, so its watch begins again afterwards.
	if n.whySlowLink() != "" {
		times.Started = times.Now
	} else if at := n.linkWasSlow.Load(); at != nil {
		times.Started = *at
	}
	for _, v := range validators {
		if v.LastVote.After(times.NewestVote) {
			times.NewestVote = v.LastVote
		}
	}
	for i, v := range validators {
		if v.Address == n.key.address { // Finality.Silent is about this one
			continue
		}
		if v.Address == ending.Address {
			validators[i].Missing = "it has no key, and too little power to end the ledger: vote to remove it, or end the ledger"
			continue
		}
		seen := sightings[v.Address]
		seen.Voted = v.LastVote
		seen.HasLapsed = slices.Contains(lapsed, v.Address)
		validators[i].Missing = times.WhyMissing(seen)
	}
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
