package sim

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
)

// Config describes the nodes and their network. Functions take the number of a node,
// from 0.
type Config struct {
	Nodes int
	Seed  uint64            // for keys, regions, bootstrap lists, mining and packet loss
	Dials int               // entries in each node's bootstrap list; 0: 8
	Knows func(i int) []int // numbers of the peers in its bootstrap list, bad ones after all nodes; nil: random ones
	Chain chain.Params      // if zero, ToyChain for the hash power of all nodes

	// Validators is how many nodes, from the first, make blocks final with equal power. Bad
	// peers that vote come on top.
	Validators int

	Latencies simnet.Latencies             // nil: FiveRegions
	Bandwidth func(i int) simnet.Bandwidth // nil: DSL50
	Loss      float64                      // share of TCP segments lost
	HashPower func(i int) float64          // hashes per second, 0 for a node that does not mine; nil: no node mines
	Clock     func(i int) time.Duration    // how far the node's clock is ahead; nil: not at all

	// Bad adds a peer for each behaviour. The nodes then use libp2p's resource manager,
	// as shipped.
	Bad []Behaviour

	// BadApart keeps the bad peers from dialling each other. They then spend all their bandwidth
	// on the nodes, and less of the memory that Attack measures is theirs.
	BadApart bool

	// Lean nodes take less memory. Their disks keep no write-ahead log, so they cannot Crash.
	// CheckAll does not compare the changes that they report.
	Lean bool

	Log slog.Level // minimum level of printed log lines; 0: errors only
}

// DSL50 returns a bandwidth of 50 Mbit/s in both directions.
func DSL50(int) simnet.Bandwidth { return simnet.Bandwidth{Up: 50e6, Down: 50e6} }

// EqualPower gives every node the same hash power.
func EqualPower(perSecond float64) func(int) float64 { return func(int) float64 { return perSecond } }

// ToyChain returns the parameters of a chain that begins now. It has a block every ten seconds
// if all miners together try perSecond hashes per second.
func ToyChain(perSecond float64) chain.Params {
	const seconds = 10
	return chain.Params{
		Allocations:       map[chain.Address]uint64{},
		BlockIntervalMS:   seconds * 1000,
		ChainID:           "sim",
		Consensus:         "pow",
		InitialDifficulty: uint64(max(1, perSecond*seconds)),
		MaxBlockBytes:     200_000,
		MaxDataBytes:      100_000,
		RetargetWindow:    45,
		Reward:            50,
		Timestamp:         uint64(time.Now().UnixMilli()),
	}
}

// Sim is a network of nodes in one synctest bubble. Only the test's goroutine may call
// its methods. Failures end the test.
type Sim struct {
	Net   *simnet.Network
	Nodes []*Node
	Bad   []*Bad

	t     testing.TB
	cfg   Config
	log   *logHandler
	rng   *rand.Rand
	rules *chain.Rules
	began time.Time
}

// New starts a network of nodes. Call it in a synctest bubble. The nodes stop when the
// test ends.
func New(t testing.TB, cfg Config) *Sim {
	t.Helper()
	cfg.fill()
	s := &Sim{
		t: t, cfg: cfg, began: time.Now(), Net: simnet.NewNetwork(cfg.Latencies, cfg.Seed),
		rng: rand.New(rand.NewPCG(cfg.Seed, 3)),
		log: newLogHandler(cfg.Log, func(line string) { t.Log(line) }),
	}
	s.Net.SetLoss(cfg.Loss)
	var err error
	if s.rules, err = chain.NewRules(cfg.Chain); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	for range cfg.Nodes {
		s.addNode()
	}
	for _, behaviour := range cfg.Bad {
		s.addBad(behaviour)
	}
	for i, n := range s.Nodes {
		if cfg.Knows == nil {
			n.entries = s.randomEntries(n, s.Nodes)
			continue
		}
		for _, known := range cfg.Knows(i) {
			if bad := known - cfg.Nodes; bad >= 0 {
				n.entries = append(n.entries, s.Bad[bad].Addr())
			} else {
				n.entries = append(n.entries, s.Nodes[known].Addr())
			}
		}
	}
	s.start(s.Nodes...)
	s.startBad()
	return s
}

// InLine lets each node know only the one before it.
func InLine(i int) []int {
	if i == 0 {
		return nil
	}
	return []int{i - 1}
}

func (cfg *Config) fill() {
	if cfg.Dials == 0 {
		cfg.Dials = 8
	}
	if cfg.Latencies == nil {
		cfg.Latencies = simnet.FiveRegions()
	}
	if cfg.Bandwidth == nil {
		cfg.Bandwidth = DSL50
	}
	if cfg.HashPower == nil {
		cfg.HashPower = EqualPower(0)
	}
	if cfg.Clock == nil {
		cfg.Clock = func(int) time.Duration { return 0 }
	}
	if cfg.Log == 0 {
		cfg.Log = slog.LevelError
	}
	if cfg.Chain.Consensus == "" {
		cfg.Chain = ToyChain(cfg.totalPower())
	}
	if cfg.Validators > 0 {
		cfg.Chain.Validators = chain.Validators{}
	}
	add := func(number int64) {
		_, id, err := identity(cfg.Seed, number)
		if err != nil {
			panic(err) // an Ed25519 key always has an id
		}
		cfg.Chain.Validators[chain.Address(id.String())] = 1
	}
	for i := range cfg.Validators {
		add(int64(i))
	}
	for i, behaviour := range cfg.Bad {
		if behaviour.Finality != nil {
			add(firstBad + int64(i))
		}
	}
}

func (cfg *Config) totalPower() float64 {
	total := 0.0
	for i := range cfg.Nodes {
		total += cfg.HashPower(i)
	}
	return total
}

// interval is the chain's time between two blocks.
func (s *Sim) interval() time.Duration { return s.cfg.Chain.BlockInterval() }

// addMachine adds a machine in a random region.
func (s *Sim) addMachine(b simnet.Bandwidth) *simnet.Machine {
	s.t.Helper()
	m, err := s.Net.AddMachine(simnet.Region(s.rng.IntN(len(s.cfg.Latencies))), b)
	if err != nil {
		s.t.Fatal(err)
	}
	return m
}

// addNode adds a node with an empty disk without starting it.
func (s *Sim) addNode() *Node {
	s.t.Helper()
	i := len(s.Nodes)
	n, err := newNode(s, i, s.addMachine(s.cfg.Bandwidth(i)))
	if err != nil {
		s.t.Fatal(err)
	}
	s.Nodes = append(s.Nodes, n)
	return n
}

// randomEntries selects a random bootstrap list from other nodes and bad peers. It contains one
// node that was added earlier, so that the network is connected.
func (s *Sim) randomEntries(n *Node, others []*Node) []string {
	var entries, candidates []string
	earlier := others[:min(n.Index, len(others))]
	if len(earlier) > 0 {
		entries = append(entries, earlier[s.rng.IntN(len(earlier))].Addr())
	}
	for _, other := range others {
		if other != n {
			candidates = append(candidates, other.Addr())
		}
	}
	for _, b := range s.Bad {
		if !b.behaviour.Unlisted {
			candidates = append(candidates, b.Addr())
		}
	}
	for _, i := range s.rng.Perm(len(candidates)) {
		if len(entries) < s.cfg.Dials && (len(entries) == 0 || candidates[i] != entries[0]) {
			entries = append(entries, candidates[i])
		}
	}
	return entries
}

func addrsOf(nodes []*Node) []string {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr())
	}
	return addrs
}

// start opens nodes, waits for their hosts, and runs them.
func (s *Sim) start(nodes ...*Node) {
	s.t.Helper()
	for _, n := range nodes {
		if err := n.open(); err != nil {
			s.t.Fatalf("open %s: %v", n, err)
		}
	}
	synctest.Wait() // libp2p subscribes to events in goroutines
	for _, n := range nodes {
		n.run()
	}
}

// close stops everything.
func (s *Sim) close() {
	var all sync.WaitGroup
	for _, b := range s.Bad {
		if b.cancel != nil {
			b.cancel()
			all.Go(func() {
				if err := b.stop(); err != nil {
					s.t.Errorf("%s: %v", b, err)
				}
			})
		}
	}
	running := s.Running()
	for _, n := range running {
		n.cancel()
	}
	closing := make(chan struct{}, 16) // a store needs memory to close
	for _, n := range running {
		all.Go(func() {
			closing <- struct{}{}
			defer func() { <-closing }()
			if err := n.stop(); err != nil {
				s.t.Errorf("%s: %v", n, err)
			}
		})
	}
	all.Wait()
	synctest.Wait()
}

func (s *Sim) logf(format string, args ...any) {
	s.t.Helper()
	s.t.Logf("%9.1fs %s", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}
