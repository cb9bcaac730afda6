package sim

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// mixedLedger is a resting ledger on a LAN, of which as many validators are faulty as it tolerates. They behave at first.
type mixedLedger struct {
	*Sim
	faulty []*faultyValidator
}

// newMixedLedger lets the honest validators know only the faulty ones if dependent is set. change may be nil.
func newMixedLedger(t *testing.T, mode rulesMode, validators int, seed uint64, dependent bool, change func(*Config)) mixedLedger {
	return newPacedMixedLedger(t, mode, validators, seed, dependent, change, noPace)
}

func newPacedMixedLedger(t *testing.T, mode rulesMode, validators int, seed uint64, dependent bool, change func(*Config), paces paces) mixedLedger {
	var l mixedLedger
	honest := validators - (validators-1)/3
	cfg := quickConfig(honest)
	cfg.Seed, cfg.Chain.MaxBlockBytes, cfg.Chain.Reward = seed, 1_000_000, 0
	var numbers []int
	for i := honest; i < validators; i++ {
		v := &faultyValidator{}
		l.faulty, cfg.Bad, numbers = append(l.faulty, v), append(cfg.Bad, v.behaviour()), append(numbers, i)
	}
	if dependent {
		cfg.Knows = func(int) []int { return numbers }
	}
	if change != nil {
		change(&cfg)
	}
	l.Sim = New(t, cfg)
	for i, n := range l.Nodes {
		l.Leave(n)
		n.configure = func(c *node.Config) {
			makeQuiet(c)
			c.FreeRate = 1 << 24
			c.Pace = paces.of(i)
		}
	}
	l.Restart(l.Nodes...)
	l.awaitMesh()
	if mode == pairRules {
		l.adopt(l.Nodes[0])
		paces.spendBurst(l.Sim, slices.Concat(l.Nodes, l.members()))
	}
	l.awaitReceipt(l.Nodes[0], l.Record(0), 30*time.Second)
	time.Sleep(8 * time.Second) // The faulty validators save up slots.
	return l
}

func (l mixedLedger) awaitMesh() {
	peers := len(l.Nodes) + len(l.faulty) - 1
	l.await("all connections", 2*time.Minute, each(l.Nodes, func(n *Node) bool { return len(n.Network().NodesAndReaders()) == peers }))
}

func (l mixedLedger) members() (members []*Node) {
	for _, v := range l.faulty {
		members = append(members, v.member())
	}
	return members
}

// producing returns a function that makes the blocks of some faulty validators.
func (l mixedLedger) producing(fault producerFault, members ...*Node) func(context.Context) {
	return func(ctx context.Context) {
		c := cartel{l.Sim, members, ctx}
		if fault.prepare != nil {
			fault.prepare(c)
		}
		every(ctx, 5*milli, func() { fault.step(c) })
	}
}

// lying returns a function that lets all faulty validators tell a lie.
func (l mixedLedger) lying(name string) (all []func(context.Context)) {
	tell := lies()[slices.IndexFunc(lies(), func(one lie) bool { return one.name == name })].tell
	for _, v := range l.faulty {
		all = append(all, func(ctx context.Context) { tell(ctx, v) })
	}
	return all
}

// changing returns a function that gives a faulty validator a new way of producing, a new way of voting and new lies
// every few seconds.
func (l mixedLedger) changing(v *faultyValidator) func(context.Context) {
	rng := rand.New(rand.NewPCG(l.cfg.Seed, uint64(77+v.Number)))
	return func(ctx context.Context) {
		for ctx.Err() == nil {
			fault, votes := pick(rng, producerFaults()), pick(rng, votings())
			members := pick(rng, [][]*Node{l.members(), {v.member()}})
			all, names := []func(context.Context){l.producing(fault, members...)}, []string{fault.name, votes.name}
			for i, lie := range lies() {
				if rng.IntN(4) == 0 || i == 0 && rng.IntN(2) == 0 { // The slow clock is the most dangerous lie.
					all, names = append(all, func(ctx context.Context) { lie.tell(ctx, v) }), append(names, lie.name)
				}
			}
			l.logf("%s: %s", v, strings.Join(names, ", "))
			v.voting.Store(&votes)
			stop := l.misbehave(all...)
			waits.Sleep(ctx, time.Duration(2000+rng.IntN(13_000))*milli)
			stop()
		}
	}
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

// expel lets the honest validators remove the faulty ones, and returns the longest time that one removal took.
func (l mixedLedger) expel() (longest time.Duration) {
	for _, member := range l.members() {
		began := time.Now()
		l.setPower(l.Nodes, member, 0)
		longest = max(longest, time.Since(began))
	}
	return longest
}

// requireHonestUnharmed checks that no honest node has penalized or named another.
func (l mixedLedger) requireHonestUnharmed() {
	l.t.Helper()
	isHonest := func(a chain.Address) bool {
		return slices.ContainsFunc(l.Nodes, func(n *Node) bool { return n.address() == a })
	}
	for _, n := range l.Nodes {
		for _, p := range n.Network().Peers() {
			for _, e := range p.Events {
				if e.Event == reputation.EventPenalized && isHonest(chain.Address(p.ID.String())) {
					l.t.Errorf("%s has penalized an honest peer: %+v", n, e)
				}
			}
		}
		for _, v := range n.finality().Validators {
			if isHonest(v.Address) && (v.Evidence != nil || v.ConflictingBlocks != "" || v.Missing != "") {
				l.t.Errorf("%s names an honest validator: %+v", n, v)
			}
		}
	}
}

// requireReceipts checks that each of some records becomes final within a limit.
func (l mixedLedger) requireReceipts(count int, pause, limit time.Duration) (ids []chain.Hash) {
	l.t.Helper()
	took, ids := l.stream(len(l.Nodes), count, pause)
	if longest := slices.Max(took); longest > limit {
		l.t.Errorf("want each record final within %s, got up to %s", limit, longest)
	}
	return ids
}

// requireService checks that records and the removal of the faulty validators become final within a limit.
func (l mixedLedger) requireService(lasts, pause, limit time.Duration) (ids []chain.Hash) {
	l.t.Helper()
	ids = l.requireReceipts(int(lasts/pause), pause, limit)
	l.requireHonestUnharmed()
	if longest := l.expel(); longest > limit {
		l.t.Errorf("want each removal within %s, got up to %s", limit, longest)
	}
	return ids
}

var firstCombination = flag.Uint64("first-combination", 0, "the first seed of TestCombinedFaultsCannotStopTheLedger")

func TestCombinedFaultsCannotStopTheLedger(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for i := range tier.Size[uint64](3, 24, 100) { // Seeds 3 and 4 have seven validators, and take half a minute each.
		seed := *firstCombination + i
		mode, validators := []rulesMode{pairRules, slotRules, pairRules}[seed%3], []int{4, 4, 4, 7, 7}[seed%5]
		t.Run(fmt.Sprint(seed, "/", mode, "/", validators), func(t *testing.T) { testCombinedFaults(t, mode, validators, seed, noPace) })
	}
}

func testCombinedFaults(t *testing.T, mode rulesMode, validators int, seed uint64, paces paces) {
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(seed, 76))
		l := newPacedMixedLedger(t, mode, validators, seed, rng.IntN(2) == 0, nil, paces)
		var all []func(context.Context)
		for _, v := range l.faulty {
			all = append(all, l.changing(v))
		}
		stop := l.misbehave(all...)
		defer stop()
		pause := pick(rng, []time.Duration{203 * milli, 730 * milli, 3100 * milli})
		ids := l.requireService(time.Duration(tier.Size(20, 45, 90))*time.Second, pause, 10*time.Second)
		stop()
		l.awaitReceipt(l.Nodes[0], l.Record(0), 30*time.Second)
		l.RequireOnce(ids)
		l.requireHonestUnharmed()
		l.CheckAll()
	})
}
