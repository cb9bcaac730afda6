package client

import (
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// voteSpread is how far apart the votes of one decision usually arrive.
	voteSpread = time.Second
	// silentAfter is how far a connected validator may fall behind the votes of the others.
	silentAfter = time.Minute
)

// QuorumAfter estimates the voting power that would be online after a ballot, and returns the power
// that a final block would need. peers are those of the same node. A validator is online if it
// took part in the newest votes, or if it is connected and has not fallen silent.
func (v *Validators) QuorumAfter(b chain.Ballot, peers []Peer) (online, needed uint64) {
	var newest time.Time
	for _, one := range v.Validators {
		if one.LastVote.After(newest) {
			newest = one.LastVote
		}
	}
	all := v.Validators
	if !slices.ContainsFunc(all, func(one Validator) bool { return one.Address == b.Validator }) {
		connected := slices.ContainsFunc(peers, func(p Peer) bool { return p.ID == string(b.Validator) && p.State == PeerConnected })
		all = append(slices.Clone(all), Validator{Address: b.Validator, Connected: connected})
	}
	var total uint64
	for _, one := range all {
		if one.Address == b.Validator {
			one.Power = b.Power
		}
		total += one.Power
		behind := newest.Sub(one.LastVote)
		votes := behind <= voteSpread && time.Since(newest) < silentAfter
		if votes || one.Connected && (behind <= silentAfter || one.LastVote.IsZero()) {
			online += one.Power
		}
	}
	return online, total*2/3 + 1
}
