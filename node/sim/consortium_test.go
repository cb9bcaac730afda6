package sim

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
)

// consortium describes a ledger with slots of 200 ms, and the faults under which it has to issue receipts.
type consortium struct {
	validators int
	stake      bool
	rules      rulesMode               // empty is rules 1
	roundTrip  time.Duration           // between any two nodes; 0 spreads them over five regions
	relays     int                     // if there are any, each validator reaches only one of them
	clocks     func(int) time.Duration // of the validators, and then of the relays
	pause      time.Duration           // between two records; 0 is six records a second

	// These faults begin just before the first record.
	dead          int           // validators that lose their power
	lostFollowers int           // the validators have been restarted in turn since these joined
	voteSync      time.Duration // how long the first validator needs to save a vote
}

// costs is what a run of a consortium has measured.
type costs struct {
	Waits        []time.Duration // for each receipt, ascending
	Blocks, Lost uint64          // that became final, and that were lost to forks
	Sent         uint64          // bytes, by the average node
	Lasted       time.Duration
	ReceiptBytes int
}

func (c *costs) add(run costs) {
	c.Waits = slices.Sorted(slices.Values(append(c.Waits, run.Waits...)))
	c.Blocks += run.Blocks
	c.Lost += run.Lost
	c.Sent += run.Sent
	c.Lasted += run.Lasted
	c.ReceiptBytes = max(c.ReceiptBytes, run.ReceiptBytes)
}

func (c *costs) median() time.Duration  { return c.Waits[len(c.Waits)/2] }
func (c *costs) longest() time.Duration { return c.Waits[len(c.Waits)-1] }
func (c *costs) lostPercent() float64   { return 100 * float64(c.Lost) / float64(c.Lost+c.Blocks) }

// reaches reports whether there is a link between two nodes.
func (c consortium) reaches(i, j int) bool {
	low, high := min(i, j), max(i, j)
	return c.relays == 0 || low >= c.validators || high == c.validators+low%c.relays
}

// links gives each node a region of its own.
func (c consortium) links() simnet.Latencies {
	links := make(simnet.Latencies, c.validators+c.relays+c.lostFollowers)
	for i := range links {
		for j := range links {
			delay := cmp.Or(c.roundTrip/2, simnet.FiveRegions()[i%5][j%5])
			if !c.reaches(i, j) {
				delay = time.Hour
			}
			links[i] = append(links[i], delay+delay*time.Duration((i+1)*(j+1)%7-3)/50) // no two links are quite equal
		}
	}
	return links
}

// start runs the nodes until they have found each other. They know the relays, or else the first four validators.
func (c consortium) start(t *testing.T, seed uint64, configure func(*Node, *node.Config)) *Sim {
	cfg := quickConfig(c.validators)
	cfg.Nodes, cfg.Seed, cfg.Latencies, cfg.Clock = 0, seed, c.links(), c.clocks
	if c.stake {
		cfg.Chain.Consensus, cfg.Chain.EpochBlocks, cfg.Chain.MinBond, cfg.Chain.UnbondingBlocks = "stake", 20, 1, 40
	}
	c.rules.qualify(&cfg)
	s := New(t, cfg)
	for i := range cfg.Latencies {
		n := must(newNode(s, i, must(s.Net.AddMachine(simnet.Region(i), DSL50(i)))))
		n.configure = func(cfg *node.Config) { configure(n, cfg) }
		s.Nodes = append(s.Nodes, n)
	}
	validators, others, known := s.Nodes[:c.validators], s.Nodes[c.validators:], s.Nodes[:4]
	if c.relays > 0 {
		known = others
	}
	for _, n := range s.Nodes {
		n.entries = addrsOf(slices.DeleteFunc(slices.Clone(known), func(o *Node) bool { return o == n || !c.reaches(n.Index, o.Index) }))
	}
	s.start(validators...)
	time.Sleep(3 * time.Second)
	for _, n := range others {
		s.start(n)
		time.Sleep(137 * time.Millisecond)
	}
	time.Sleep(20 * time.Second)
	if c.rules == pairRules {
		s.adopt(validators[0])
		time.Sleep(3 * time.Second)
	}
	if c.lostFollowers > 0 {
		for _, n := range validators {
			s.Leave(n)
			time.Sleep(2 * time.Second)
			s.Restart(n)
			time.Sleep(20 * time.Second)
		}
	}
	return s
}

// run submits records to the validators in turn, and checks that each becomes final once and that nobody is penalized.
func (c consortium) run(t *testing.T, seed uint64, records int) (result costs) {
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		s := c.start(t, seed, func(n *Node, cfg *node.Config) {
			makeQuiet(cfg)
			cfg.MineEmpty = c.stake
			if n.Index == 0 {
				cfg.FS = errorfs.Wrap(cfg.FS, delayVotes(&slow, c.voteSync))
			}
		})
		slow.Store(true)
		lost := slices.Concat(s.Nodes[c.validators-c.dead:c.validators], s.Nodes[c.validators+c.relays:])
		for _, n := range lost {
			n.Machine.PowerOff()
		}
		for _, n := range lost {
			s.Crash(n)
		}
		pause := cmp.Or(c.pause, 170*time.Millisecond)
		if c.rules == adopting {
			first, order := s.Nodes[0].Node, s.adoptionOrder(s.Nodes[0])
			time.AfterFunc(time.Duration(records/2)*pause, func() { _ = first.SubmitTransaction(t.Context(), order) })
		}
		result = s.measureCosts(s.Nodes[:c.validators-c.dead], records, pause)
		if c.rules == adopting && !hasPairs(s.Nodes[0]) {
			t.Error("the ledger has not adopted rules 2")
		}
		for _, n := range s.Running() {
			s.requireNoPenalty(n)
		}
		if len(lost) > 0 {
			time.Sleep(45 * time.Second) // Network.Close would wait for dead connections on a mutex, which stops virtual time
		}
	})
	return result
}

// delayVotes slows down each sync of the record of votes. The store cannot be slowed in the same way, because
// it syncs while others wait on a mutex, which stops virtual time.
func delayVotes(on *atomic.Bool, delay time.Duration) errorfs.InjectorFunc {
	return func(op errorfs.Op) error {
		if on.Load() && op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, finalizer.VoteFileName) {
			time.Sleep(delay)
		}
		return nil
	}
}

func (s *Sim) measureCosts(writers []*Node, records int, pause time.Duration) (c costs) {
	running, watched := s.Running(), writers[1]
	began, sent, first := time.Now(), sentBytes(running), watched.Ledger().Final().Height
	var ids []chain.Hash
	c.Waits, ids = s.timeReceiptsAt(writers, records, pause)
	c.Lasted, c.Sent = time.Since(began), (sentBytes(running)-sent)/uint64(len(running))
	c.Blocks = watched.Ledger().Final().Height - first
	for i := range c.Blocks {
		made := map[chain.Hash]bool{}
		for _, n := range running {
			for _, b := range must(n.Node.Store().At(first + 1 + i)) {
				made[b.Header.Hash] = true
			}
		}
		c.Lost += uint64(len(made) - 1)
	}
	c.ReceiptBytes = len(must(canonical.Marshal(must(writers[0].Ledger().Receipt(ids[0])))))
	time.Sleep(2 * time.Second) // the last blocks reach the other nodes
	s.RequireOnce(ids)
	return c
}
