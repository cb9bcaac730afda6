package sim

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// restTimes collects how long resting nodes take to notice something.
type restTimes map[string][]time.Duration

func (r restTimes) await(s *Sim, what string, within time.Duration, ok func() bool) {
	r[what] = append(r[what], s.await(what, within, ok))
}

func (r restTimes) log(t *testing.T) {
	for what, took := range r {
		slices.Sort(took)
		t.Logf("%s: median %v, longest %v, of %d", what, took[len(took)/2], took[len(took)-1], len(took))
	}
}

// restBefore lets each try begin at another moment between two regular exchanges.
func restBefore(try int) { time.Sleep(40*time.Second + time.Duration(try)*1030*time.Millisecond) }

// idleTraffic returns what a node sends and receives once it has settled, in MB a day.
func (s *Sim) idleTraffic() float64 {
	const period = 20 * time.Minute
	time.Sleep(8 * time.Minute)
	before := sentBytes(s.Nodes)
	time.Sleep(period)
	daily := 2 * float64(24*time.Hour/period) * float64(sentBytes(s.Nodes)-before) / 1e6 / float64(len(s.Nodes))
	s.t.Logf("with %d peers, a node sends and receives %.1f MB a day", len(s.Nodes[0].Network().NodesAndReaders()), daily)
	return daily
}

func (s *Sim) wantIdleTraffic(most float64) {
	if got := s.idleTraffic(); got > most {
		s.t.Errorf("want at most %.1f MB a day, got %.1f", most, got)
	}
}

func TestIdleTrafficWithThirtyPeers(t *testing.T) {
	tier.Need(t, tier.Simulation)
	tier.Need(t, tier.Long)
	synctest.Test(t, func(t *testing.T) {
		topology{nodes: 31, reaches: func(_, _ int) bool { return true }}.start(t, 1).wantIdleTraffic(135)
	})
}

func TestRestingValidatorsNoticeInTime(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s, times := newQuick(t, quickConfig(4)), restTimes{}
		defer times.log(t)
		s.wantIdleTraffic(23)
		for try := range 10 {
			one := s.Nodes[try%4]
			others := slices.Delete(slices.Clone(s.Nodes), one.Index, one.Index+1)
			restBefore(try)
			one.SetClock(300 * time.Millisecond)
			times.await(s, "a clock that was set", 12*time.Second, each(others, func(n *Node) bool { return n.Network().Clocks()[one.id] > 200*time.Millisecond }))
			one.SetClock(0)

			restBefore(try)
			s.Partition([]int{one.Index}, []int{others[0].Index, others[1].Index, others[2].Index})
			times.await(s, "a dead validator", 24*time.Second, each(others, func(n *Node) bool { return len(n.Network().NodesAndReaders()) == 2 }))
			s.Record(others[0].Index)
			restBefore(try)
			s.Heal()
			height := others[0].Ledger().Final().Height
			times.await(s, "a healed partition", 2*time.Minute, func() bool { return one.Ledger().Final().Height >= height })
			s.await("all peers", 2*time.Minute, each(s.Nodes, func(n *Node) bool { return len(n.Network().NodesAndReaders()) == 3 }))
		}
	})
}

func TestRestingNodesFetchWhatGossipHasLost(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s, times := startIdle(t, idleMiners(0, 0, 0, 0)), restTimes{}
		defer times.log(t)
		s.wantIdleTraffic(13.5)
		for try := range 10 {
			one := s.Nodes[try%4]
			restBefore(try)
			tx := s.sign(unsignedRecord(s.rng.Uint64(), "not published"))
			must(one.Ledger().Transactions().AddTransaction(chain.Source{Origin: chain.FromAPI}, tx))
			times.await(s, "a lost record", 32*time.Second, each(s.Nodes, func(n *Node) bool { return n.Ledger().Pool().Has(tx.ID()) }))

			restBefore(try)
			template, _, err := one.Ledger().Template(tx.From, "")
			if err != nil {
				t.Fatal(err)
			}
			must(one.Ledger().AddBlocks(chain.Source{Origin: chain.FromImport}, seal(template.Header, tx)))
			times.await(s, "a lost block", 13*time.Second, func() bool { return len(s.Tips()) == 1 })
		}
	})
}

func TestFirstRecordAfterARestIsNotDelayed(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s, times := newQuick(t, quickConfig(4)), restTimes{}
		defer times.log(t)
		for try := range 12 {
			time.Sleep([]time.Duration{1, 3, 30}[try%3]*time.Minute + time.Duration(try)*1030*milli)
			times["a receipt"] = append(times["a receipt"], s.timeReceipts(1, 0)...)
		}
		if longest := slices.Max(times["a receipt"]); longest > 400*time.Millisecond {
			t.Errorf("want each receipt within 400 ms, got %v", longest)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		s := startIdle(t, idleMiners(make([]float64, 8)...))
		time.Sleep(10 * time.Minute)
		id := s.Record(0)
		t.Log(s.await("the record everywhere", time.Second, each(s.Nodes, func(n *Node) bool { return n.Ledger().Pool().Has(id) })))
	})
}
