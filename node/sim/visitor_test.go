package sim

import (
	"cmp"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// The miners are those of docker-compose.yml, scaled down so that their proofs stay cheap.
const (
	clusterPower = 20 // of each of three
	laptopPower  = 1000 * clusterPower
)

// processor is simulated hash power that can be limited, like miner.CPU.
type processor struct {
	*simnet.Power
	limit atomic.Uint64
}

func (p *processor) SetMaxHashrate(perSecond float64) {
	p.limit.Store(uint64(perSecond))
	p.Set(cmp.Or(perSecond, laptopPower))
}

func newCluster(t *testing.T) *Sim {
	cfg := Config{Nodes: 3, Seed: 1, HashPower: EqualPower(clusterPower), Chain: ToyChain(1)}
	cfg.Chain.BlockIntervalMS = 5000
	cfg.Chain.InitialDifficulty = 5 * 3 * clusterPower
	return New(t, cfg)
}

// addLaptop adds a stopped node that mines as the command does by default, unless matches is false.
func addLaptop(s *Sim, matches bool) (*Node, *processor) {
	n := s.addNode()
	cpu := &processor{Power: n.Power}
	n.entries = addrsOf(s.Nodes[:n.Index])
	n.waits = true
	n.configure = func(cfg *node.Config) {
		cpu.SetMaxHashrate(0)
		cfg.Sealer = cpu
		cfg.MatchHashrate = matches
	}
	return n, cpu
}

// slowdown returns how many times as long as at the start the cluster now needs for a block on average.
func slowdown(s *Sim) float64 {
	tip := s.Nodes[0].Ledger().Tip()
	next := tip.NextHeader(chain.Address(s.Nodes[0].Node.ID()), "", tip.Tip.Timestamp+1)
	return float64(next.Difficulty) / float64(s.cfg.Chain.InitialDifficulty)
}

func TestFastVisitorDoesNotStallSlowMiners(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, matches := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := newCluster(t)
			time.Sleep(5 * time.Minute)
			laptop, cpu := addLaptop(s, matches)
			s.start(laptop)
			time.Sleep(time.Minute)
			mined := laptop.Node.Miner().State().Blocks
			s.Leave(laptop)
			t.Logf("matching %t: the visitor has mined %d blocks with the limit %d, and blocks come %.1f times as slowly", matches, mined, cpu.limit.Load(), slowdown(s))
			if isStalled := slowdown(s) > 3; isStalled == matches || mined == 0 {
				t.Error("want blocks of the visitor, and a stall only without the limit")
			}
			limit := cpu.limit.Load()
			if s.start(laptop); cpu.limit.Load() != limit {
				t.Errorf("want the limit %d after a restart, got %d", limit, cpu.limit.Load())
			}
		})
	}
}

func TestExistingMinerKeepsItsHashRate(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t)
		laptop, cpu := addLaptop(s, true)
		asTheCommand := laptop.configure
		laptop.configure = nil // so it first mines as an earlier release does, and as slowly as the others
		s.start(laptop)
		time.Sleep(5 * time.Minute)
		s.Leave(laptop)
		laptop.configure = asTheCommand
		time.Sleep(10 * time.Minute)
		s.start(laptop)
		time.Sleep(5 * time.Second)
		if !laptop.Node.Miner().State().Mining || cpu.limit.Load() != 0 {
			t.Errorf("want mining without a limit, got %+v and %d", laptop.Node.Miner().State(), cpu.limit.Load())
		}
	})
}
