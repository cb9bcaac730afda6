package sim

import (
	"bytes"
	"log/slog"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// missing returns the validators that a node reports as missing.
func (n *Node) missing() (all []chain.Address) {
	for _, v := range n.finality().Validators {
		if v.Missing != "" {
			all = append(all, v.Address)
		}
	}
	return all
}

// requireCalm lets time pass in which no node may report anything.
func (s *Sim) requireCalm(d time.Duration) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(7 * time.Second)
		for _, n := range s.Running() {
			if checks := n.Node.Checks(); !node.Healthy(checks) || n.missing() != nil {
				s.t.Fatalf("%s: want no problem, got %+v, and the missing validators %v", n, checks, n.missing())
			}
		}
	}
}

func TestIdleChainIsHealthy(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newQuick(t, quickConfig(4))
		before := s.Height()
		s.requireCalm(11 * time.Minute)
		if made := s.Height() - before; made < 2 || made > 4 {
			t.Errorf("want a block every five minutes, got %d in eleven", made)
		}
		s.Leave(s.Nodes[0])
		s.Restart(s.Nodes[0])
		s.requireCalm(70 * time.Second)
		for _, n := range s.Nodes {
			s.Leave(n)
		}
		time.Sleep(72 * time.Hour)
		s.Restart(s.Nodes...)
		s.Join()
		s.requireCalm(70 * time.Second)
		if took := s.timeReceipts(5, time.Second); took[4] > time.Second {
			t.Errorf("want each receipt within a second, got %v", took)
		}
	})
}

func TestDeadValidatorIsNoticedOnAnIdleChain(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newQuick(t, quickConfig(4))
		dead, others := s.Nodes[3], s.Nodes[:3]
		noticed := each(others, func(n *Node) bool { return slices.Equal(n.missing(), []chain.Address{dead.address()}) })
		s.Crash(dead)
		s.await("a missing validator", 2*time.Minute, noticed)
		s.Leave(others[0])
		var log bytes.Buffer
		configure := others[0].configure
		others[0].configure = func(cfg *node.Config) {
			configure(cfg)
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		}
		s.Restart(others[0])
		s.await("a missing validator after a restart", 70*time.Second, noticed)
		s.Restart(dead)
		s.requireCalm(10 * time.Second)

		s.Crash(dead)
		s.Crash(others[2])
		s.await("an alarm without a quorum", 2*time.Minute, each(others[:2], func(n *Node) bool { return !n.checkNamed("finality").OK }))
		time.Sleep(20 * time.Second)
		s.Leave(others[0])
		for _, line := range []string{`WARN msg="a validator is missing" validator=(\w+ also=)?` + string(others[2].address()), `WARN msg="blocks cannot become final"`} {
			if got := len(regexp.MustCompile(line).FindAllString(log.String(), -1)); got != 1 {
				t.Errorf("want one line with %s, got %d", line, got)
			}
		}
	})
}

func TestConnectedValidatorIsMissingOnlyAfterTwoDecisions(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(4)
		pairRules.qualify(&cfg)
		s := newQuick(t, cfg)
		late := s.Nodes[3]
		s.Leave(late)
		signer := late.useDevice(0)
		s.Restart(late)
		s.adopt(s.Nodes[0])
		time.Sleep(10 * time.Second)
		s.timeReceipts(2, time.Second)
		time.Sleep(10 * time.Second)
		observers := []*Node{s.Nodes[0], s.Join()} // The second has never seen that validator vote.
		s.requireCalm(70 * time.Second)
		signer.absent.Store(true)
		for decision, want := range [][]chain.Address{nil, {late.address()}} {
			s.awaitReceipt(s.Nodes[0], s.Record(0), 10*time.Second)
			time.Sleep(5 * time.Second)
			for _, n := range observers {
				if got := n.missing(); !slices.Equal(got, want) {
					t.Errorf("after %d decisions, %s misses %v, want %v", decision+1, n, got, want)
				}
			}
		}
	})
}

func TestWaitingRecordIsAnAlarmOnAnIdleChain(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newQuick(t, quickConfig(2))
		for _, n := range s.Nodes {
			s.Leave(n)
			n.configure = func(cfg *node.Config) { cfg.Mine = false }
		}
		s.Restart(s.Nodes...)
		s.requireCalm(2 * time.Minute)
		s.Record(0)
		s.await("an alarm", 70*time.Second, each(s.Nodes, func(n *Node) bool { return !n.checkNamed("tip").OK }))
	})
}

// TestValidatorWithANewDiskVotesOnAnIdleChain has no heartbeat, so only that validator has a reason to make a block.
func TestValidatorWithANewDiskVotesOnAnIdleChain(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, quickConfig(4))
		s.awaitNewFinal(10*time.Second, s.Nodes...)
		s.stopEmptyBlocks()
		s.Restart(s.Nodes[:3]...)
		time.Sleep(30 * time.Second)
		n := s.Nodes[3]
		n.disk = vfs.NewCrashableMem()
		key, _, err := identity(s.cfg.Seed, n.Index)
		if err != nil || writeKey(n.disk, key) != nil {
			t.Fatal("cannot write the key")
		}
		n.follower = newFollower()
		s.Restart(n)
		s.await("a validator that has lost its votes", 4*time.Second, func() bool { return n.finality().Silent != "" })
		s.await("a validator that votes", 10*time.Second, func() bool { return n.finality().Silent == "" })
		s.requireRest()
	})
}

func TestValidatorWithANewDiskVotesAfterItsClockIsSetBack(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, quickConfig(4))
		s.awaitNewFinal(10*time.Second, s.Nodes...)
		n := s.Nodes[3]
		s.Crash(n)
		n.loseDisk()
		n.SetClock(year)
		s.Restart(n)
		s.await("a validator that has lost its votes", 4*time.Second, func() bool { return n.finality().Silent != "" })
		n.SetClock(0)
		s.await("a validator that votes", 30*time.Second, func() bool { return n.finality().Silent == "" })
	})
}
