package finality

import (
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// voter is validator 0 of four, whose tip is block 1. Validator 3 leads round 1.
type voter struct {
	*Decision
	t   *testing.T
	now time.Time
}

// newVoter returns a voter for which some validators have missed the recent decisions.
func newVoter(t *testing.T, silent ...int) *voter {
	validators, seq := equalValidators(4), uint64(1)
	for validators.Owner(seq+1) != modelAddress(3) {
		seq++
	}
	v := &voter{NewDecision(modelAddress(0), validators, seq, always), t, time.Unix(1e9, 0)}
	v.SetActive(func(a chain.Address) bool {
		return !slices.ContainsFunc(silent, func(i int) bool { return a == modelAddress(i) })
	})
	v.SetTip(blockNumber(1))
	return v
}

// hears counts votes of round 0.
func (v *voter) hears(step chain.VoteStep, c chain.Candidate, from ...int) {
	for _, i := range from {
		v.count(chain.NewVote(modelAddress(i), v.seq, 0, step, c))
	}
}

// casts checks the steps of the votes that are due, and returns the last vote.
func (v *voter) casts(want ...chain.VoteStep) (last chain.Vote) {
	v.t.Helper()
	var got []chain.VoteStep
	for vote, due := v.Next(v.now); due; vote, due = v.Next(v.now) {
		v.count(vote)
		got, last = append(got, vote.Step), vote
	}
	if !slices.Equal(got, want) {
		v.t.Fatalf("want the votes %v, got %v, and round %d", want, got, v.Round())
	}
	return last
}

func TestRoundsDoNotWaitForASilentValidator(t *testing.T) {
	v := newVoter(t, 3)
	v.casts(chain.Notarize)
	v.hears(chain.Notarize, blockNumber(2), 1)
	v.casts(chain.Skip)
	v.hears(chain.Skip, chain.Candidate{}, 1, 2)
	v.casts(chain.Skip) // of the round that it leads
}

func TestOneVoteBringsASilentValidatorBack(t *testing.T) {
	v := newVoter(t, 3)
	v.casts(chain.Notarize)
	v.hears(chain.Skip, chain.Candidate{}, 1, 2, 3)
	v.casts()
	if v.Round() != 1 {
		t.Errorf("want to wait for the leader of round 1, got round %d", v.Round())
	}
}

func TestValidatorThatHasJustFailedCostsOneTimeout(t *testing.T) {
	v := newVoter(t)
	v.casts(chain.Notarize)
	v.hears(chain.Notarize, blockNumber(2), 1, 2)
	v.casts()
	v.now = v.now.Add(roundTime)
	v.hears(chain.Skip, chain.Candidate{}, 1, 2)
	v.casts(chain.Skip, chain.Skip)
}

func TestRoundWaitsForASlowValidatorThatTheQuorumNeeds(t *testing.T) {
	v := newVoter(t, 2, 3)
	v.hears(chain.Notarize, blockNumber(1), 1)
	v.casts(chain.Notarize)
	v.now = v.now.Add(4 * roundTime)
	v.casts()
	v.hears(chain.Notarize, blockNumber(1), 2)
	v.casts(chain.Finalize, chain.Skip)
}

func TestRoundWithoutAQuorumIsSkippedInTheEnd(t *testing.T) {
	v := newVoter(t)
	v.casts(chain.Notarize)
	v.now = v.Deadline()
	v.casts(chain.Skip)
}

func TestValidatorGivesUpItsTipOnlyIfThatCannotWin(t *testing.T) {
	for want, v := range map[chain.Candidate]*voter{blockNumber(1): newVoter(t), blockNumber(2): newVoter(t, 3)} {
		v.hears(chain.Notarize, blockNumber(2), 1)
		if got := v.casts(chain.Notarize); got.Candidate() != want {
			t.Errorf("want a vote for %v, got %v", want, got)
		}
	}
}

func TestAdaptiveValidatorsDecideOnOneBlock(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	for seed := range tier.Size[uint64](300, 10_000, 50_000) {
		m := newModel(seed, variant{adapts: true, dates: seed%2 == 0, summarizes: seed%5 == 0})
		if err := m.run(); err != nil {
			t.Fatalf("schedule %d: %v", seed, err)
		}
		if a := m.accused(); a != "" {
			t.Fatalf("schedule %d: the honest validator %s contradicted itself", seed, a)
		}
	}
}
