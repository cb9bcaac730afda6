package sim

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// scheduleConfig returns a LAN of four validators that take turns to make a block.
func scheduleConfig(interval time.Duration) Config {
	p := ToyChain(1)
	p.Consensus, p.RetargetWindow, p.InitialDifficulty, p.BlockIntervalMS = "authority", 0, 1, uint64(interval.Milliseconds())
	return Config{Nodes: 4, Validators: 4, Seed: 1, Latencies: simnet.OneLAN(), HashPower: EqualPower(1), Chain: p}
}

// runSlots lets a number of slots pass, and returns who made a block in each of them.
func (s *Sim) runSlots(count uint64) map[uint64]chain.Address {
	s.t.Helper()
	p := s.cfg.Chain
	first := p.Slot(uint64(time.Now().UnixMilli())) + 1
	time.Sleep(time.Until(time.UnixMilli(int64(p.SlotStart(first+count)))) - p.BlockInterval()/4)
	s.requireSameTip(s.Nodes[0], s.Nodes[1])
	made := map[uint64]chain.Address{}
	for _, h := range s.Nodes[0].headers() {
		if slot := p.Slot(h.Timestamp); slot >= first && slot < first+count {
			made[slot] = h.Miner
		}
	}
	s.logf("%d of %d slots have a block", len(made), count)
	return made
}

func TestValidatorsFillTheirSlots(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, interval := range []time.Duration{time.Second, 200 * time.Millisecond} {
		t.Run(interval.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const slots = 100
				s := New(t, scheduleConfig(interval))
				time.Sleep(5 * time.Second) // they connect
				if made := s.runSlots(slots); len(made) != slots {
					t.Errorf("want a block in each of %d slots, got %d", slots, len(made))
				}
				gone := s.Nodes[3]
				absent := gone.Node.MinerAddress()
				s.Leave(gone)
				made := s.runSlots(slots)
				for _, miner := range made {
					if miner == absent {
						t.Error("a validator made a block after it left")
					}
				}
				if empty := slots - len(made); empty < slots/5 || empty > slots*3/10 {
					t.Errorf("want a quarter of %d slots empty, got %d", slots, empty)
				}
				s.Restart(gone)
				stranger := s.Join()
				time.Sleep(5 * time.Second)
				if state := stranger.Node.Miner().State(); state.Mining || !strings.HasPrefix(state.Reason, "only validators make blocks") {
					t.Errorf("want a stranger that does not mine and says why, got %+v", state)
				}
				s.RequireOneTip(5 * interval)
				s.RequireFinal(10*interval + time.Second)
				s.CheckAll()
			})
		})
	}
}

// TestGreedyValidatorGetsItsShare runs a validator that makes its blocks as early as the others
// accept them.
func TestGreedyValidatorGetsItsShare(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		const slots = 200
		cfg := scheduleConfig(time.Second)
		early := time.Duration(cfg.Chain.MaxAheadMS())*time.Millisecond - 10*time.Millisecond
		cfg.Clock = func(i int) time.Duration { return []time.Duration{early, 0, 0, 0}[i] }
		s := New(t, cfg)
		time.Sleep(5 * time.Second)
		made, own := s.runSlots(slots), 0
		for _, miner := range made {
			if miner == s.Nodes[0].Node.MinerAddress() {
				own++
			}
		}
		if share := float64(own) / float64(len(made)); share < .2 || share > .3 {
			t.Errorf("want about a quarter of %d blocks by the greedy validator, got %d", len(made), own)
		}
	})
}

// TestLiarsLoseTheirStake runs a validator that contradicts itself. The others prove it to the
// system account, and from the next epoch on the liar is not a validator.
func TestLiarsLoseTheirStake(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := scheduleConfig(time.Second)
		cfg.Chain.Consensus, cfg.Chain.EpochBlocks, cfg.Chain.MinBond, cfg.Chain.UnbondingBlocks = "stake", 20, 1, 40
		cfg.Bad = []Behaviour{LyingValidators()}
		s := New(t, cfg)
		time.Sleep(time.Minute)
		liar := s.Bad[0].address
		system, err := chain.ReadSystemAccount(s.Nodes[0].Node.Store().Account)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(system.Slashed, liar) || system.Bonds[liar] > 0 || system.Validators[liar] > 0 {
			t.Errorf("want the liar %s slashed and no validator, got %+v", liar, system)
		}
		if len(system.Validators) != 4 {
			t.Errorf("want the 4 honest validators, got %v", system.Validators)
		}
		s.RequireFinal(5 * time.Second)
		s.CheckAll()
	})
}
