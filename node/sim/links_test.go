package sim

import (
	"encoding/base64"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	fullBlock = 1_000_000
	// largeRecord and smallRecord are bytes of random data. A block of small records is announced in 18 kB.
	largeRecord = 24_000
	smallRecord = 300
)

// links is a network in which all nodes are connected to each other, and blocks may have a megabyte.
type links struct {
	*Sim
	bandwidth []simnet.Bandwidth // of each machine, also of those that join later
}

func kbits(rate float64) simnet.Bandwidth {
	return simnet.Bandwidth{Up: rate * 1000, Down: rate * 1000}
}

// newLinks starts the first nodes. Without validators, blocks appear only when the test mines them.
func newLinks(t *testing.T, seed uint64, nodes, validators int, bandwidth []simnet.Bandwidth) *links {
	l := &links{bandwidth: bandwidth}
	cfg := Config{Chain: ToyChain(1)}
	cfg.Chain.RetargetWindow = 0
	if validators > 0 {
		cfg = scheduleConfig(2 * time.Second)
		cfg.HashPower = func(i int) float64 { return float64(max(min(validators-i, 1), 0)) }
	}
	cfg.Nodes = nodes
	cfg.Validators = validators
	cfg.Seed = seed
	cfg.Lean = true
	cfg.Latencies = simnet.FiveRegions()
	cfg.Chain.MaxBlockBytes = fullBlock
	cfg.Bandwidth = func(i int) simnet.Bandwidth { return l.bandwidth[i] }
	cfg.Knows = func(i int) []int { return firstNumbers(i) }
	if *lifeDebug {
		cfg.Log = slog.LevelDebug
	}
	l.Sim = New(t, cfg)
	if validators > 0 {
		for _, n := range l.Nodes {
			l.Leave(n)
			n.configure = makeQuiet
		}
		l.Restart(l.Nodes...)
	}
	time.Sleep(time.Minute)
	return l
}

func firstNumbers(count int) (numbers []int) {
	for i := range count {
		numbers = append(numbers, i)
	}
	return numbers
}

// fill returns records of random data that nearly fill a block, and their size.
func (l *links) fill(each int) (txs []*chain.Transaction, size int) {
	for size+2*each+2000 < fullBlock {
		data := make([]byte, each)
		for i := range data {
			data[i] = byte(l.rng.Uint32())
		}
		tx := l.sign(unsignedRecord(l.rng.Uint64(), base64.StdEncoding.EncodeToString(data)))
		txs = append(txs, tx)
		size += len(tx.Raw()) + 1
	}
	return txs, size
}

// burst submits a megabyte of records at a node. On a mined chain, that node mines them two seconds later.
func (l *links) burst(at *Node, each int) (txs []*chain.Transaction, size int) {
	txs, size = l.fill(each)
	for _, tx := range txs {
		must(0, at.Node.SubmitTransaction(l.t.Context(), tx))
	}
	if l.cfg.Validators == 0 {
		time.Sleep(2 * time.Second)
		l.mineWith(at, txs)
	}
	return txs, size
}

// awaitRecords waits until a node has all records in blocks, which are final if the chain has validators.
func (l *links) awaitRecords(n *Node, txs []*chain.Transaction, deadline time.Time) {
	l.t.Helper()
	for _, tx := range txs {
		for !l.hasSettled(n, tx) {
			if time.Now().After(deadline) {
				l.t.Fatalf("%s with %.0f bit/s lacks records at height %d: %+v", n, l.bandwidth[n.Index], n.Ledger().Tip().Tip.Height, n.Network().Sync())
			}
			time.Sleep(250 * time.Millisecond)
		}
	}
}

func (l *links) hasSettled(n *Node, tx *chain.Transaction) bool {
	isIncluded := must(n.Ledger().Account(tx.From)).Nonce > 0
	if !isIncluded || l.cfg.Validators == 0 {
		return isIncluded
	}
	r, _ := n.Ledger().Receipt(tx.ID())
	return r != nil && r.Header.Height <= n.Ledger().Final().Height
}

// linkTime returns how long bytes take at a number of bits a second.
func linkTime(bytes int, rate float64) time.Duration {
	return time.Duration(float64(bytes) * 8 / rate * float64(time.Second))
}

// requireNoBlame fails if a node has disconnected a peer or has found fault with it.
func (l *links) requireNoBlame() {
	l.t.Helper()
	for _, n := range l.Running() {
		for _, e := range n.Network().EventCounts() {
			isDisconnection := e.Event == reputation.EventDisconnected && e.Reason != reputation.ReasonClosed
			if isDisconnection || e.Event == reputation.EventPenalized {
				l.t.Errorf("%s with %.0f bit/s: %+v", n, l.bandwidth[n.Index], e)
			}
		}
	}
}

// requireLinkTime measures how long the last node takes for some records, and how much it receives meanwhile. Both have
// to stay within a multiple of their size. The node may pause its peers for a stall only a number of times in all.
func (l *links) requireLinkTime(limit float64, allowedStalls uint64, begin func() ([]*chain.Transaction, int)) {
	l.t.Helper()
	last := len(l.bandwidth) - 1
	var before uint64
	if last < len(l.Nodes) {
		before = l.Nodes[last].Machine.Received()
	}
	began := time.Now()
	txs, size := begin()
	slow, needed := l.Nodes[last], linkTime(size, l.bandwidth[last].Down)
	l.awaitRecords(slow, txs, began.Add(4*needed))
	took := float64(time.Since(began)) / float64(needed)
	received := float64(slow.Machine.Received()-before) / float64(size)
	l.logf("%.2f times the link's time of %v, and %.2f times the bytes", took, needed.Round(time.Second), received)
	if took > limit || received > limit {
		l.t.Errorf("want at most %.1f times", limit)
	}
	l.requireNoBlame()
	for _, e := range slow.Network().EventCounts() {
		// With more peers on the slowest link, the request line of one can be late, which costs it a pause of seconds.
		isLateRequest := last > 4 && e.Reason == reputation.ReasonBroken
		isAllowedStall := e.Reason == reputation.ReasonStalled && e.Count <= allowedStalls
		if e.Event == reputation.EventPaused && !isLateRequest && !isAllowedStall {
			l.t.Errorf("the slow node blames a peer: %+v", e)
		}
	}
}

// behindSlowLink returns the links of some fast machines and a slow one.
func behindSlowLink(fast int, rate float64) []simnet.Bandwidth {
	return append(slices.Repeat([]simnet.Bandwidth{DSL50(0)}, fast), kbits(rate))
}

type linkCase struct {
	kbits             float64
	peers, validators int
	each              int // bytes of a record
	limit             float64
}

func (c linkCase) String() string {
	return fmt.Sprintf("%.0fk-%d-peers-%d-validators-%d", c.kbits, c.peers, c.validators, c.each)
}

// runLinkCases runs the first cases in every tier, and the others in the tier long.
func runLinkCases(t *testing.T, usual int, cases []linkCase, test func(*testing.T, linkCase)) {
	tier.Need(t, tier.Simulation)
	for _, c := range cases[:tier.Size(usual, len(cases), len(cases))] {
		t.Run(c.String(), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, c) }) })
	}
}

func TestNodeJoinsInTheTimeOfItsLink(t *testing.T) {
	runLinkCases(t, 3, []linkCase{
		{64, 1, 0, largeRecord, 1.3},
		{192, 3, 0, largeRecord, 1.5},
		{64, 4, 4, largeRecord, 1.5},
		{192, 1, 0, largeRecord, 1.3},
		{64, 3, 0, largeRecord, 1.5},
		{32, 1, 0, largeRecord, 1.3},
		{32, 8, 0, largeRecord, 2},
		{192, 8, 4, largeRecord, 1.5},
	}, func(t *testing.T, c linkCase) {
		l := newLinks(t, 1, c.peers, c.validators, behindSlowLink(c.peers, c.kbits))
		txs, size := l.burst(l.Nodes[0], c.each)
		time.Sleep(30 * time.Second)
		l.requireLinkTime(c.limit, 0, func() ([]*chain.Transaction, int) {
			l.Join()
			return txs, size
		})
	})
}

func TestDownloadSkipsALargeBlockThatHasArrivedMeanwhile(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		l := newLinks(t, 1, 1, 0, behindSlowLink(1, 64))
		miner := l.Nodes[0]
		mine := func(txs ...*chain.Transaction) *chain.Block {
			for _, tx := range txs {
				must(0, miner.Node.SubmitTransaction(t.Context(), tx))
			}
			time.Sleep(2 * time.Second)
			return l.mineWith(miner, txs)
		}
		txs, size := l.fill(largeRecord)
		large := mine(txs...)
		mine(l.sign(unsignedRecord(1, "small")))
		l.Join()
		time.Sleep(10 * time.Second)
		slow := l.Nodes[1].Ledger()
		must(slow.AddBlocks(chain.Source{Origin: chain.FromSync}, large))
		time.Sleep(linkTime(size, 64_000) / 5)
		if got := slow.Tip().Tip.Height; got != large.Height+1 {
			t.Errorf("want the small block after the large one, got height %d", got)
		}
		l.requireNoBlame()
	})
}

func TestSlowNodeCatchesUpAfterABurst(t *testing.T) {
	runLinkCases(t, 2, []linkCase{
		{192, 3, 0, largeRecord, 2.5},
		{192, 3, 4, largeRecord, 2.5},
		{192, 1, 0, largeRecord, 2.5},
		{192, 4, 4, largeRecord, 2.5},
		{192, 3, 4, smallRecord, 2.5},
		{192, 8, 0, smallRecord, 2.5},
		{64, 3, 4, largeRecord, 2.5},
		{32, 3, 4, largeRecord, 2.5},
		{32, 8, 4, largeRecord, 2.5},
		{1000, 3, 4, largeRecord, 2.5},
	}, func(t *testing.T, c linkCase) {
		l := newLinks(t, 1, c.peers+1, c.validators, behindSlowLink(c.peers, c.kbits))
		var allowedStalls uint64
		if c.kbits == 32 && c.peers == 8 { // Eight handshakes alone fill this link, so that an honest answer can be late.
			allowedStalls = 1
		}
		l.requireLinkTime(c.limit, allowedStalls, func() ([]*chain.Transaction, int) { return l.burst(l.Nodes[0], c.each) })
		if slow := l.Nodes[c.peers]; slow.Index < c.validators {
			l.Leave(l.Nodes[1]) // so that there is no quorum without the slow validator's vote
			l.awaitReceipt(slow, l.Record(0), time.Minute)
		}
	})
}

// TestSlowValidatorsWaitForALargeBlock has a quorum that needs one of two slow validators.
func TestSlowValidatorsWaitForALargeBlock(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		l := newLinks(t, 1, 4, 4, append(behindSlowLink(2, 48), kbits(48)))
		txs, size := l.burst(l.Nodes[0], largeRecord)
		needed := linkTime(size, 48_000)
		height := func() int { return int(l.Nodes[3].Ledger().Tip().Tip.Height) }
		time.Sleep(needed / 3)
		before := height()
		time.Sleep(2 * needed / 3)
		rivals := height() - before
		l.logf("%d rival blocks", rivals)
		if rivals > 6 { // Without the pause there are nine, and with it about one.
			t.Error("want only a few while the large block is on its way")
		}
		for _, n := range l.Nodes {
			l.awaitRecords(n, txs, time.Now().Add(10*needed))
		}
		l.requireNoBlame()
	})
}

// drawLink draws each direction of a link from 32 kbit/s to 1 Gbit/s, on a logarithmic scale.
func drawLink(rng *rand.Rand) simnet.Bandwidth {
	draw := func() float64 { return 32e3 * math.Pow(1e9/32e3, rng.Float64()) }
	return simnet.Bandwidth{Up: draw(), Down: draw()}
}

// TestLifeOnAnyLink lets two to nine machines with random links go through a burst, a change of a link, and a join.
func TestLifeOnAnyLink(t *testing.T) {
	tier.Need(t, tier.Simulation)
	first := tier.Size[uint64](6, 0, 0) // Some of the first lives take half a minute.
	for seed := first; seed < first+tier.Size[uint64](3, 200, 1000); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { liveOnAnyLink(t, seed) }) })
	}
}

func liveOnAnyLink(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 98))
	peers := 1 + rng.IntN(8)
	var bandwidth []simnet.Bandwidth
	for range peers + 1 {
		bandwidth = append(bandwidth, drawLink(rng))
	}
	validators := 0
	if seed%2 == 1 {
		validators = min(peers, 4)
	}
	l := newLinks(t, seed, peers, validators, bandwidth)
	each := largeRecord
	if rng.IntN(16) == 0 {
		each = smallRecord
	}
	source := l.Nodes[rng.IntN(peers)]
	began := time.Now()
	txs, size := l.burst(source, each)

	// One link changes during the burst, and the limit counts the slower of its two rates.
	time.Sleep(time.Duration(rng.IntN(10)) * time.Second)
	changed, next := rng.IntN(peers), drawLink(rng)
	slowest := slices.Clone(l.bandwidth[:peers])
	slowest[changed] = simnet.Bandwidth{Up: min(next.Up, slowest[changed].Up), Down: min(next.Down, slowest[changed].Down)}
	l.bandwidth[changed] = next
	l.Nodes[changed].Machine.SetBandwidth(next)
	limit := lifeSlack + 5*slowestPath(size, slowest, source.Index, validators)/2 + fullUplink(size, slowest, source.Index)
	for _, n := range l.Nodes {
		l.awaitRecords(n, txs, began.Add(2*limit))
	}
	l.requireWithin("the burst", began, limit)

	var bestUplink float64
	for _, b := range l.bandwidth[:peers] {
		bestUplink = max(bestUplink, b.Up)
	}
	began = time.Now()
	needed := linkTime(size, min(bestUplink, l.bandwidth[peers].Down))
	limit = lifeSlack + 3*needed/2
	if validators > 0 { // Their chain also has up to a few hundred empty blocks, with headers and certificates.
		limit += needed
	}
	l.awaitRecords(l.Join(), txs, began.Add(2*limit))
	l.requireWithin("the join", began, limit)
	l.requireNoBlame()
	l.CheckSome(1)
}

// lifeSlack is the time for round trips, turns and trials, which does not depend on the size of a burst.
const lifeSlack = 30 * time.Second

// slowestPath returns how long bytes need to leave their source, to reach the validators and leave them, and to pass the
// slowest downlink. An uplink carries them for each peer that has no other source. If the quorum needs a slow
// validator, blocks come too late for their votes, and each producer may put the same records into a block of its own.
func slowestPath(bytes int, bandwidth []simnet.Bandwidth, source, validators int) time.Duration {
	out := linkTime(bytes*(len(bandwidth)-1), bandwidth[source].Up)
	var in, between time.Duration
	for i, b := range bandwidth {
		in = max(in, linkTime(bytes, b.Down))
		if i < validators {
			between = max(between, linkTime(bytes, min(b.Up, b.Down)))
		}
	}
	return out + time.Duration(validators)*between + in
}

// fullUplink returns how long the slowest uplink needs to relay the bytes once. The answers to pings wait behind them, so
// the peers' windows are at their smallest meanwhile, however fast the downlink is.
func fullUplink(bytes int, bandwidth []simnet.Bandwidth, source int) (longest time.Duration) {
	if len(bandwidth) < 3 { // Nobody has a peer to relay to.
		return 0
	}
	for i, b := range bandwidth {
		if i != source {
			longest = max(longest, linkTime(bytes, b.Up))
		}
	}
	return longest
}

func (l *links) requireWithin(what string, began time.Time, limit time.Duration) {
	l.t.Helper()
	took := time.Since(began)
	l.logf("%s took %.2f of its limit of %v", what, float64(took)/float64(limit), limit.Round(time.Second))
	if took > limit {
		l.t.Errorf("%s is too slow, with the links %.0f", what, l.bandwidth)
	}
}

// TestHealthyPeerTakesOverFromATricklingOne lets a node begin with a peer whose uplink trickles above the floor.
func TestHealthyPeerTakesOverFromATricklingOne(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, rate := range []float64{50_000, 192} {
		t.Run(fmt.Sprint(rate, "k"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLinks(t, 1, 2, 0, behindSlowLink(2, rate))
				txs, size := l.burst(l.Nodes[0], largeRecord)
				l.RequireOneTip(time.Minute)
				l.Leave(l.Nodes[1])
				l.Nodes[0].Machine.SetBandwidth(kbits(24))
				joined := l.Join()
				time.Sleep(30 * time.Second)
				l.Nodes[1].entries = []string{joined.Addr()}
				l.Restart(l.Nodes[1])
				l.awaitRecords(joined, txs, time.Now().Add(5*time.Second+13*linkTime(size, 1000*rate)/10))
			})
		})
	}
}

// playSlowLink shows a validator that waits for a block for minutes. It must blame nobody else, neither then nor afterwards.
func playSlowLink(w *witness) {
	l := newLinks(w.T, 1, 4, 4, behindSlowLink(3, 40))
	slow := l.Nodes[3]
	txs, _ := l.burst(l.Nodes[0], largeRecord)
	time.Sleep(2 * time.Minute)
	l.awaitCause(slow, condition.SlowLink)
	w.sees(slow, condition.SlowLink)
	requireOnly := func(codes ...string) {
		for _, c := range slices.Concat(slow.Node.Checks(), slow.Node.Warnings()) {
			if !c.OK && !slices.Contains(codes, c.Code) {
				w.Errorf("the slow validator reports %+v", c)
			}
		}
	}
	requireOnly("slow_link", "catching_up")
	for range 3 {
		l.awaitReceipt(l.Nodes[0], l.Record(0), time.Minute)
	}
	l.await("the refusal of a backup", 30*time.Second, func() bool { return slow.Node.Incomplete() != nil })
	l.awaitRecords(slow, txs, time.Now().Add(5*time.Minute))
	time.Sleep(30 * time.Second)
	requireOnly()
}

// A node that waits for its link cannot follow the votes, so it leaves the judgement of validators to the other nodes.
func TestNodeBehindASlowLinkReportsNoValidatorAsMissing(t *testing.T) {
	tier.Need(t, tier.Long)
	synctest.Test(t, func(t *testing.T) {
		l := newLinks(t, 1, 4, 4, behindSlowLink(4, 40))
		l.Leave(l.Nodes[3]) // before the slow node starts, because a disconnection that it sees does count
		fast, slow := l.Nodes[0], l.Join()
		l.awaitReceipt(slow, l.Record(0), time.Minute)
		l.burst(fast, largeRecord)
		time.Sleep(2 * time.Minute)
		l.awaitCause(slow, condition.SlowLink)
		isMissing := func(v node.Validator) bool { return v.Missing != "" }
		if !slices.ContainsFunc(fast.finality().Validators, isMissing) {
			t.Error("the fast node does not report the validator that has left")
		}
		if validators := slow.finality().Validators; slices.ContainsFunc(validators, isMissing) {
			t.Errorf("the slow node reports %+v", validators)
		}
	})
}

// TestManyNodesJoinThroughASlowUplink has so many nodes fetch one block that each of them alone would be below the floor.
func TestManyNodesJoinThroughASlowUplink(t *testing.T) {
	tier.Need(t, tier.Long)
	synctest.Test(t, func(t *testing.T) {
		const joiners, rate = 10, 32
		l := newLinks(t, 1, 1, 0, append([]simnet.Bandwidth{kbits(rate)}, slices.Repeat([]simnet.Bandwidth{DSL50(0)}, joiners)...))
		txs, size := l.burst(l.Nodes[0], largeRecord)
		began := time.Now()
		for range joiners {
			l.Join()
		}
		for _, n := range l.Nodes {
			l.awaitRecords(n, txs, began.Add(5*linkTime(size, 1000*rate)))
		}
		l.logf("all nodes have the block after %v", time.Since(began))
	})
}
