package sim

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestOrdinaryNetworks lets each shape of a network meet each disturbance, and compares what users notice with the
// recorded figures. CONTRIBUTING.md says when a figure may change.
func TestOrdinaryNetworks(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, scene := range ordinaryScenes() {
		t.Run(scene.String(), func(t *testing.T) {
			if *ordinaryRecord {
				scene.record(t)
			} else {
				scene.judge(t)
			}
		})
	}
}

// ordinaryScene is a network that has to confirm a record or spread a block every two seconds.
type ordinaryScene struct {
	topology    topology
	disturbance disturbance
}

func (s ordinaryScene) String() string { return s.topology.name + "/" + s.disturbance.name }

// firstFollower is the first node that is no validator. It takes turns with node 0 in submitting records.
const firstFollower = 4

// topology says which machines reach each other.
type topology struct {
	name              string
	nodes, validators int // without validators, the chain is mined
	disturbed         int // the machine whose line is disturbed
	reaches           func(low, high int) bool
}

// disturbance is what happens to one machine's line, from the first record on.
type disturbance struct {
	name     string
	delay    time.Duration // is added to each round trip
	isCut    bool          // no packet passes
	lasts    time.Duration // 0 is for ever
	forgets  bool          // twelve seconds later, its connections die silently
	isOff    bool          // the last validator has lost its power
	kbits    float64       // the rate of the line; 0 leaves it fast
	requests int           // how many records it takes to show the effect; 0 is 14
}

func ordinaryScenes() (scenes []ordinaryScene) {
	all := func(_, _ int) bool { return true }
	follower := topology{"follower", 5, 4, firstFollower, all}
	for _, shape := range []topology{
		{"mesh", 5, 4, 0, all},
		follower,
		{"hub", 5, 4, firstFollower, func(_, high int) bool { return high == firstFollower }},
		{"sites", 6, 4, firstFollower, func(low, high int) bool { return low%2 == high%2 || low == firstFollower }},
		{"line", 5, 0, 2, func(low, high int) bool { return high == low+1 }},
	} {
		for _, d := range []disturbance{
			{name: "none"},
			{name: "delay", delay: 400 * milli},
			{name: "jam", delay: 1500 * milli},
			{name: "hiccup", delay: 400 * milli, lasts: 4 * time.Second},
			{name: "hiccup-dead", delay: 400 * milli, lasts: 4 * time.Second, forgets: true},
			{name: "outage-dead", isCut: true, lasts: 4 * time.Second, forgets: true},
			{name: "dead", lasts: 4 * time.Second, forgets: true},
			{name: "off", isOff: true},
			{name: "off-delay", isOff: true, delay: 400 * milli},
		} {
			if !d.isOff || shape.validators > 0 {
				scenes = append(scenes, ordinaryScene{shape, d})
			}
		}
	}
	return append(scenes, ordinaryScene{follower, disturbance{name: "64kbit", kbits: 64, requests: 60}})
}

func (p topology) connects(a, b int) bool { return p.reaches(min(a, b), max(a, b)) }

// latencies gives each machine a region of its own. Round trips take 20 to 32 ms, or too long for any dial.
func (p topology) latencies() simnet.Latencies {
	all := make(simnet.Latencies, p.nodes)
	for i := range p.nodes {
		for j := range p.nodes {
			delay := time.Hour
			if p.connects(i, j) {
				delay = time.Duration(10+(i+1)*(j+1)%7) * milli
			}
			all[i] = append(all[i], delay)
		}
	}
	return all
}

// start runs the nodes until they have found each other.
func (p topology) start(t *testing.T, seed uint64) *Sim {
	cfg := Config{Chain: ToyChain(1)}
	cfg.Chain.RetargetWindow = 0
	if p.validators > 0 {
		cfg = quickConfig(p.validators)
		pairRules.qualify(&cfg)
	}
	cfg.Nodes = 0
	cfg.Seed = seed
	cfg.Lean = true
	cfg.Latencies = p.latencies()
	if *lifeDebug {
		cfg.Log = slog.LevelDebug
	}
	s := New(t, cfg)
	for i := range p.nodes {
		s.Nodes = append(s.Nodes, must(newNode(s, i, must(s.Net.AddMachine(simnet.Region(i), DSL50(i))))))
	}
	for i, n := range s.Nodes {
		n.entries = addrsOf(slices.DeleteFunc(slices.Clone(s.Nodes), func(o *Node) bool { return o == n || !p.connects(i, o.Index) }))
		if p.validators > 0 {
			n.configure = makeQuiet
		}
		s.start(n)
		time.Sleep(137 * milli) // so that their timers do not run in step
	}
	time.Sleep(15 * time.Second)
	if p.validators > 0 {
		s.adopt(s.Nodes[0])
	}
	time.Sleep(3*time.Second + s.rng.N(10*time.Second))
	return s
}

func (d disturbance) begin(s *Sim, p topology) {
	machine := s.Nodes[p.disturbed].Machine
	machine.SetDelay(d.delay)
	if d.kbits > 0 {
		machine.SetBandwidth(kbits(d.kbits))
	}
	if d.isCut {
		s.Partition([]int{p.disturbed})
	}
	if d.lasts > 0 {
		time.AfterFunc(d.lasts, func() {
			machine.SetDelay(0)
			s.Net.Partition()
		})
	}
	if d.forgets {
		time.AfterFunc(d.lasts+12*time.Second, machine.ForgetConnections)
	}
	if d.isOff {
		last := s.Nodes[p.validators-1]
		last.Machine.PowerOff()
		s.Leave(last)
	}
}

// request submits a record or mines a block at a node. The function waits until the record is final there, or until
// all nodes have the block.
func (p topology) request(s *Sim, number int) (at int, await func(context.Context)) {
	if p.validators == 0 {
		b := s.Mine(s.Nodes[0], 10_000)
		return 0, func(ctx context.Context) {
			for _, n := range s.Nodes {
				awaitLedger(ctx, n, func() bool { return n.Ledger().Tip().Tip.Height >= b.Height })
			}
		}
	}
	n := s.Nodes[number%2*firstFollower]
	id := s.Record(n.Index)
	return n.Index, func(ctx context.Context) {
		awaitLedger(ctx, n, func() bool {
			found, err := n.Node.Store().Transaction(id)
			return err == nil && n.Ledger().Final().Height > found.Height
		})
	}
}

func awaitLedger(ctx context.Context, n *Node, holds func() bool) {
	for changed := n.Ledger().Changed(); !holds() && ctx.Err() == nil; changed = n.Ledger().Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// play returns the figures of one run. A request that is still open two minutes after the last counts with its wait so far.
func (s ordinaryScene) play(t *testing.T, seed uint64) figures {
	sim := s.topology.start(t, seed)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	before := sentBytes(sim.Nodes)
	s.disturbance.begin(sim, s.topology)
	var mu sync.Mutex
	waits := map[int][]time.Duration{} // guarded by mu; by node
	var open sync.WaitGroup
	for i := range cmp.Or(s.disturbance.requests, 14) {
		at, await := s.topology.request(sim, i)
		open.Go(func() {
			began := time.Now()
			await(ctx)
			mu.Lock()
			defer mu.Unlock()
			waits[at] = append(waits[at], time.Since(began))
		})
		time.Sleep(2137 * milli)
	}
	time.AfterFunc(2*time.Minute, cancel)
	open.Wait()

	var got figures
	got[medianAtFirst], got[longestAtFirst] = medianAndLongest(waits[0])
	got[medianAtFollower], got[longestAtFollower] = medianAndLongest(waits[firstFollower])
	got[kilobytesSent] = float64(sentBytes(sim.Nodes)-before) / 1000 / float64(len(sim.Nodes))
	for _, n := range sim.Nodes {
		n.Machine.ResetConnections() // Network.Close would wait for dead ones on a mutex, which stops virtual time.
	}
	time.Sleep(milli)
	return got
}

func medianAndLongest(waits []time.Duration) (median, longest float64) {
	if len(waits) == 0 {
		return 0, 0
	}
	slices.Sort(waits)
	return waits[len(waits)/2].Seconds(), slices.Max(waits).Seconds()
}
