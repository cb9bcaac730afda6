// Package finality makes decisions of the validators (protocol §12.4): what one of them votes
// for, when a block is final, and what nodes answer to each other about it.
//
// The package is pure. Its caller has the clock, the keys, the disk and the network.
//
// The API of this package may change in any release.
package finality

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// roundTime is how long round 0 lasts before a validator skips it. Later rounds last longer,
// up to maxRoundTimes of it. After a restart, the times begin again with roundTime.
const (
	roundTime     = 500 * time.Millisecond
	maxRoundTimes = 21
	longRound     = 4 // from which on a validator follows the skips of others
)

// maxVotes is how many blocks one validator can vote for in the same step and round. A vote
// for a block that has a quorum always counts (protocol §12.7).
const maxVotes = 2

// Decision is one decision as one node sees it. It is not safe for concurrent use.
//
// After every change, the caller takes votes from Next until there is none. It signs each,
// saves what Durable returns for it, adds it, and only then publishes it.
type Decision struct {
	me         chain.Address
	validators chain.Validators
	seq        uint64
	executed   func(chain.Candidate) bool
	timely     func(chain.Candidate) bool // nil: every block is
	active     func(chain.Address) bool   // nil: rounds do not adapt to who takes part

	summarizeFrom uint64   // the constant, except in tests
	resumed       Progress // from before a restart, or zero
	restored      uint64   // the last round in which this node had voted then

	tip         chain.Candidate // of this node's best chain
	round       uint64
	deadline    time.Time              // when the round's time is over; zero before the first vote
	timedOut    bool                   // the round's time is over
	hurried     bool                   // followsSkip has ended the round before this one
	began       time.Time              // when the first vote was counted, or zero
	overdue     bool                   // roundTime has passed since then
	heard       map[chain.Address]bool // the validators with a counted vote
	rounds      map[uint64]round
	certificate *chain.Certificate
	evidence    [][2]chain.Vote
}

// round has the votes of one round.
type round struct {
	voteSets   []*voteSet
	voters     uint64 // power of those who voted
	notarizers uint64 // power of those who voted to notarize a block
}

// voteSet has the votes of a round that sign the same bytes.
type voteSet struct {
	vote       chain.Vote // without From and Signature
	signatures map[chain.Address]chain.Signature
	power      uint64
	quorum     bool
}

// NewDecision returns the decision with number seq, which the validators make. me is empty, or
// not among them, at a node that does not vote. executed reports whether this node has executed
// a block that stands on the last final one and above it, and whose Next is right.
func NewDecision(me chain.Address, validators chain.Validators, seq uint64, executed func(chain.Candidate) bool) *Decision {
	return &Decision{
		me: me, validators: validators, seq: seq, executed: executed, summarizeFrom: summarizeFrom,
		heard: map[chain.Address]bool{}, rounds: map[uint64]round{},
	}
}

// SetTimely sets the rule for dates (protocol §12.4). timely reports whether this node had a block by
// its timestamp + chain.Params.MaxBehindMS. Without it, the node's votes vouch for no date.
func (d *Decision) SetTimely(timely func(chain.Candidate) bool) { d.timely = timely }

// SetTip sets the tip of this node's best chain, which is zero while it has no block above the
// last final one.
func (d *Decision) SetTip(c chain.Candidate) { d.tip = c }

// Round returns the round that this node is in.
func (d *Decision) Round() uint64 { return d.round }

// Certificate returns the proof of the decision, or nil while there is none.
func (d *Decision) Certificate() *chain.Certificate { return d.certificate }

// Evidence returns two votes of each validator that contradicted itself, in ascending order of
// their canonical bytes. New pairs are appended.
func (d *Decision) Evidence() [][2]chain.Vote { return d.evidence }

// Deadline returns when Next must be called again even if nothing happens, or zero.
func (d *Decision) Deadline() time.Time {
	if d.timedOut || d.certificate != nil {
		return time.Time{}
	}
	return d.roundEnd()
}

// AddVote counts a vote whose signature is valid. The error matches chain.ErrKnown if it was
// counted before, and chain.ErrPolicy if protocol §12.7 says to ignore it.
func (d *Decision) AddVote(v chain.Vote) error { return d.addVote(v, 1) }

// AddAnswered is AddVote for a vote in a peer's answer. It also counts the skips of as many later
// rounds as an answer holds: after a restart, each validator has only its own, and no quorum.
func (d *Decision) AddAnswered(v chain.Vote) error {
	if v.Step == chain.Skip {
		return d.addVote(v, MaxLines)
	}
	return d.addVote(v, 1)
}

// addVote counts a vote that is at most so many rounds ahead.
func (d *Decision) addVote(v chain.Vote, ahead uint64) error {
	switch {
	case v.Seq != d.seq:
		return fmt.Errorf("%w: a vote of decision %d, not %d", chain.ErrPolicy, v.Seq, d.seq)
	case d.validators[v.From] == 0:
		return fmt.Errorf("%w: %s is not a validator of decision %d", chain.ErrPolicy, v.From, d.seq)
	case v.Round > d.round+ahead:
		return fmt.Errorf("%w: a vote of round %d, but this node is in round %d", chain.ErrPolicy, v.Round, d.round)
	}
	r := d.rounds[v.Round]
	switch s := r.voteSet(v.Step, v.Candidate()); {
	case s.has(v.From):
		return chain.ErrKnown
	case (s == nil || !s.quorum) && r.votesWithoutQuorum(v.From, v.Step) >= maxVotes:
		return fmt.Errorf("%w: %s has voted for %d other blocks in round %d", chain.ErrPolicy, v.From, maxVotes, v.Round)
	}
	d.count(v)
	return nil
}

// AddQuorum counts votes that were checked with Certificate.VerifyStep, whatever else their
// senders said.
func (d *Decision) AddQuorum(step chain.VoteStep, c *chain.Certificate) {
	if c.Seq != d.seq {
		return
	}
	for _, from := range slices.Sorted(maps.Keys(c.Signatures)) {
		v := chain.NewVote(from, c.Seq, c.Round, step, c.Candidate())
		v.Signature = c.Signatures[from]
		d.count(v)
	}
}

// Restore counts votes that this node saved before it was restarted: its own ones and their
// basis. Call it before the node casts a vote.
func (d *Decision) Restore(votes ...chain.Vote) {
	for _, v := range votes {
		if v.Seq != d.seq || d.validators[v.From] == 0 {
			continue
		}
		if v.From == d.me && !d.rounds[v.Round].voted(d.me, v.Step) {
			d.restored = max(d.restored, v.Round)
		}
		d.count(v)
	}
}

func (d *Decision) count(v chain.Vote) {
	r := d.rounds[v.Round]
	same := r.voteSet(v.Step, v.Candidate())
	if same.has(v.From) {
		return
	}
	d.heard[v.From] = true
	power := d.validators[v.From]
	if !r.voted(v.From, chain.Notarize, chain.Finalize, chain.Skip) {
		r.voters += power
	}
	if v.Step == chain.Notarize && !r.voted(v.From, chain.Notarize) {
		r.notarizers += power
	}
	for _, s := range r.voteSets {
		if s.has(v.From) {
			d.addEvidence(v, s.voteOf(v.From))
		}
	}
	if same == nil {
		same = &voteSet{vote: v, signatures: map[chain.Address]chain.Signature{}}
		same.vote.From, same.vote.Signature = "", chain.Signature{}
		r.voteSets = append(r.voteSets, same)
	}
	same.signatures[v.From] = v.Signature
	same.power += power
	same.quorum = d.validators.HasQuorum(same.power)
	d.rounds[v.Round] = r
	if v.Step == chain.Finalize && same.quorum && d.certificate == nil {
		d.certificate = same.certificate()
	}
}

// addEvidence keeps two votes as evidence if they are the first of their sender that contradict
// each other.
func (d *Decision) addEvidence(v, o chain.Vote) {
	known := func(e [2]chain.Vote) bool { return e[0].From == v.From }
	if !v.Contradicts(&o) || slices.ContainsFunc(d.evidence, known) {
		return
	}
	if bytes.Compare(v.Canonical(), o.Canonical()) > 0 {
		v, o = o, v
	}
	d.evidence = append(d.evidence, [2]chain.Vote{v, o})
}

// voteSet returns the votes of a step for a block, or nil.
func (r round) voteSet(step chain.VoteStep, c chain.Candidate) *voteSet {
	for _, s := range r.voteSets {
		if s.vote.Step == step && s.vote.Candidate() == c {
			return s
		}
	}
	return nil
}

// quorum returns the votes of a step that have a quorum, or nil.
func (r round) quorum(step chain.VoteStep) *voteSet {
	for _, s := range r.voteSets {
		if s.vote.Step == step && s.quorum {
			return s
		}
	}
	return nil
}

// voted reports whether a validator has voted for one of the steps.
func (r round) voted(from chain.Address, steps ...chain.VoteStep) bool {
	return slices.ContainsFunc(r.voteSets, func(s *voteSet) bool { return slices.Contains(steps, s.vote.Step) && s.has(from) })
}

// votesWithoutQuorum returns for how many blocks without a quorum a validator has voted in a step.
func (r round) votesWithoutQuorum(from chain.Address, step chain.VoteStep) (n int) {
	for _, s := range r.voteSets {
		if s.vote.Step == step && !s.quorum && s.has(from) {
			n++
		}
	}
	return n
}

// has reports whether a validator's vote is in the set. s may be nil.
func (s *voteSet) has(from chain.Address) bool {
	if s == nil {
		return false
	}
	_, signed := s.signatures[from]
	return signed
}

// voteOf returns the vote of a validator that is in the set.
func (s *voteSet) voteOf(from chain.Address) chain.Vote {
	v := s.vote
	v.From, v.Signature = from, s.signatures[from]
	return v
}

func (s *voteSet) certificate() *chain.Certificate {
	return &chain.Certificate{
		Block: s.vote.Block, Height: s.vote.Height, Next: s.vote.Next, Round: s.vote.Round, Seq: s.vote.Seq,
		Signatures: maps.Clone(s.signatures),
	}
}

// Notarized returns the block of the latest round that has a quorum of notarizations. The best
// chain must contain it (protocol §12.6).
func (d *Decision) Notarized() (chain.Candidate, bool) {
	s := d.notarizedBefore(math.MaxUint64)
	if s == nil {
		return chain.Candidate{}, false
	}
	return s.vote.Candidate(), true
}

// notarizedBefore returns the quorum of notarizations of the latest round before this one that
// has one, or nil.
func (d *Decision) notarizedBefore(end uint64) (latest *voteSet) {
	for n, r := range d.rounds {
		if n < end && (latest == nil || n > latest.vote.Round) {
			latest = cmp.Or(r.quorum(chain.Notarize), latest)
		}
	}
	return latest
}

// Basis returns the votes of others that must be saved with a vote of this node: the quorum of
// notarizations behind a finalize vote. Without them it could not show, after a restart, why
// it may no longer skip the round.
func (d *Decision) Basis(v chain.Vote) (votes []chain.Vote) {
	s := d.rounds[v.Round].voteSet(chain.Notarize, v.Candidate())
	if v.Step != chain.Finalize || s == nil {
		return nil
	}
	for _, from := range slices.Sorted(maps.Keys(s.signatures)) {
		if from != d.me {
			votes = append(votes, s.voteOf(from))
		}
	}
	return votes
}

// OwnVotes returns the counted votes of this node, each after its Basis.
func (d *Decision) OwnVotes() []chain.Vote { return d.ownVotes(func(*voteSet) bool { return true }) }

func (d *Decision) ownVotes(match func(*voteSet) bool) (votes []chain.Vote) {
	for _, s := range d.voteSets(slices.Sorted(maps.Keys(d.rounds)), func(s *voteSet) bool { return s.has(d.me) && match(s) }) {
		own := s.voteOf(d.me)
		votes = append(append(votes, d.Basis(own)...), own)
	}
	return votes
}

// Next returns the vote that this node must cast now, unsigned, or false if there is none. It
// applies the rules of protocol §12.4 and enters later rounds.
func (d *Decision) Next(now time.Time) (chain.Vote, bool) {
	for d.certificate == nil {
		d.updateTime(now)
		if v, ok := d.vote(); ok {
			return v, true
		}
		if !d.enterNextRound(now) {
			break
		}
	}
	return chain.Vote{}, false
}

func (d *Decision) updateTime(now time.Time) {
	if len(d.rounds) == 0 {
		return
	}
	if d.began.IsZero() {
		d.began, d.deadline = now, now.Add(roundTime)
	}
	d.overdue = now.Sub(d.began) >= roundTime
	d.timedOut = d.timedOut || !now.Before(d.roundEnd())
}

// vote applies rules 1 to 3 to the present round.
func (d *Decision) vote() (chain.Vote, bool) {
	if d.validators[d.me] == 0 {
		return chain.Vote{}, false
	}
	r := d.rounds[d.round]
	if r.quorum(chain.Skip) != nil && d.rounds[d.round+1].quorum(chain.Skip) != nil {
		return chain.Vote{}, false // the node catches up, and each vote would cost a sync of the disk
	}
	if !r.voted(d.me, chain.Notarize) {
		for _, c := range d.proposals() {
			if d.allowed(c) && d.executed(c) {
				return d.newVote(chain.Notarize, c), true
			}
		}
	}
	if r.voted(d.me, chain.Finalize, chain.Skip) {
		return chain.Vote{}, false
	}
	if s := r.quorum(chain.Notarize); s != nil && d.executed(s.vote.Candidate()) {
		return d.newVote(chain.Finalize, s.vote.Candidate()), true
	}
	hopeless := d.isSplit() || d.lacksLeader()
	if hopeless || d.timedOut || d.isLate() {
		return d.newVote(chain.Skip, chain.Candidate{}), true
	}
	return chain.Vote{}, false
}

func (d *Decision) newVote(step chain.VoteStep, c chain.Candidate) chain.Vote {
	return chain.NewVote(d.me, d.seq, d.round, step, c)
}

// proposals returns the blocks that this node may notarize in the present round if they are
// allowed and executed. It prefers the first.
func (d *Decision) proposals() (blocks []chain.Candidate) {
	if d.round > 0 {
		if leader := d.validators.Owner(d.seq + d.round); leader != d.me {
			for _, s := range d.rounds[d.round].voteSets {
				if s.vote.Step == chain.Notarize && s.has(leader) {
					blocks = append(blocks, s.vote.Candidate())
				}
			}
			return blocks
		}
	}
	if s := d.notarizedBefore(d.round); s != nil {
		return []chain.Candidate{s.vote.Candidate()}
	}
	if d.tip != (chain.Candidate{}) {
		return append(d.favourites(), d.tip)
	}
	return nil
}

// allowed reports whether a block can be notarized in the present round without endangering
// a decision that an earlier round may have made. A block with an earlier quorum need not be
// timely: that quorum has vouched for its date, and no other block may be possible.
func (d *Decision) allowed(c chain.Candidate) bool {
	from := d.skippedFrom()
	for n, r := range d.rounds {
		if s := r.voteSet(chain.Notarize, c); s != nil && s.quorum && from <= n+1 && n < d.round {
			return true
		}
	}
	return from == 0 && (d.timely == nil || d.timely(c))
}

// isSplit reports whether no block can reach a quorum of notarizations in the present round,
// no matter how the remaining validators vote.
func (d *Decision) isSplit() bool {
	r := d.rounds[d.round]
	var most uint64
	for _, s := range r.voteSets {
		if s.vote.Step == chain.Notarize {
			most = max(most, s.power)
		}
	}
	return !d.canReachQuorum(most)
}

// isLate reports whether this node need not wait for the end of the present round: more than a third
// of the power has skipped it, and has skipped the next one too or the round is a long one.
func (d *Decision) isLate() bool {
	skipped := func(n uint64) bool {
		s := d.rounds[n].voteSet(chain.Skip, chain.Candidate{})
		return s != nil && 3*s.power > d.validators.Total()
	}
	return skipped(d.round) && (skipped(d.round+1) || d.round >= longRound)
}

// followsSkip reports whether a validator has skipped the present round, which is a long one, and this node has
// nothing more to say in it. That validator leaves the round with a quorum of notarizations. If the others waited
// for their own time, it could be a whole round ahead in each later one, and never finalize with them.
// It never holds twice in a row, or a liar could run through the rounds and fill the disk with votes.
func (d *Decision) followsSkip() bool {
	r := d.rounds[d.round]
	return d.round >= longRound && !d.hurried && r.voteSet(chain.Skip, chain.Candidate{}) != nil && r.voted(d.me, chain.Finalize, chain.Skip)
}

// enterNextRound applies rule 4.
func (d *Decision) enterNextRound(now time.Time) bool {
	r := d.rounds[d.round]
	ahead := 3*d.rounds[d.round+1].voters > d.validators.Total() || d.followsSkip()
	if r.quorum(chain.Skip) == nil && (r.quorum(chain.Notarize) == nil || !d.timedOut && !ahead) {
		return false
	}
	d.hurried = !d.timedOut && r.quorum(chain.Skip) == nil && d.followsSkip()
	d.round++
	d.deadline = now.Add(roundTime * time.Duration(min(d.round-min(d.round, d.restored)+1, maxRoundTimes)))
	d.timedOut = false
	return true
}
