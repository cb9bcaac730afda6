package finality

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// This file decides whom a round waits for (protocol §12.4, "Absent and slow validators"). It is policy, on which
// safety does not depend: a validator may skip a round at any time, and may notarize any timely block in round 0.

// quorumPatience is how much longer a round lasts while too few validators have voted in it.
const quorumPatience = 10 * roundTime

// SetActive makes the rounds adapt to who takes part: they stop waiting for absent validators, and wait longer
// for slow ones that a quorum needs. active reports whether a validator has voted in a recent decision.
func (d *Decision) SetActive(active func(chain.Address) bool) { d.active = active }

// isSilent reports whether another validator has not voted in this decision, and has either missed the recent
// ones too or had the time of a whole round.
func (d *Decision) isSilent(a chain.Address) bool {
	if d.active == nil || a == d.me || d.heard[a] {
		return false
	}
	return d.overdue || !d.active(a)
}

// absentPower returns the power of the silent validators. It is 0 if the others are no quorum, because no round
// can end without a silent validator then.
func (d *Decision) absentPower() (absent uint64) {
	for a, power := range d.validators {
		if d.isSilent(a) {
			absent += power
		}
	}
	if !d.validators.HasQuorum(d.validators.Total() - absent) {
		return 0
	}
	return absent
}

// lacksLeader reports whether the leader of the present round is absent.
func (d *Decision) lacksLeader() bool {
	return d.round > 0 && d.absentPower() > 0 && d.isSilent(d.validators.Owner(d.seq+d.round))
}

// canReachQuorum reports whether a block with so many notarizations can still get a quorum in the present round.
// Only round 0 leaves out the absent validators, or a liar could end each round at once and fill the disks with votes.
func (d *Decision) canReachQuorum(power uint64) bool {
	undecided := d.validators.Total() - d.rounds[d.round].notarizers
	if d.round == 0 {
		undecided -= d.absentPower()
	}
	return d.validators.HasQuorum(power + undecided)
}

// favourites returns the blocks that others have notarized in round 0 and that can still get a quorum, if this
// node's tip cannot.
func (d *Decision) favourites() (blocks []chain.Candidate) {
	if d.active == nil || d.round > 0 || d.canReachQuorum(0) {
		return nil
	}
	for _, s := range d.rounds[0].voteSets {
		if s.vote.Step != chain.Notarize || !d.canReachQuorum(s.power) {
			continue
		}
		if s.vote.Candidate() == d.tip {
			return nil
		}
		blocks = append(blocks, s.vote.Candidate())
	}
	return blocks
}

// roundEnd returns when the time of the present round is over, or zero. No round ends before a quorum has voted
// in it, so an earlier skip would only keep this node from finalizing the block that it has notarized.
func (d *Decision) roundEnd() time.Time {
	if d.active == nil || d.deadline.IsZero() {
		return d.deadline
	}
	if r := d.rounds[d.round]; r.voted(d.me, chain.Notarize) && !d.validators.HasQuorum(r.voters) {
		return d.deadline.Add(quorumPatience)
	}
	return d.deadline
}
