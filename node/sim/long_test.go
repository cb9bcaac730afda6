package sim

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// randomGroups divides the nodes into two to four random groups.
func (s *Sim) randomGroups() [][]int {
	groups := make([][]int, 2+s.rng.IntN(3))
	for i := range s.Nodes {
		g := s.rng.IntN(len(groups))
		groups[g] = append(groups[g], i)
	}
	return groups
}

// TestHundredNodesAgreeAfterRandomPartitions runs for an hour in the tier release.
func TestHundredNodesAgreeAfterRandomPartitions(t *testing.T) {
	tier.Need(t, tier.Long)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 100, Seed: 11, HashPower: unequal(20)})
		time.Sleep(2 * time.Minute)
		var took, ties []time.Duration
		var records []chain.Hash
		for time.Since(s.began) < tier.Size(0, 10*time.Minute, time.Hour) {
			records = append(records, s.Record(numbers(0, 100)...))
			groups := s.randomGroups()
			s.Partition(groups...)
			duration := 30*time.Second + time.Duration(s.rng.ExpFloat64()*float64(2*time.Minute))
			time.Sleep(duration / 2)
			for _, group := range groups {
				records = append(records, s.Record(group...))
			}
			time.Sleep(duration / 2)
			tips := len(s.Tips())
			s.Heal()
			after, tied := s.RequireOneTip(2 * interval)
			if took = append(took, after); tied > 0 {
				ties = append(ties, tied)
			}
			s.logf("%d groups for %v had %d tips; one tip after %v and a tie of %v, height %d", len(groups), duration.Round(time.Second), tips, after, tied, s.Height())
			time.Sleep(30*time.Second + time.Duration(s.rng.ExpFloat64()*float64(time.Minute)))
		}
		s.RequireOnce(records)
		s.CheckAll()
		slices.Sort(took)
		deepest := 0
		for _, n := range s.Nodes {
			deepest = max(deepest, n.follower.deepestReorg())
		}
		s.logf("%d partitions, one tip after %v in the median and %v at most, without ties: %v; height %d; the deepest reorg reverted %d blocks; %d records",
			len(took), took[len(took)/2], took[len(took)-1], ties, s.Height(), deepest, len(records))
	})
}

// TestNodesAgreeWhileHalfOfThemRestart stops half of the nodes every ten minutes, one after
// the other, and restarts them. Some of them lose power.
func TestNodesAgreeWhileHalfOfThemRestart(t *testing.T) {
	tier.Need(t, tier.Long)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 40, Seed: 12, HashPower: func(i int) float64 {
			if i%4 == 0 {
				return 3
			}
			return 0
		}})
		for time.Since(s.began) < tier.Size(0, 20*time.Minute, 2*time.Hour) {
			var away []*Node
			for _, i := range s.rng.Perm(len(s.Nodes))[:len(s.Nodes)/2] {
				n := s.Nodes[i]
				if away = append(away, n); s.rng.IntN(2) == 0 {
					s.Crash(n)
				} else {
					s.Leave(n)
				}
				time.Sleep(10 * time.Second)
			}
			for _, n := range away {
				s.Restart(n)
				time.Sleep(10 * time.Second)
			}
			took, tied := s.RequireOneTip(2 * interval)
			s.logf("one tip after %v and a tie of %v, height %d", took, tied, s.Height())
			time.Sleep(time.Until(time.Now().Truncate(10 * time.Minute).Add(10 * time.Minute)))
		}
		s.CheckAll()
	})
}

// TestDifficultyFollowsHashPower changes the hash power by a factor of 10, 100 or 1,000
// (protocol §6). No gap between blocks exceeds 120 intervals. After 2,000 intervals, the
// difficulty differs from its target by a factor of two at most.
func TestDifficultyFollowsHashPower(t *testing.T) {
	tier.Need(t, tier.Long)
	for _, factor := range []float64{10, 100, 1000} {
		for _, falls := range []bool{true, false} {
			t.Run(fmt.Sprintf("%g falls %v", factor, falls), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { changePower(t, factor, falls) })
			})
		}
	}
}

// changePower runs two miners. A third one, with factor times their hash power, joins or
// leaves.
func changePower(t *testing.T, factor float64, falls bool) {
	const steady = 10.0 // hashes per second of the first two miners
	with, without := ToyChain(steady*(1+factor)), ToyChain(steady)
	params, after := with, float64(without.InitialDifficulty)
	if !falls {
		params, after = without, float64(with.InitialDifficulty)
	}
	s := New(t, Config{Nodes: 3, Seed: uint64(factor), Latencies: simnet.OneLAN(), Chain: params, HashPower: powers(steady/2, steady/2, steady*factor)})
	strongest := s.Nodes[2]
	if !falls {
		s.Leave(strongest)
	}
	time.Sleep(200 * interval)
	changed := time.Now()
	if falls {
		s.Leave(strongest)
	} else {
		s.Restart(strongest)
	}
	time.Sleep(2000 * interval)
	s.RequireOneTip(2 * interval)
	gap, settled := s.settling(uint64(changed.UnixMilli()), after)
	last := s.difficultyNow()
	s.logf("×%g, falls %v: longest gap %.0f intervals, within a factor of two after %.0f intervals, %.2f of the target after 2,000",
		factor, falls, gap, settled, last/after)
	if gap > 120 {
		t.Errorf("want no gap over 120 intervals, got %.0f", gap)
	}
	if settled < 0 || settled > 2000 {
		t.Errorf("want a difficulty within a factor of two of %.0f at some time in 2000 intervals, got it after %.0f", after, settled)
	}
	if last < after/2 || last > 2*after {
		t.Errorf("want a difficulty within a factor of two of %.0f after 2000 intervals, got %.0f", after, last)
	}
	s.CheckAll()
}

// settling returns, in intervals, the longest gap between blocks after since, and when the
// average difficulty came within a factor of two of target.
func (s *Sim) settling(since uint64, target float64) (gap, settled float64) {
	headers := s.Nodes[0].headers()
	perInterval := float64(s.cfg.Chain.BlockIntervalMS)
	settled = -1
	for i, h := range headers {
		if h.Timestamp < since || i == 0 {
			continue
		}
		gap = max(gap, float64(h.Timestamp-headers[i-1].Timestamp)/perInterval)
		if d := mean(headers, i); settled < 0 && d > target/2 && d < target*2 {
			settled = float64(h.Timestamp-since) / perInterval
		}
	}
	return gap, settled
}

func (s *Sim) difficultyNow() float64 {
	headers := s.Nodes[0].headers()
	return mean(headers, len(headers)-1)
}

// mean returns the average difficulty of the ten blocks up to headers[last].
func mean(headers []chain.Header, last int) float64 {
	const blocks = 10
	first, sum := max(0, last+1-blocks), 0.0
	for _, h := range headers[first : last+1] {
		sum += float64(h.Difficulty)
	}
	return sum / float64(last+1-first)
}
