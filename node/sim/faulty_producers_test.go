package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// cartel is the faulty validators of a ledger. The test makes their blocks, which are all valid. A member is a node that
// votes honestly, or stands for a faultyValidator.
type cartel struct {
	*Sim
	members []*Node
	ctx     context.Context
}

func nowMS() uint64 { return uint64(time.Now().UnixMilli()) }

// stale is the oldest timestamp that leaves a block time to get its votes.
func stale() uint64 { return nowMS() - 8000 }

// ledger is what the cartel knows. If its node is off, that is what the first node knows.
func (c cartel) ledger() *ledger.Ledger {
	if c.members[0].Node == nil {
		return c.Nodes[0].Ledger()
	}
	return c.members[0].Ledger()
}

func (c cartel) ownsPair(height uint64) bool {
	owner := c.cfg.Chain.Validators.PairOwner(height)
	return slices.ContainsFunc(c.members, func(n *Node) bool { return n.address() == owner })
}

// earliest returns the lowest timestamp above a time that the rules allow to a producer.
func (c cartel) earliest(n *Node, height, after uint64) uint64 {
	p := &c.cfg.Chain
	if c.rules.VerifySchedule(c.ledger().RulesVersion(), p.Validators, &chain.Header{Miner: n.address(), Height: height, Timestamp: after + 1}) == nil {
		return after + 1
	}
	timestamp, _ := p.NextSlot(p.Validators, n.address(), after)
	return timestamp
}

// branch returns at most count blocks on the tip, with the lowest timestamps above from that nodes accept now.
// The block with the index at has the transactions.
func (c cartel) branch(count int, from uint64, note string, at int, txs ...*chain.Transaction) []*chain.Block {
	return c.branchOn(c.ledger().Tip(), count, from, note, at, txs...)
}

// branchOn is branch on any block.
func (c cartel) branchOn(state chain.State, count int, from uint64, note string, at int, txs ...*chain.Transaction) (blocks []*chain.Block) {
	for len(blocks) < count {
		earliest := func(n *Node) uint64 { return c.earliest(n, state.Tip.Height+1, max(from, state.Tip.Timestamp)) }
		by := slices.MinFunc(c.members, func(a, b *Node) int { return cmp.Compare(earliest(a), earliest(b)) })
		if earliest(by) > nowMS()+c.cfg.Chain.MaxAheadMS() {
			break
		}
		h, own := state.NextHeader(by.address(), note, earliest(by)), txs
		if len(blocks) != at {
			own = nil
		}
		h.TxCount, h.TxRoot = chain.TxSummary(own)
		h.Sign(by.seed())
		blocks, state = append(blocks, chain.NewBlock(h, own)), state.Extend(&h)
	}
	return blocks
}

// gossip publishes blocks from a node, as its miner would.
func (c cartel) gossip(n *Node, blocks []*chain.Block) {
	for _, b := range blocks {
		if bad := n.badPeer(); bad == nil {
			_ = n.Node.SubmitBlock(c.ctx, b) // It may have come too late.
		} else if _, err := bad.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, b); err == nil {
			bad.publish(c.ctx, b)
		}
	}
}

// badPeer returns the bad peer for which a member stands, or nil.
func (n *Node) badPeer() *Bad {
	for _, b := range n.sim.Bad {
		if b.id == n.id {
			return b
		}
	}
	return nil
}

// deliver gives all nodes a branch at once, which is the best that any network could do for its producer.
func (c cartel) deliver(blocks []*chain.Block) {
	for _, n := range c.Running() {
		_, _ = n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...)
	}
	for _, b := range c.Bad {
		_, _ = b.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...)
	}
}

// turn returns how many blocks of the next pair are the cartel's to make.
func (c cartel) turn() int {
	if height := c.ledger().Tip().Tip.Height; c.ownsPair(height + 1) {
		return 2 - int(height%2)
	}
	return 0
}

func (c cartel) recordsWait() bool { return c.ledger().Pool().Len() > 0 }

// own returns records of the cartel itself.
func (c cartel) own(count int) (txs []*chain.Transaction) {
	for i := range count {
		txs = append(txs, c.sign(unsignedRecord(nowMS()<<12+uint64(i), "own")))
	}
	return txs
}

// hold fills the pairs of the others with saved slots, and then makes them wait for each half of its own pair.
func (c cartel) hold(stuffing int, first, second time.Duration) {
	height, count := c.ledger().Tip().Tip.Height, 0
	for (height+uint64(count))%2 == 1 || !c.ownsPair(height+uint64(count)+1) {
		count++
	}
	if len(c.branch(count, stale(), "", 0)) < count {
		if c.turn() > 0 { // It keeps its next turn.
			c.deliver(c.branch(1, stale(), "", 0))
		}
		waits.Sleep(c.ctx, 20*milli)
		return
	}
	if count > 0 {
		c.deliver(c.branch(count, stale(), "", max(count-2, 0), c.own(stuffing)...))
	} else {
		first = 450 * milli
	}
	waits.Sleep(c.ctx, first)
	c.deliver(c.branch(1, stale(), "", 0, c.own(stuffing)...))
	waits.Sleep(c.ctx, second)
}

// leave keeps the tip at a height of one parity, with so many records in it.
func (c cartel) leave(parity uint64, records int, pause time.Duration) {
	count := 1 + int((c.ledger().Tip().Tip.Height+parity+1)%2)
	if len(c.branch(count, stale(), "", 0)) == count {
		c.gossip(c.members[0], c.branch(count, stale(), "", count-1, c.own(records)...))
		waits.Sleep(c.ctx, pause)
	}
}

// equivocate makes twelve versions of its turn. Two honest nodes get different ones first.
func (c cartel) equivocate() {
	count := c.turn()
	if count == 0 || !c.recordsWait() {
		return
	}
	var versions [][]*chain.Block
	for i := range 12 {
		versions = append(versions, c.branch(count, nowMS()-200, fmt.Sprint(i), 0, c.own(1)...))
	}
	for i, blocks := range versions {
		c.gossip(c.Nodes[min(i, 1)], blocks)
	}
}

// producerFault is one way in which a cartel abuses its turns. step is called every 5 ms.
type producerFault struct {
	name   string
	silent bool // its nodes are off, so it does not vote
	step   func(cartel)

	rest    time.Duration // how much longer the ledger rests before, so that the cartel saves up more slots
	prepare func(cartel)  // runs before the first record, or is nil
	lone    bool          // only one record comes, so no later one makes a validator step in
}

func producerFaults() []producerFault {
	return []producerFault{
		{name: "holds-its-turn", step: func(c cartel) { c.hold(1, 480*milli, 90*milli) }},
		{name: "leaves-halves", step: func(c cartel) { c.leave(1, 1, 750*milli) }},
		{name: "equivocates-and-does-not-vote", silent: true, step: cartel.equivocate},
		{name: "equivocates", step: cartel.equivocate},
		{name: "holds-with-large-blocks", step: func(c cartel) { c.hold(1600, 1950*milli, 90*milli) }},
		{name: "leaves-empty-halves", step: func(c cartel) { c.leave(1, 0, 750*milli) }},
		{name: "leaves-records-in-second-halves", step: func(c cartel) { c.leave(0, 1, 450*milli) }},
		{name: "keeps-the-records-gathering", step: func(c cartel) { c.leave(0, 60, 40*milli) }},
		{name: "never-produces", step: func(cartel) {}},
		{name: "uses-every-right-at-once", step: func(c cartel) {
			if c.recordsWait() {
				c.deliver(c.branch(2, stale(), "", 0))
			}
		}},
		{name: "is-slow", step: func(c cartel) {
			if c.turn() > 0 && c.recordsWait() {
				waits.Sleep(c.ctx, 480*milli)
				c.gossip(c.members[0], c.branch(c.turn(), nowMS()-200, "", 0))
			}
		}},
		{name: "dates-ahead", step: func(c cartel) {
			if c.recordsWait() {
				c.gossip(c.members[0], c.branch(2, nowMS()+90, "", 0))
			}
		}},
		{name: "displaces-honest-blocks", step: func(c cartel) { c.displace(stale()) }},
		{name: "displaces-and-does-not-vote", silent: true, step: func(c cartel) { c.displace(stale()) }},
		{name: "displaces-with-late-blocks", rest: time.Minute, step: func(c cartel) { c.displace(0) }},
		{name: "keeps-a-record-in-the-open-tip", lone: true, step: cartel.keepInOpenTip},
		{name: "buries-a-record-under-late-halves", lone: true, rest: 2 * time.Minute, step: cartel.buryUnderHalves},
		{name: "buries-a-record-under-late-pairs", lone: true, rest: 2 * time.Minute, step: cartel.buryUnderPairs},
		{name: "drips-records", step: cartel.drip},
		{name: "holds-behind-records-with-gaps", prepare: func(c cartel) { c.fillPools(1) }, step: func(c cartel) { c.hold(1600, 1950*milli, 90*milli) }},
		{name: "holds-behind-a-backlog", step: cartel.holdBehindBacklog},
		{name: "splits-the-honest-validators", step: cartel.split},
		{name: "splits-and-does-not-vote", silent: true, step: cartel.split},
		{name: "sends-orphans", step: cartel.sendOrphans},
		{name: "fills-its-slots", step: func(c cartel) { c.gossip(c.members[0], c.branch(1, nowMS()-50, "", 0)) }},
	}
}

// faultyLedger is a set of validators, of which the last ones are faulty.
type faultyLedger struct {
	name    string
	powers  []uint64
	faulty  int
	links   simnet.Latencies // nil is a LAN
	longest time.Duration
}

func (l faultyLedger) config(seed uint64) Config {
	cfg := quickConfig(0)
	cfg.Seed, cfg.Chain.MaxBlockBytes, cfg.Chain.Validators = seed, 1_000_000, chain.Validators{}
	for i, power := range l.powers {
		_, id, err := identity(seed, i)
		must(0, err)
		cfg.Chain.Validators[chain.Address(id.String())] = power
	}
	if l.links != nil {
		cfg.Latencies = l.links
	}
	return cfg
}

// abuse lets the cartel act until the returned function is called.
func (s *Sim) abuse(members []*Node, step func(cartel)) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { every(ctx, 5*milli, func() { step(cartel{s, members, ctx}) }) })
	return func() {
		cancel()
		running.Wait()
	}
}

func (l faultyLedger) run(t *testing.T, fault producerFault, seed uint64, records int, paces paces) {
	synctest.Test(t, func(t *testing.T) {
		honest := len(l.powers) - l.faulty
		s := newResting(t, pairRules, l.config(seed), func(i int, c *node.Config) {
			c.Mine = i < honest
			c.Pace = paces.of(i)
		})
		paces.spendBurst(s, s.Nodes)
		time.Sleep(8*time.Second + fault.rest) // The cartel saves up slots.
		if fault.prepare != nil {
			fault.prepare(cartel{s, s.Nodes[honest:], t.Context()})
		}
		if fault.lone {
			records = 1
		}
		if fault.silent {
			for _, n := range s.Nodes[honest:] {
				s.Leave(n)
			}
		}
		stop := s.abuse(s.Nodes[honest:], fault.step)
		time.Sleep(50 * milli)
		took, ids := s.stream(honest, records, 103*milli)
		stop()
		if took[records-1] > l.longest {
			t.Errorf("want each receipt within %s, got up to %s", l.longest, took[records-1])
		}
		s.awaitReceipt(s.Nodes[0], s.Record(0), 30*time.Second)
		s.requireInnocent(ids)
	})
}

func TestFaultyProducersCannotCensor(t *testing.T) {
	tier.Need(t, tier.Simulation)
	ones := func(count int) []uint64 { return slices.Repeat([]uint64{1}, count) }
	ledgers := []faultyLedger{
		{"1-of-4", ones(4), 1, nil, 3 * time.Second},
		{"2-of-7", ones(7), 2, nil, 3 * time.Second},
		{"the-heaviest-of-4", []uint64{20, 22, 25, 33}, 1, nil, 3 * time.Second},
		{"the-heaviest-of-7", []uint64{10, 11, 11, 11, 12, 12, 33}, 1, nil, 3 * time.Second},
		{"1-of-4-in-five-regions", ones(4), 1, simnet.FiveRegions(), 8 * time.Second},
		{"5-of-16-in-five-regions", ones(16), 5, simnet.FiveRegions(), 8 * time.Second},
	}
	faults := producerFaults()
	for _, l := range ledgers[:tier.Size(1, 5, 6)] {
		for _, fault := range faults[:tier.Size(3, len(faults), len(faults))] {
			for seed := range tier.Size[uint64](1, 1, 3) {
				t.Run(fmt.Sprint(l.name, "/", fault.name, "/", seed+1), func(t *testing.T) { l.run(t, fault, seed+1, tier.Size(50, 100, 200), noPace) })
			}
		}
	}
}

// A producer puts a new record into blocks with old timestamps. The date that the receipt proves must still hold.
func TestPairsCannotBackdateARecord(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, age := range []uint64{9_000, 30_000} {
		synctest.Test(t, func(t *testing.T) {
			s := newResting(t, pairRules, quickConfig(4), func(i int, c *node.Config) { c.Mine = i < 3 })
			time.Sleep(30 * time.Second)
			c, made := cartel{s, s.Nodes[3:], t.Context()}, nowMS()
			txs := c.own(1)
			c.gossip(s.Nodes[3], c.branch(2, made-age, "", 0, txs...))
			if r := s.awaitReceipt(s.Nodes[0], txs[0].ID(), 30*time.Second); r.Tip.Timestamp+s.cfg.Chain.MaxBehindMS() < made {
				t.Errorf("the receipt proves a date %d ms before the record was made", made-r.Tip.Timestamp-s.cfg.Chain.MaxBehindMS())
			}
		})
	}
}

// Only the cartel produces, so it succeeds in leaving a record out.
func TestValidatorNoticesThatRecordsAreLeftOut(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{pairRules, slotRules} {
		t.Run(string(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testRecordsAreLeftOut(t, mode) })
		})
	}
}

func testRecordsAreLeftOut(t *testing.T, mode rulesMode) {
	mine := true
	s := newResting(t, mode, quickConfig(4), func(_ int, c *node.Config) { c.Mine = mine })
	mine = false
	for _, n := range s.Nodes {
		s.Leave(n)
		s.Restart(n)
	}
	time.Sleep(10 * time.Second)
	inclusion := func() node.Check {
		checks := s.Nodes[0].Node.Checks()
		return checks[slices.IndexFunc(checks, func(c node.Check) bool { return c.Name == "inclusion" })]
	}
	id := s.Record(0)
	time.Sleep(30 * time.Second)
	if got := inclusion().Code; got != "" {
		t.Errorf("no block has become final, but the check fails with %s", got)
	}
	stop := s.abuse(s.Nodes[3:], func(c cartel) {
		c.gossip(c.members[0], c.branch(2, nowMS()-1000, "", 0))
		waits.Sleep(c.ctx, time.Second)
	})
	s.await("a failing check", 15*time.Second, each(s.Nodes[:1], func(*Node) bool { return inclusion().Code == "records_left_out" }))
	for _, command := range []string{"expel", "ban add"} {
		if want := fmt.Sprint("lp2pnode ", command, " ", s.Nodes[3].address()); !strings.Contains(inclusion().Fix, want) {
			t.Errorf("want the advice %q, got %q", want, inclusion().Fix)
		}
	}
	stop()
	mine = true
	s.Leave(s.Nodes[1])
	s.Restart(s.Nodes[1])
	s.awaitReceipt(s.Nodes[0], id, time.Minute)
	if got := inclusion().Code; got != "" {
		t.Errorf("the record has a receipt, but the check fails with %s", got)
	}
}

// With this seed, the faulty validator leaves a branch that has more work than the final chain.
func TestFinalChainWinsOverALongerBranch(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, fault := range producerFaults() {
		if fault.name == "buries-a-record-under-late-pairs" {
			faultyLedger{"1-of-4-in-five-regions", []uint64{1, 1, 1, 1}, 1, simnet.FiveRegions(), 8 * time.Second}.run(t, fault, 2, 1, noPace)
			return
		}
	}
	t.Fatal("there is no such fault")
}
