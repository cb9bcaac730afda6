package sync

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Where validators take turns, neither a claim nor the headers behind it cost anything. So one peer could keep a node
// waiting for ever, by sending a block now and then. There a claim yields to the word of the validators (protocol §12.3).

// mayBeFeigned reports whether all that speaks for a better chain costs nothing. A certificate would be a proof.
func (s *Syncer) mayBeFeigned(own chain.Head) bool {
	return s.cfg.Rules.Params.HasSchedule() && s.ledger.Certified().Height <= own.Final.Height
}

// isContradicted reports whether connected validators with more than a third of the power know no better chain than
// this node's. One of them is honest, so the node does not wait for a peer that claims more, although it still asks it.
func (s *Syncer) isContradicted(own chain.Head) bool {
	if !s.mayBeFeigned(own) {
		return false
	}
	var content []peer.ID
	for _, p := range s.net.Peers(func(theirs chain.Head) bool { return !theirs.Better(own) }) {
		if p.Online {
			content = append(content, p.ID)
		}
	}
	return s.includesHonest(content)
}

// includesHonest reports whether the validators among some peers have more than a third of the power.
func (s *Syncer) includesHonest(peers []peer.ID) bool {
	validators := s.ledger.Final().Validators
	var power uint64
	for _, id := range peers {
		power += validators[chain.Address(id.String())]
	}
	return power > validators.Total()/3
}
