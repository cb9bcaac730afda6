package finality

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// fourHonest returns a model of four honest validators with equal power.
func fourHonest(seed uint64, v variant) *model {
	m := &model{variant: v, rng: rand.New(rand.NewPCG(seed, 1)), validators: equalValidators(4), seq: 1 + seed, asksInTurn: true}
	m.decided, m.backdated = map[chain.Candidate]bool{}, map[chain.Candidate]bool{}
	m.addBlock()
	for range 4 {
		m.nodes = append(m.nodes, &modelNode{now: time.Unix(1e9, 0), blocks: map[chain.Candidate]bool{}})
	}
	m.restartAll()
	return m
}

// skipRounds lets validators skip rounds. The first has a block that the others lack.
func (m *model) skipRounds(nodes []*modelNode, rounds uint64) {
	for _, n := range nodes[1:] {
		clear(n.blocks)
		n.SetTip(chain.Candidate{})
	}
	for nodes[0].Round() < rounds {
		for _, n := range nodes {
			n.now = n.now.Add(maxRoundTimes * roundTime)
			for _, v := range n.inbox {
				m.hear(n, v)
			}
			n.inbox = nil
			m.vote(n, 1)
		}
	}
}

func (m *model) requireDecisionAfterRestart(t *testing.T, within time.Duration) {
	t.Helper()
	m.restartAll()
	if err := m.settle(); err != nil || m.took > within {
		t.Errorf("decision %d: want it within %v after the restart, got %v after %v", m.seq, within, err, m.took)
	}
}

func skipOf(i int, seq, round uint64) chain.Vote {
	return chain.NewVote(modelAddress(i), seq, round, chain.Skip, chain.Candidate{})
}

func TestSavedVotesDoNotGrowWithEmptyRounds(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		m := fourHonest(seed, variant{summarizes: true})
		m.skipRounds(m.nodes, 100)
		for _, n := range m.nodes {
			if len(n.disk.votes) > 2 {
				t.Errorf("want the votes of one round, got %d in round %d", len(n.disk.votes), n.Round())
			}
		}
		m.requireDecisionAfterRestart(t, 10*time.Second)
	}
}

func TestDecisionResumesAfterAnyNumberOfEmptyRounds(t *testing.T) {
	t.Parallel()
	for _, rounds := range []uint64{20, 8200, 1 << 40} {
		t.Run(fmt.Sprint(rounds), func(t *testing.T) {
			for seed := range uint64(8) {
				m := fourHonest(seed, variant{summarizes: true})
				for i, n := range m.nodes {
					at := rounds + m.rng.Uint64N(2)
					n.disk = modelDisk{Progress{Round: at}, []chain.Vote{skipOf(i, m.seq, at)}}
				}
				if seed%2 == 0 {
					m.nodes = m.nodes[:3] // the leader of some rounds stays off
				}
				m.requireDecisionAfterRestart(t, 10*time.Second)
			}
		})
	}
}

// TestValidatorThatMissedTheEmptyRoundsCatchesUp has three validators, so the late one is needed.
func TestValidatorThatMissedTheEmptyRoundsCatchesUp(t *testing.T) {
	t.Parallel()
	m := fourHonest(1, variant{summarizes: true})
	m.skipRounds(m.nodes[:3], 200)
	m.nodes[0].lies, m.nodes[0].saved = true, nil
	m.requireDecisionAfterRestart(t, 10*time.Second)
}

// TestValidatorDoesNotStayARoundAhead begins with a validator that has skipped a round just before the others
// notarized its block. They need that validator for a quorum, but it has no more than a third of the power.
func TestValidatorDoesNotStayARoundAhead(t *testing.T) {
	t.Parallel()
	const round, lag = 30, maxRoundTimes*roundTime + 200*time.Millisecond
	for _, powers := range [][]uint64{{1, 1, 1}, {333, 333, 333, 1}} {
		m := fourHonest(1, variant{summarizes: true})
		m.validators, m.nodes = chain.Validators{}, m.nodes[:3] // a fourth validator is off
		for i, power := range powers {
			m.validators[modelAddress(i)] = power
		}
		votes := []chain.Vote{skipOf(0, m.seq, round)}
		for i := range m.nodes {
			votes = append(votes, chain.NewVote(modelAddress(i), m.seq, round, chain.Notarize, m.blocks[0]))
		}
		for i, n := range m.nodes {
			n.disk.progress = Progress{Round: round}
			m.restart(i)
			for _, v := range votes {
				m.hear(n, v)
			}
			n.deadline, n.timedOut = n.now.Add(lag), i == 0
		}
		if err := m.settle(); err != nil || m.took > time.Second {
			t.Errorf("powers %v: want a decision within a second, got %v after %v", powers, err, m.took)
		}
	}
}

// TestLiarCannotHurryTheRounds has a liar notarize and skip in each round, while the clock stands still.
func TestLiarCannotHurryTheRounds(t *testing.T) {
	t.Parallel()
	const first = 30
	d, now := NewDecision(modelAddress(0), equalValidators(4), 1, always), time.Unix(1e9, 0)
	d.Resume(Progress{Round: first})
	for range 10 {
		for i := range 3 {
			d.count(chain.NewVote(modelAddress(i), 1, d.Round(), chain.Notarize, chain.Candidate{Block: chain.Hash{1}, Height: 1}))
		}
		d.count(skipOf(2, 1, d.Round()))
		for v, ok := d.Next(now); ok; v, ok = d.Next(now) {
			d.count(v)
		}
	}
	if d.Round() != first+1 {
		t.Errorf("want one round left early, got %d", d.Round()-first)
	}
}

// TestDecisionResumesFromAllSkips restores records as earlier releases wrote them.
func TestDecisionResumesFromAllSkips(t *testing.T) {
	t.Parallel()
	m := fourHonest(1, variant{})
	for i, n := range m.nodes {
		for round := range uint64(300) {
			n.saved = append(n.saved, skipOf(i, m.seq, round))
		}
	}
	m.requireDecisionAfterRestart(t, 10*time.Second)
}

func TestQuorumBehindAnOldFinalizeVoteSurvives(t *testing.T) {
	t.Parallel()
	if err := newModel(20168, variant{dates: true, summarizes: true}).run(); err != nil {
		t.Error(err)
	}
}

func TestUsualDecisionsHaveNoProgress(t *testing.T) {
	t.Parallel()
	d, now := NewDecision(modelAddress(0), equalValidators(1), 1, always), time.Unix(1e9, 0)
	for round := range uint64(summarizeFrom + 1) {
		d.Next(now)
		skip := skipOf(0, 1, round)
		p, votes := d.Durable(skip)
		if all := round < summarizeFrom; all != (p == Progress{}) || all != (len(votes) == int(round)+1) {
			t.Errorf("round %d: got %+v and %d votes", round, p, len(votes))
		}
		d.Restore(skip)
	}
}
