package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const milli = time.Millisecond

// newResting starts a resting ledger whose validators know each other. configure may be nil.
func newResting(t *testing.T, mode rulesMode, cfg Config, configure func(int, *node.Config)) *Sim {
	count := cmp.Or(cfg.Validators, len(cfg.Chain.Validators))
	mode.qualify(&cfg)
	cfg.Nodes = 0
	s := New(t, cfg)
	for i := range count {
		n := s.addNode()
		n.entries = addrsOf(s.Nodes[:i])
		n.configure = func(c *node.Config) {
			makeQuiet(c)
			c.FreeRate = 1 << 24
			if configure != nil {
				configure(i, c)
			}
		}
	}
	s.Restart(s.Nodes...)
	time.Sleep(12 * time.Second)
	if mode == pairRules {
		s.adopt(s.Nodes[0])
	}
	s.awaitReceipt(s.Nodes[0], s.Record(0), 30*time.Second)
	time.Sleep(3 * time.Second)
	return s
}

// stream submits records to the first nodes in turn, and returns how long each took until the first node had finalized
// a block on top of its own, ascending. A record that has none ten seconds after the last one counts with its wait so far.
func (s *Sim) stream(writers, count int, pause time.Duration) (took []time.Duration, ids []chain.Hash) {
	sent, l := map[chain.Hash]time.Time{}, s.Nodes[0].Ledger()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Duration(count)*pause+10*time.Second)
	defer cancel()
	seen := l.Final().Height
	for next := time.After(0); ctx.Err() == nil; {
		changed := l.Changed()
		for ; seen < l.Final().Height; seen++ {
			for _, tx := range must(l.Store().Block(must(l.Store().HashAt(seen)))).Transactions {
				if at, ok := sent[tx.ID()]; ok {
					took = append(took, time.Since(at))
					delete(sent, tx.ID())
				}
			}
		}
		if len(took) == count {
			break
		}
		select {
		case <-next:
			ids = append(ids, s.Record(len(ids)%writers))
			sent[ids[len(ids)-1]] = time.Now()
			if len(ids) < count {
				next = time.After(pause)
			}
		case <-changed:
		case <-ctx.Done():
		}
	}
	for _, at := range sent {
		took = append(took, time.Since(at))
	}
	slices.Sort(took)
	s.logf("receipts took %s in the median, and at most %s", took[count/2], took[count-1])
	return took, ids
}

// requireInnocent checks that nobody was penalized, and that all nodes agree.
func (s *Sim) requireInnocent(ids []chain.Hash) {
	s.t.Helper()
	time.Sleep(3 * time.Second)
	s.RequireOnce(ids)
	for _, n := range s.Running() {
		s.requireNoPenalty(n)
	}
	s.CheckAll()
}

// loneWait returns the median wait of records that come to a resting ledger of four validators.
func loneWait(t *testing.T, mode rulesMode, delay time.Duration, records int) (median time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(4)
		cfg.Latencies = simnet.Latencies{{delay}}
		s := newResting(t, mode, cfg, nil)
		took, ids := s.stream(1, records, 1137*milli)
		median = took[records/2]
		s.requireInnocent(ids)
	})
	return median
}

// The record goes to the producer, the pair comes back, and the votes take two steps.
func TestLoneReceiptTakesFourDelays(t *testing.T) {
	const delay = 50 * milli
	if *costsFile != "" {
		must(0, os.WriteFile(*costsFile, must(json.Marshal(loneWait(t, rulesMode(*loneRules), delay, 41))), 0o600))
	} else if got := loneWait(t, pairRules, delay, 7); got > 4*delay+5*milli {
		t.Errorf("want a receipt within %s, got %s", 4*delay+5*milli, got)
	}
}

var loneRules = flag.String("lone-rules", string(pairRules), "the rules under which TestLoneReceiptTakesFourDelays measures for -costs-file")

// BenchmarkLoneWait reports the virtual time of that test, which it runs in another process.
func BenchmarkLoneWait(b *testing.B) {
	for _, mode := range []rulesMode{slotRules, pairRules} {
		b.Run(string(mode), func(b *testing.B) {
			var median time.Duration
			file := filepath.Join(b.TempDir(), "median.json")
			for b.Loop() {
				cmd := exec.CommandContext(b.Context(), os.Args[0], "-test.run=^TestLoneReceiptTakesFourDelays$", "-costs-file="+file, "-lone-rules="+string(mode))
				if out, err := cmd.CombinedOutput(); err != nil {
					b.Fatalf("%v\n%s", err, out)
				}
				must(0, json.Unmarshal(must(os.ReadFile(file)), &median))
			}
			b.ReportMetric(median.Seconds()*1000, "median-ms")
		})
	}
}

func TestPairsWithstandHonestObstacles(t *testing.T) {
	tier.Need(t, tier.Simulation)
	far := func(d time.Duration) simnet.Latencies { return simnet.Latencies{{d * milli}} }
	for _, o := range []obstacle{
		{name: "none", median: 20 * milli, longest: 50 * milli},
		{name: "one dead", stopped: 1, median: 150 * milli, longest: time.Second},
		{name: "five regions", links: simnet.FiveRegions(), median: 500 * milli, longest: time.Second},
		{name: "600 ms apart", links: far(300), median: 2 * time.Second, longest: 3 * time.Second},
		{name: "260 ms apart, one dead", links: far(130), stopped: 1, median: 1200 * milli, longest: 2500 * milli},
		{name: "a clock 5 s ahead", clocks: clocks(0, 0, 0, 5000), median: 150 * milli, longest: 1500 * milli},
		{name: "a clock 15 s behind", clocks: clocks(0, 0, 0, -15000), median: 150 * milli, longest: 1500 * milli},
		{name: "clocks 2 s apart", clocks: clocks(0, 700, 1300, 2000), median: 50 * milli, longest: time.Second},
	} {
		t.Run(o.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := quickConfig(4)
				cfg.Clock = o.clocks
				if o.links != nil {
					cfg.Latencies = o.links
				}
				s := newResting(t, pairRules, cfg, nil)
				for _, n := range s.Nodes[4-o.stopped:] {
					s.Crash(n)
				}
				count := tier.Size(30, 200, 200)
				took, _ := s.stream(3, count, 53*milli)
				if took[count/2] > o.median || took[count-1] > o.longest {
					t.Errorf("want receipts within %s in the median and %s at most, got %s and %s", o.median, o.longest, took[count/2], took[count-1])
				}
				s.requireNoPenalty(s.Nodes[0])
				if o.stopped > 0 {
					time.Sleep(45 * time.Second) // Network.Close would wait for dead connections on a mutex, which stops virtual time.
				}
			})
		})
	}
}

// tinyBlocks returns a chain on which each record of backlog fills a block.
func tinyBlocks() Config {
	cfg := quickConfig(4)
	cfg.Chain.MaxBlockBytes, cfg.Chain.MaxDataBytes = 4096, 2048
	return cfg
}

func (s *Sim) backlog(count uint64) {
	var txs []*chain.Transaction
	for i := range count {
		txs = append(txs, s.sign(unsignedRecord(i, fmt.Sprintf("%01600d", i))))
	}
	s.Nodes[0].Node.SubmitTransactions(s.t.Context(), txs...)
}

// drain returns how many full blocks a second a backlog gets.
func (s *Sim) drain(count uint64) float64 {
	l, began := s.Nodes[0].Ledger(), time.Now()
	s.backlog(count)
	for (l.Pool().Len() > 0 || l.Final().Height < l.Tip().Tip.Height) && time.Since(began) < 10*time.Minute {
		time.Sleep(5 * milli)
	}
	return float64(count) / time.Since(began).Seconds()
}

func TestPairsCarryAsMuchAsSlotsOnSlowLinks(t *testing.T) {
	tier.Need(t, tier.Long)
	for _, delay := range []time.Duration{milli, 50 * milli, 130 * milli, 190 * milli, 300 * milli} {
		t.Run(delay.String(), func(t *testing.T) {
			rates := map[rulesMode]float64{}
			for _, mode := range []rulesMode{slotRules, pairRules} {
				synctest.Test(t, func(t *testing.T) {
					cfg := tinyBlocks()
					cfg.Latencies = simnet.Latencies{{delay}}
					rates[mode] = newResting(t, mode, cfg, nil).drain(80)
				})
			}
			t.Logf("%.1f full blocks a second under rules 1, and %.1f under rules 2", rates[slotRules], rates[pairRules])
			if rates[pairRules] < .9*rates[slotRules] {
				t.Error("want about as many full blocks a second as under rules 1")
			}
		})
	}
}

func TestLastingFloodGetsOneBlockInASlot(t *testing.T) {
	tier.Need(t, tier.Long)
	for _, perSlot := range []uint64{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			cfg := tinyBlocks()
			cfg.Validators = 1
			s := newResting(t, pairRules, cfg, func(_ int, c *node.Config) { c.BlocksPerSlot = perSlot })
			l, sent := s.Nodes[0].Ledger(), uint64(0)
			rate := func(count int) float64 {
				began := time.Now()
				for range count {
					sent++
					tx := s.sign(unsignedRecord(sent, fmt.Sprintf("%01600d", sent)))
					must(0, s.Nodes[0].Node.SubmitTransaction(t.Context(), tx))
					for l.Pool().Len() > 0 {
						time.Sleep(milli)
					}
				}
				return float64(count) / time.Since(began).Seconds()
			}
			burst := rate(900)
			rate(300)
			if lasting, want := rate(100), float64(5*perSlot); burst < 100 || lasting < .95*want || lasting > 1.05*want {
				t.Errorf("want a burst of over 100 blocks a second and then %.0f, got %.0f and %.1f", want, burst, lasting)
			}
		})
	}
}

func TestEmptyBlocksStillTakeASlotEach(t *testing.T) {
	tier.Need(t, tier.Simulation)
	t.Run("while records wait for the free rate", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newResting(t, pairRules, tinyBlocks(), func(_ int, c *node.Config) { c.MineEmpty, c.FreeRate = true, 1 })
			s.backlog(20)
			p := &s.cfg.Chain
			time.Sleep(time.Until(time.UnixMilli(int64(p.SlotStart(p.Slot(nowMS())+5) + p.BlockIntervalMS/2)))) // until the middle of a slot
			before := s.Height()
			time.Sleep(2 * time.Second)
			if made := s.Height() - before; made != 10 || s.Nodes[0].Ledger().Pool().Len() == 0 {
				t.Errorf("want 10 blocks in 10 slots while records wait, got %d", made)
			}
		})
	})
	t.Run("as heartbeats", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newResting(t, pairRules, quickConfig(4), nil)
			before := s.Height()
			time.Sleep(5*time.Minute + 10*time.Second)
			if made := s.Height() - before; made != 1 || s.Nodes[0].Ledger().Final().Height != s.Height() {
				t.Errorf("want one final block in five minutes, got %d", made)
			}
			if took, _ := s.stream(3, 3, time.Second); took[2] > 20*milli {
				t.Errorf("want quick receipts after a heartbeat, got %s", took)
			}
		})
	})
}

func TestPairsMergeAfterAPartition(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, side := range [][]int{{3}, {2, 3}} {
		synctest.Test(t, func(t *testing.T) {
			s := newResting(t, pairRules, quickConfig(4), nil)
			var ids []chain.Hash
			s.Partition(side)
			for range tier.Size(20, 200, 200) {
				ids = append(ids, s.Record(0), s.Record(3))
				time.Sleep(300 * milli)
			}
			s.Heal()
			for _, id := range ids {
				s.awaitReceipt(s.Nodes[0], id, time.Minute)
			}
			s.requireInnocent(ids)
		})
	}
}

// The order is first on a branch that loses. Later a validator crashes, and a new node syncs across the order.
func TestAdoptionSurvivesAReorg(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newResting(t, adopting, quickConfig(4), nil)
		tip := s.Nodes[0].Ledger().Tip()
		for _, n := range s.Nodes {
			slot, _ := s.cfg.Chain.NextSlot(s.cfg.Chain.Validators, n.address(), tip.Tip.Timestamp)
			h := tip.NextHeader(n.address(), "", slot+1)
			h.Sign(n.seed())
			if _, err := s.Nodes[1].Ledger().AddBlocks(chain.Source{}, chain.NewBlock(h, nil)); err == nil || s.Nodes[0].Ledger().CheckHeader(&h) == nil {
				t.Fatal("a block of rules 2 is accepted before the order")
			}
		}
		s.Partition([]int{3})
		ids := []chain.Hash{s.sendAdoption(s.Nodes[3])}
		for range 20 {
			ids = append(ids, s.Record(0), s.Record(3))
			time.Sleep(300 * milli)
		}
		if hasPairs(s.Nodes[0]) || !hasPairs(s.Nodes[3]) {
			t.Fatal("want rules 2 only on the lone branch")
		}
		s.Heal()
		s.await("rules 2", 2*time.Minute, each(s.Nodes, hasPairs))
		s.Crash(s.Nodes[3])
		s.Restart(s.Nodes[3])
		time.Sleep(20 * time.Second)
		if took, _ := s.stream(3, 10, 300*milli); took[5] > 20*milli {
			t.Errorf("want receipts at the speed of the LAN, got %s", took)
		}
		newcomer := s.Join()
		s.await("the new node", time.Minute, each([]*Node{newcomer}, hasPairs))
		s.requireInnocent(ids)
	})
}
