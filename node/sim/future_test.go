package sim

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/recovery"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// These tests follow docs/recovery.md after blocks from the future have become final.

const clockAdvice = "lp2pnode validator recover --clock"

func setClocks(nodes []*Node, ahead time.Duration) {
	for _, n := range nodes {
		n.SetClock(ahead)
	}
}

func (n *Node) requireAdvice(want string) {
	n.sim.t.Helper()
	if c := n.checkNamed("tip"); c.OK || !strings.Contains(c.Detail, want) {
		n.sim.t.Fatalf("%s: want the advice %q, got %+v", n, want, c)
	}
}

// makeClockRecovery makes the file on a stopped node.
func (n *Node) makeClockRecovery() *recovery.File {
	d := must(node.OpenDirectory(n.config(), node.ReadOnly))
	raw, err := d.MakeClockRecovery(n.sim.t.Context(), func(time.Time) {})
	if err := errors.Join(err, d.Close()); err != nil {
		n.sim.t.Fatalf("%s: %v", n, err)
	}
	return must(recovery.Parse(raw))
}

// tryAdopt adopts a file on a stopped node.
func (n *Node) tryAdopt(f *recovery.File) error {
	d := must(node.OpenDirectory(n.config(), node.Create))
	a, err := recovery.Prepare(d, f, n.Now())
	if err == nil {
		if err = a.Apply(); a.GivenUp > 0 {
			n.follower = newFollower()
		}
	}
	return errors.Join(err, d.Close())
}

// adoptOneByOne lets the operators adopt a file, with pauses between them.
func (s *Sim) adoptOneByOne(nodes []*Node, f *recovery.File, pause time.Duration) {
	s.t.Helper()
	for _, n := range nodes {
		if n.Node != nil {
			s.Leave(n)
		}
		if err := n.tryAdopt(f); err != nil {
			s.t.Fatalf("%s: %v", n, err)
		}
		s.Restart(n)
		time.Sleep(pause)
	}
}

// leapAndReturn lets clocks leap until some records are final. It returns their heights.
func (s *Sim) leapAndReturn(nodes []*Node, ahead time.Duration) map[chain.Hash]uint64 {
	heights := map[chain.Hash]uint64{}
	setClocks(nodes, ahead)
	for range 3 {
		id := s.Record(0)
		heights[id] = s.awaitReceipt(s.Nodes[0], id, time.Minute).Header.Height
	}
	setClocks(nodes, 0)
	time.Sleep(15 * time.Second)
	return heights
}

// requireNewReceipts requires receipts that need no trust in the recovery, with a date from a time until now.
func (s *Sim) requireNewReceipts(n *Node, heights map[chain.Hash]uint64, from time.Time) {
	s.t.Helper()
	for id, height := range heights {
		r := s.awaitReceipt(n, id, time.Minute)
		if date := time.UnixMilli(int64(r.Tip.Timestamp)); r.Header.Height != height || date.Before(from.Add(-s.interval())) || date.After(time.Now().Add(s.interval())) {
			s.t.Errorf("%s: want a record in block %d and a date from %v until now, got block %d and %v", n, height, from, r.Header.Height, date)
		}
	}
}

func TestRecoveryLeadsOnAfterFinalBlocksFromTheFuture(t *testing.T) {
	tier.Need(t, tier.Simulation)
	rows := []struct {
		consensus  string
		validators int
		rests      bool
	}{{"authority", 1, true}, {"authority", 4, false}, {"authority", 1, false}, {"authority", 4, true}, {"stake", 4, false}, {"pow", 4, false}}
	for _, row := range rows[:tier.Size(2, len(rows), len(rows))] {
		t.Run(fmt.Sprint(row), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := scheduleConfig(time.Second)
				cfg.Chain.Consensus, cfg.Validators, cfg.Nodes = row.consensus, row.validators, row.validators+2
				if row.consensus == "stake" {
					cfg.Chain.EpochBlocks, cfg.Chain.UnbondingBlocks, cfg.Chain.MinBond = 4, 8, 1
				}
				if row.rests {
					testClockRecovery(t, newQuick(t, cfg), func() {})
				} else {
					testClockRecovery(t, New(t, cfg), func() {})
				}
			})
		})
	}
}

// The order is final before the leap, or it is among the blocks that the recovery gives up.
func TestRecoveryLeadsOnUnderRulesTwo(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{adopting, pairRules}[:tier.Size(1, 2, 2)] {
		for _, validators := range []int{4, 1}[:tier.Size(1, 2, 2)] {
			t.Run(fmt.Sprint(mode, "/", validators), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cfg := scheduleConfig(time.Second)
					cfg.Validators, cfg.Nodes = validators, validators+2
					mode.qualify(&cfg)
					s := newQuick(t, cfg)
					if mode == pairRules {
						s.adopt(s.Nodes[0])
					}
					testClockRecovery(t, s, func() {
						if mode == adopting {
							s.adopt(s.Nodes[0])
						}
					})
					s.await("rules 2", time.Minute, each(s.Running(), hasPairs))
				})
			})
		}
	}
}

// testClockRecovery has two followers. The clock of the last one stays right, and it adopts the file first.
// meanwhile happens while the clocks of the others are ahead.
func testClockRecovery(t *testing.T, s *Sim, meanwhile func()) {
	old := s.Record(0)
	oldDate := s.awaitReceipt(s.Nodes[0], old, time.Minute).Tip.Timestamp
	time.Sleep(3 * time.Second)
	last := len(s.Nodes) - 1
	s.Leave(s.Nodes[last])
	setClocks(s.Nodes[:last], year)
	meanwhile()
	heights := s.leapAndReturn(s.Nodes[:last], year)
	s.Restart(s.Nodes[last])
	maker, abandoned, made := s.Nodes[0], s.Nodes[0].Ledger().Final().Seq, time.Now()
	maker.requireAdvice(clockAdvice)
	s.Leave(maker)
	f := maker.makeClockRecovery()
	if f.Seq <= abandoned {
		t.Errorf("want a recovery after decision %d, got %d", abandoned, f.Seq)
	}
	order := slices.Clone(s.Nodes)
	slices.Reverse(order)
	s.adoptOneByOne(order, f, 12*time.Second)
	late := s.addNode()
	late.entries = addrsOf(order)
	s.adoptOneByOne([]*Node{late}, f, 0)
	for _, n := range s.Nodes {
		s.requireNewReceipts(n, heights, made)
		s.await("the first date of an old record", time.Minute, func() bool { return s.awaitReceipt(n, old, time.Minute).Tip.Timestamp == oldDate })
		if bans, f := n.Network().Bans(), n.finality(); len(bans) > 0 || f.Conflict != nil || f.Silent != "" {
			t.Errorf("%s: want no problem, got the bans %+v and %+v", n, bans, f)
		}
	}
	s.awaitReceipt(late, s.Record(1), time.Minute)
	s.RequireOneTip(time.Minute)
	if s.cfg.Chain.Consensus != "stake" { // CheckAll does not count bonds
		s.CheckAll()
	}
}

// TestClockRecoverySurvivesAPowerCut cuts the power before each sync of an adoption.
func TestClockRecoverySurvivesAPowerCut(t *testing.T) {
	resting(t, 1, 1, func(t *testing.T, s *Sim) {
		n := s.Nodes[0]
		heights, made := s.leapAndReturn(s.Nodes, year), time.Now()
		s.Leave(n)
		f, disk := n.makeClockRecovery(), n.disk
		var mu sync.Mutex
		var disks []*vfs.MemFS
		n.configure = func(cfg *node.Config) {
			cfg.FS = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
					mu.Lock()
					defer mu.Unlock()
					disks = append(disks, disk.CrashClone(vfs.CrashCloneCfg{}))
				}
				return nil
			}))
		}
		must(0, n.tryAdopt(f))
		n.configure = makeQuiet
		unfinished := 0
		for _, n.disk = range append(disks, disk) {
			n.follower = newFollower()
			s.Restart(n)
			if time.Sleep(time.Second); strings.Contains(n.checkNamed("tip").Detail, "adopt the file of recovery "+f.Hash().String()+" again") {
				unfinished++
			}
			s.adoptOneByOne(s.Nodes, f, 0)
			s.requireNewReceipts(n, heights, made)
			s.CheckAll()
			s.Leave(n)
		}
		if unfinished == 0 {
			t.Errorf("none of %d power cuts was in the middle of the adoption", len(disks))
		}
	})
}

// TestClockRecoveryKeepsOrdersAndTheirRecords has a key that is admitted, writes, and is revoked in the future,
// while the validators change.
func TestClockRecoveryKeepsOrdersAndTheirRecords(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(1)
		cfg.Nodes = 2
		l := &life{organisations: foundOrganisations(&cfg.Chain)}
		l.Sim = newQuick(t, cfg)
		n, writer := l.Nodes[0], l.newSigner("north")
		l.team = l.Nodes
		setClocks(l.Nodes, year)
		l.awaitFinal("a writer", l.administer(n, "north", chain.AddWriterOrder(l.rules.SignWriterRequest("north", writer.seed))))
		id := must(l.submit(n, writer, chain.Transaction{Data: "honest"}))
		height := l.awaitReceipt(n, id, time.Minute).Header.Height
		l.setPower(l.Nodes, l.Nodes[1], 1)
		l.awaitFinal("a revocation", l.administer(n, "north", chain.RevokeWriterOrder(writer.address, height+1)))
		before := must(n.Ledger().Account(writer.address))
		setClocks(l.Nodes, 0)
		time.Sleep(15 * time.Second)
		l.Leave(n)
		f := n.makeClockRecovery()
		l.adoptOneByOne(l.Nodes, f, 0)
		l.awaitNewFinal(time.Minute, l.Nodes...)
		r := must(n.Ledger().Receipt(id))
		if name, err := l.rules.Organisation(r); name != "north" || err != nil || l.rules.VerifyFinality(r, f.Hash()) != nil || len(f.Validators) != 2 {
			t.Errorf("want a final record of north and two validators, got %q, %v, %v and %v", name, err, l.rules.VerifyFinality(r, f.Hash()), f.Validators)
		}
		if after := must(n.Ledger().Account(writer.address)); after != before {
			t.Errorf("want the key as it was, %+v, got %+v", before, after)
		}
		l.CheckAll()
	})
}

func TestValidatorThatLeftInTheFutureMakesTheClockRecovery(t *testing.T) {
	resting(t, 2, 1, func(t *testing.T, s *Sim) {
		founder, successor := s.Nodes[0], s.Nodes[1]
		setClocks(s.Nodes, year)
		s.setPower(s.Nodes, successor, 1)
		s.setPower(s.Nodes, founder, 0)
		id := s.Record(0)
		s.awaitReceipt(founder, id, time.Minute)
		setClocks(s.Nodes, 0)
		time.Sleep(15 * time.Second)
		founder.requireAdvice(clockAdvice)
		successor.requireAdvice("ask for the file")
		s.Leave(founder)
		f := founder.makeClockRecovery()
		s.adoptOneByOne(s.Nodes, f, 0)
		s.awaitNewFinal(time.Minute, s.Nodes...)
		if err := s.rules.VerifyFinality(must(successor.Ledger().Receipt(id)), f.Hash()); err != nil || len(f.Validators) != 1 || f.Validators[successor.address()] != 1 {
			t.Errorf("want a receipt and the successor alone, got %v and %v", err, f.Validators)
		}
	})
}

// TestNodeThatIsAheadOfAClockRecoveryMakesANewOne lets the first maker stop while the clocks of the others are still wrong.
func TestNodeThatIsAheadOfAClockRecoveryMakesANewOne(t *testing.T) {
	resting(t, 4, 4, func(t *testing.T, s *Sim) {
		early, other := s.Nodes[3], s.Nodes[0]
		heights, made := s.leapAndReturn(s.Nodes, year), time.Now()
		s.Leave(early)
		first := early.makeClockRecovery()
		must(0, early.tryAdopt(first))
		maps.Copy(heights, s.leapAndReturn(s.Nodes[:3], year))
		s.Leave(other)
		if err := other.tryAdopt(first); err == nil || !strings.Contains(err.Error(), "make a new file on this node") {
			t.Fatalf("want a refusal, got %v", err)
		}
		s.adoptOneByOne(s.Nodes, other.makeClockRecovery(), time.Second)
		for _, n := range s.Nodes {
			s.requireNewReceipts(n, heights, made)
		}
		s.CheckAll()
	})
}

func TestBadClockRecoveryGivesUpNothing(t *testing.T) {
	resting(t, 1, 1, func(t *testing.T, s *Sim) {
		n := s.Nodes[0]
		s.leapAndReturn(s.Nodes, year)
		final := n.Ledger().Final().Cursor
		s.Leave(n)
		good := n.makeClockRecovery()
		for want, change := range map[string]func(f *recovery.File){
			"the file is incomplete":           func(f *recovery.File) { f.Blocks = f.Blocks[:len(f.Blocks)-1] },
			"no block of the file replaces it": func(f *recovery.File) { f.Blocks = f.Blocks[1:] },
			"copy it again":                    func(f *recovery.File) { f.Blocks = nil },
			"line 2": func(f *recovery.File) {
				f.Blocks[0] = bytes.Replace(f.Blocks[0], []byte("from node"), []byte("from mode"), 1)
			},
			"validators":        func(f *recovery.File) { f.Validators = nil },
			"make a new file":   func(f *recovery.File) { f.Seq = 1 },
			"correct the clock": func(*recovery.File) { n.SetClock(-time.Hour) },
		} {
			f := &recovery.File{Recovery: good.Recovery, Blocks: slices.Clone(good.Blocks)}
			change(f)
			if err := n.tryAdopt(f); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("want an error with %q, got %v", want, err)
			}
			n.SetClock(0)
		}
		if s.Restart(n); n.Ledger().Final().Cursor != final {
			t.Errorf("want the final block %v, got %v", final, n.Ledger().Final().Cursor)
		}
	})
}

func TestChainGoesOnByItselfAfterAShortLeap(t *testing.T) {
	resting(t, 1, 1, func(t *testing.T, s *Sim) {
		s.leapAndReturn(s.Nodes, 3*time.Minute)
		s.Nodes[0].requireAdvice("the chain goes on by itself at")
		s.awaitReceipt(s.Nodes[0], s.Record(0), 3*time.Minute)
	})
}

// TestBlockFromTheFutureDoesNotBecomeFinalLater has blocks that were made while the quorum was off.
func TestBlockFromTheFutureDoesNotBecomeFinalLater(t *testing.T) {
	resting(t, 1, 1, func(t *testing.T, s *Sim) {
		n, due := s.Nodes[0], s.Height()
		s.Leave(n)
		n.SetClock(year)
		n.edit(func(d *node.Directory) error {
			b, _, err := d.Ledger().Template(n.address(), "")
			must(0, err)
			time.Sleep(s.interval())
			b.Sign(n.seed())
			_, err = d.Ledger().AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(b.Header, nil))
			return err
		})
		n.SetClock(0)
		s.Restart(n)
		time.Sleep(5 * time.Second)
		n.requireAdvice(fmt.Sprint("lp2pnode chain rollback ", due))
		s.Leave(n)
		n.edit(func(d *node.Directory) error { return d.Store().Rollback(t.Context(), due, nil) })
		n.follower = newFollower()
		s.Restart(n)
		s.awaitReceipt(n, s.Record(0), 10*time.Second)
	})
}

func FuzzRecoveryFile(f *testing.F) {
	zeros := chain.Hash{}.String()
	line := `{"block":"` + zeros + `","height":2,"seq":1,"validators":{}}`
	rules := must(chain.NewRules(ToyChain(1)))
	f.Add([]byte(line))
	f.Add([]byte(strings.ReplaceAll(line, ",", ",\n")))
	f.Add([]byte(line + "\r\n" + string(rules.Genesis().Raw()) + "\r\n"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		file, err := recovery.Parse(raw)
		if err != nil {
			return
		}
		again, err := recovery.Parse(must(file.Encode()))
		if err != nil || again.Hash() != file.Hash() || !slices.EqualFunc(again.Blocks, file.Blocks, bytes.Equal) || file.Kept() > file.Height {
			t.Errorf("want %+v again, got %+v and %v", file, again, err)
		}
	})
}
