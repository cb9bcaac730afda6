package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// finalWait returns how long the blocks of all nodes took until they were final, at a
// percentile.
func finalWait(s *Sim, percent int) time.Duration {
	var waits []time.Duration
	for _, n := range s.Nodes {
		waits = append(waits, n.follower.finalWaits()...)
	}
	slices.Sort(waits)
	return waits[len(waits)*percent/100]
}

// chainEvery is ToyChain with another block interval, for a hash power of 40.
func chainEvery(interval time.Duration) chain.Params {
	p := ToyChain(40)
	p.BlockIntervalMS = uint64(interval.Milliseconds())
	p.InitialDifficulty = uint64(max(1, 40*interval.Seconds()))
	return p
}

// TestBlocksBecomeFinalAtOnce measures the time from the adoption of a block until it is final,
// in a virtual time in which only the network takes any.
func TestBlocksBecomeFinalAtOnce(t *testing.T) {
	lan, regions := simnet.OneLAN(), simnet.FiveRegions()
	for _, c := range []struct {
		name       string
		validators int
		silent     int
		bad        []Behaviour
		latencies  simnet.Latencies
		interval   time.Duration
		most       time.Duration // at the median
	}{
		{"4 on a LAN", 4, 0, nil, lan, interval, 5 * time.Millisecond},
		{"7 on a LAN", 7, 0, nil, lan, time.Second, 5 * time.Millisecond},
		{"4 on a LAN, one silent", 4, 1, nil, lan, time.Second, 5 * time.Millisecond},
		{"7 on a LAN, one silent", 7, 1, nil, lan, time.Second, 5 * time.Millisecond},
		{"4 on a LAN, one lies", 3, 0, []Behaviour{LyingValidators()}, lan, time.Second, 5 * time.Millisecond},
		{"7 on a LAN, one lies", 6, 0, []Behaviour{LyingValidators()}, lan, time.Second, 5 * time.Millisecond},
		{"4 on a LAN, five blocks a second", 4, 0, nil, lan, 200 * time.Millisecond, 5 * time.Millisecond},
		{"4 in five regions", 4, 0, nil, regions, interval, 250 * time.Millisecond},
		{"4 in five regions, one silent", 4, 1, nil, regions, time.Second, 250 * time.Millisecond},
		{"4 in five regions, one lies", 3, 0, []Behaviour{LyingValidators()}, regions, time.Second, 250 * time.Millisecond},
		{"7 in five regions", 7, 0, nil, regions, interval, 250 * time.Millisecond},
		{"7 in five regions, a block a second", 7, 0, nil, regions, time.Second, 250 * time.Millisecond},
		// Many of these blocks wait for the decision before theirs, or for a choice between two.
		{"7 in five regions, five blocks a second", 7, 0, nil, regions, 200 * time.Millisecond, 400 * time.Millisecond},
		{"7 in five regions, five blocks a second by turns", 7, 0, nil, regions, 200 * time.Millisecond, 250 * time.Millisecond},
		{"7 in five regions, one silent", 7, 1, nil, regions, time.Second, 250 * time.Millisecond},
		{"100 in five regions", 100, 0, nil, regions, interval, 250 * time.Millisecond},
		{"7 in five regions, one lies", 6, 0, []Behaviour{LyingValidators()}, regions, time.Second, 250 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			switch {
			case c.validators == 100 || c.validators > 4 && c.interval != interval:
				tier.Need(t, tier.Long)
			case c.interval != interval || c.validators != 4:
				tier.Need(t, tier.Simulation)
			}
			synctest.Test(t, func(t *testing.T) {
				cfg := Config{
					Nodes: c.validators, Validators: c.validators, Seed: 1, Latencies: c.latencies,
					HashPower: EqualPower(40 / float64(c.validators)), Chain: chainEvery(c.interval), Bad: c.bad,
				}
				if strings.HasSuffix(c.name, "by turns") {
					cfg.HashPower, cfg.Chain = EqualPower(1), scheduleConfig(c.interval).Chain
				}
				s := New(t, cfg)
				for _, n := range s.Nodes[:c.silent] {
					s.Leave(n)
				}
				time.Sleep(15*time.Second + 6*c.interval)
				s.RequireFinal(10*c.interval + time.Second)
				wait := finalWait(s, 50)
				if wait > c.most {
					t.Errorf("want a block final within %v at the median, got %v", c.most, wait)
				}
				t.Logf("%d blocks: median %v, p99 %v", s.Height(), wait, finalWait(s, 99))
			})
		})
	}
}

// TestFinalBlocksStayDuringFaults cuts the power of nodes and the network while one validator
// of seven lies. No node ever reverts a final block, and no two nodes have different ones.
func TestFinalBlocksStayDuringFaults(t *testing.T) {
	if !tier.Asked(tier.Long) {
		tier.Need(t, tier.Simulation)
	}
	seeds, lasts := tier.Size(1, 2, 20), tier.Size(3*time.Minute, 30*time.Minute, time.Hour)
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := New(t, Config{
					Nodes: 6, Validators: 6, Seed: uint64(seed), HashPower: EqualPower(40.0 / 6),
					Chain: chainEvery(2 * time.Second), Bad: []Behaviour{LyingValidators()},
				})
				for began := time.Now(); time.Since(began) < lasts; {
					time.Sleep(time.Duration(1+s.rng.IntN(30)) * time.Second)
					n := s.Nodes[s.rng.IntN(len(s.Nodes))]
					switch s.rng.IntN(4) {
					case 0:
						s.Partition(s.rng.Perm(len(s.Nodes))[:1+s.rng.IntN(3)])
					case 1:
						s.Heal()
					case 2:
						if n.Node != nil {
							s.Crash(n)
						}
					case 3:
						s.restartAll()
					}
				}
				s.restartAll()
				s.Heal()
				resumed := s.RequireFinal(10 * time.Second)
				t.Logf("%d blocks, final again after %v", s.Height(), resumed)
			})
		})
	}
}

// restartAll starts the nodes that are off.
func (s *Sim) restartAll() {
	s.t.Helper()
	for _, n := range s.Nodes {
		if n.Node == nil {
			s.Restart(n)
		}
	}
}

// TestMajorityOfHashPowerCannotRewrite cuts off a node with nine tenths of the hash power.
// After two minutes it has far more work than the others, and follows their final chain.
func TestMajorityOfHashPowerCannotRewrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 4, Validators: 4, Seed: 1, HashPower: powers(36, 1, 1, 2)})
		time.Sleep(30 * time.Second)
		s.Partition([]int{0})
		time.Sleep(2 * time.Minute)
		rest, alone := s.Nodes[1].Ledger(), s.Nodes[0].Ledger()
		for range 600 { // until the others have found a block
			if rest.Final().Height <= alone.Final().Height {
				time.Sleep(time.Second)
			}
		}
		if rest.Final().Height <= alone.Final().Height || alone.Tip().Work.Cmp(rest.Tip().Work) <= 0 {
			t.Fatalf("want more work at the node that is cut off, and a later final block at the others")
		}
		want := rest.Final().Height
		s.Heal()
		healed := time.Now()
		for len(s.Nodes[0].Network().NodesAndReaders()) == 0 && time.Since(healed) < time.Minute {
			time.Sleep(100 * time.Millisecond)
		}
		t.Logf("connected after %v", time.Since(healed))
		time.Sleep(5 * time.Second)
		if final := alone.Final(); final.Height < want {
			t.Errorf("want the last final block of the others, %d, got %d", want, final.Height)
		}
		s.RequireFinal(20 * interval)
	})
}
