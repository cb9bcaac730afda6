package client

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// voteSpread is how far apart the votes of one decision usually arrive.
const voteSpread = time.Second

// QuorumAfter is QuorumOf for the validators after a ballot.
func (v *Validators) QuorumAfter(b chain.Ballot, peers []Peer) (online, needed uint64) {
	next := chain.Validators{}
	for _, one := range v.Validators {
		next[one.Address] = one.Power
	}
	next[b.Validator] = b.Power
	return v.QuorumOf(next, peers)
}

// QuorumOf estimates how much voting power would be online if next were the validators, and returns
// the power that a final block would need. peers are those of the same node. A validator is online
// if it is not missing, and if it is connected or took part in the newest votes.
func (v *Validators) QuorumOf(next chain.Validators, peers []Peer) (online, needed uint64) {
	isOnline := map[chain.Address]bool{}
	for _, p := range peers {
		isOnline[chain.Address(p.ID)] = p.State == PeerConnected && !p.Reader
	}
	var newest time.Time
	for _, one := range v.Validators {
		if one.LastVote.After(newest) {
			newest = one.LastVote
		}
	}
	for _, one := range v.Validators {
		isOnline[one.Address] = one.isOnline(newest)
	}
	for address, power := range next {
		if isOnline[address] {
			online += power
		}
	}
	return online, chain.Quorum(next.Total())
}

// isOnline reports whether there is a sign that a validator works. newest is the last vote of any. Its age shows nothing,
// because nobody votes on an idle chain, and a validator behind another node has no other sign.
func (v Validator) isOnline(newest time.Time) bool {
	tookPart := !newest.IsZero() && newest.Sub(v.LastVote) <= voteSpread
	hasLeftSince := v.Disconnected.After(v.LastVote)
	return v.Missing == "" && (v.Connected || tookPart && !hasLeftSince)
}
