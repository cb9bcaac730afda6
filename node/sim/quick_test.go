package sim

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// quickConfig returns the chain of the tutorial.
func quickConfig(validators int) Config {
	cfg := scheduleConfig(200 * time.Millisecond)
	cfg.Nodes, cfg.Validators = validators, validators
	return cfg
}

// makeQuiet gives a node the settings that lp2pnode chooses for short slots.
func makeQuiet(cfg *node.Config) {
	cfg.MineEmpty, cfg.MineHeartbeat, cfg.MineAlone = false, true, false
}

// newQuick starts nodes with these settings, and waits until they have connected and voted.
func newQuick(t *testing.T, cfg Config) *Sim {
	s := New(t, cfg)
	for _, n := range s.Nodes {
		s.Leave(n)
		n.configure = makeQuiet
	}
	s.Restart(s.Nodes...)
	s.awaitNewFinal(30*time.Second, s.Nodes...)
	time.Sleep(5 * time.Second)
	return s
}

// timeReceipts gives the running nodes a record in turn, and returns how long each took until its
// node had a final receipt, ascending.
func (s *Sim) timeReceipts(count int, pause time.Duration) []time.Duration {
	s.t.Helper()
	took, _ := s.timeReceiptsAt(s.Running(), count, pause)
	return took
}

// timeReceiptsAt is timeReceipts for some of the running nodes. It also returns the ids of the records.
func (s *Sim) timeReceiptsAt(running []*Node, count int, pause time.Duration) (took []time.Duration, ids []chain.Hash) {
	s.t.Helper()
	type record struct {
		at   *Node
		id   chain.Hash
		sent time.Time
	}
	var open []record
	for sent, next := 0, time.Now(); len(took) < count; time.Sleep(10 * time.Millisecond) {
		if sent < count && !time.Now().Before(next) {
			n := running[sent%len(running)]
			ids = append(ids, s.Record(n.Index))
			open, sent, next = append(open, record{n, ids[sent], time.Now()}), sent+1, next.Add(pause)
		}
		open = slices.DeleteFunc(open, func(r record) bool {
			at, err := r.at.Node.Store().Transaction(r.id)
			if err != nil || r.at.Ledger().Final().Height <= at.Height {
				return false
			}
			took = append(took, time.Since(r.sent))
			s.awaitReceipt(r.at, r.id, 5*time.Second)
			return true
		})
		if len(open) > 0 && time.Since(open[0].sent) > time.Minute {
			s.awaitReceipt(open[0].at, open[0].id, 0) // fails with the state of each node
		}
	}
	slices.Sort(took)
	return took, ids
}

// clocks returns the clocks of the first nodes, in milliseconds ahead.
func clocks(ms ...int) func(int) time.Duration {
	return func(i int) time.Duration {
		if i >= len(ms) {
			return 0
		}
		return time.Duration(ms[i]) * time.Millisecond
	}
}

// obstacle is what makes a chain with short slots slower.
type obstacle struct {
	name                   string
	validators             int
	followers, stopped     int
	links                  simnet.Latencies // nil: a LAN
	clocks                 func(int) time.Duration
	knows                  func(int) []int
	median, longest, pause time.Duration
}

func (o obstacle) run(t *testing.T, seed uint64, records int) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(o.validators)
		cfg.Seed, cfg.Nodes, cfg.Clock, cfg.Knows = seed, o.validators+o.followers, o.clocks, o.knows
		if o.links != nil {
			cfg.Latencies = o.links
		}
		s := newQuick(t, cfg)
		for _, n := range s.Nodes[o.validators-o.stopped : o.validators] {
			s.Crash(n)
		}
		took := s.timeReceipts(records, o.pause)
		median, longest := took[len(took)/2], took[len(took)-1]
		s.logf("receipts took %s in the median, and at most %s", median, longest)
		if median > o.median || longest > o.longest {
			t.Errorf("want receipts within %s in the median and %s at most, got %s and %s", o.median, o.longest, median, longest)
		}
		time.Sleep(10 * time.Second)
		for _, n := range s.Running() {
			s.requireNoPenalty(n)
			if checks := n.Node.Checks(); !node.Healthy(checks) || n.Ledger().Final().Height != s.Height() {
				t.Errorf("%s: want a healthy node whose tip is final, got %+v", n, checks)
			}
		}
	})
}

func obstacles() []obstacle {
	const second, rare, often = time.Second, 1130 * time.Millisecond, 170 * time.Millisecond
	regions := simnet.FiveRegions()
	return []obstacle{
		{name: "none", validators: 4, pause: rare, median: 300 * time.Millisecond, longest: 500 * time.Millisecond},
		{name: "five regions", validators: 4, links: regions, pause: often, median: 2 * second, longest: 5 * second},
		{name: "blocks take two slots", validators: 4, links: simnet.Latencies{{400 * time.Millisecond}}, stopped: 1, pause: often, median: 10 * second, longest: 20 * second},
		{name: "one stopped", validators: 4, stopped: 1, pause: rare, median: second / 2, longest: 2 * second},
		{name: "one clock ahead", validators: 4, clocks: clocks(2000), pause: often, median: second / 2, longest: 2 * second},
		{name: "one clock behind", validators: 4, clocks: clocks(-2000), pause: rare, median: second / 2, longest: 2 * second},
		// Each node finds its clock far from those of the two nodes that it knows.
		{name: "all clocks apart", validators: 4, clocks: clocks(0, 700, 1300, 2000), knows: func(i int) []int { return []int{2 - i/2*2, 3 - i/2*2} }, pause: rare, median: second / 2, longest: 2 * second},
		{name: "all together", validators: 4, links: regions, stopped: 1, clocks: clocks(-1000, 1000), pause: often, median: 2 * second, longest: 6 * second},
		{name: "all together with seven", validators: 7, links: regions, stopped: 2, clocks: clocks(-1000, 1000, 400, -700), pause: often, median: 3 * second, longest: 10 * second},
		{name: "clock too far behind to follow", validators: 4, stopped: 1, clocks: clocks(-3500), knows: InLine, pause: often, median: 20 * second, longest: 40 * second},
		{name: "follower behind", validators: 4, followers: 1, clocks: clocks(0, 0, 0, 0, -2000), pause: often, median: second / 2, longest: 10 * second},
	}
}

func TestShortSlotsGetSlowerButNeverStop(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, o := range obstacles() {
		t.Run(o.name, func(t *testing.T) { o.run(t, 1, 20) })
	}
}

func TestShortSlotsNeverStopWithOtherSeeds(t *testing.T) {
	tier.Need(t, tier.Long)
	for _, o := range obstacles() {
		for seed := range uint64(2) {
			t.Run(fmt.Sprint(o.name, "/", seed+2), func(t *testing.T) { o.run(t, seed+2, 80) })
		}
	}
}
