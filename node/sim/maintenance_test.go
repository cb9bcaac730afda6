package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// These tests do what operators of validators do, at the worst moment.

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (n *Node) address() chain.Address { return chain.Address(n.id.String()) }

func (n *Node) seed() []byte {
	if b := n.badPeer(); b != nil {
		return b.seed[:32]
	}
	key, _, err := identity(n.sim.cfg.Seed, n.Index)
	return must(must(key, err).Raw())[:32]
}

func (n *Node) finality() node.Finality {
	state, _ := n.Node.Finality()
	return state
}

// loseChain removes the directory chain of a stopped node.
func (n *Node) loseChain() {
	must(0, n.disk.RemoveAll(dataDir+"/chain"))
	n.follower = newFollower()
}

// loseDisk gives a stopped node an empty disk with the copy of its key.
func (n *Node) loseDisk() {
	key, _, err := identity(n.sim.cfg.Seed, n.Index)
	n.disk, n.follower = vfs.NewCrashableMem(), newFollower()
	must(0, writeKey(n.disk, must(key, err)))
}

// edit opens the directory of a stopped node, as commands do.
func (n *Node) edit(change func(*node.Directory) error) {
	n.sim.t.Helper()
	d := must(node.OpenDirectory(n.config(), node.Create))
	if err := errors.Join(change(d), d.Close()); err != nil {
		n.sim.t.Fatalf("%s: %v", n, err)
	}
}

// await waits in virtual time for a condition, and returns how long that took.
func (s *Sim) await(what string, within time.Duration, ok func() bool) time.Duration {
	s.t.Helper()
	began := time.Now()
	for ; !ok(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) <= within {
			continue
		}
		for _, n := range s.Running() {
			f, tip := n.finality(), n.Ledger().Tip().Tip
			s.logf("%s: tip %d %s, final %d by decision %d, round %d, %d peers, %d bans, validates %t, silent %q, conflict %v, sync %+v", n,
				tip.Height, tip.Hash.Short(), f.Final.Height, f.Final.Seq, f.Round, len(n.Network().NodesAndReaders()), len(n.Network().Bans()), f.Validates, f.Silent, f.Conflict, n.Network().Sync())
		}
		s.t.Fatalf("want %s within %v", what, within)
	}
	return time.Since(began)
}

func each(nodes []*Node, ok func(*Node) bool) func() bool {
	return func() bool { return !slices.ContainsFunc(nodes, func(n *Node) bool { return !ok(n) }) }
}

// awaitNewFinal waits until each of these nodes has a decision that none of them has now.
func (s *Sim) awaitNewFinal(within time.Duration, nodes ...*Node) time.Duration {
	s.t.Helper()
	var last uint64
	for _, n := range nodes {
		last = max(last, n.Ledger().Final().Seq)
	}
	return s.await(fmt.Sprint("a new final block at ", nodes), within, each(nodes, func(n *Node) bool { return n.Ledger().Final().Seq > last }))
}

// setPower lets the validators among these nodes give a node this power.
func (s *Sim) setPower(nodes []*Node, of *Node, power uint64) {
	s.t.Helper()
	validators, votes := nodes[0].Ledger().Final().Validators, uint64(0)
	for _, n := range nodes {
		if validators[n.address()] == 0 || validators.HasQuorum(votes) {
			continue
		}
		votes += validators[n.address()]
		order := chain.Transaction{To: chain.SystemAddress, Data: chain.ProposeOrder(of.address(), power), Nonce: must(n.Ledger().Account(n.address())).NextNonce}
		if err := n.Node.SubmitTransaction(s.t.Context(), s.rules.Sign(order, n.seed())); err != nil {
			s.t.Fatalf("%s: propose: %v", n, err)
		}
	}
	s.await(fmt.Sprint("power ", power, " for ", of), time.Minute, each(nodes, func(n *Node) bool { return n.Ledger().Final().Validators[of.address()] == power }))
}

func maintain(t *testing.T, nodes, validators int, test func(t *testing.T, s *Sim)) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := scheduleConfig(time.Second)
		cfg.Nodes, cfg.Validators = nodes, validators
		s := New(t, cfg)
		s.awaitNewFinal(time.Minute, s.Nodes...)
		test(t, s)
	})
}

// retireFounder replaces the only validator by nodes 1 and 2. Its key then runs alone on an empty disk.
func retireFounder(s *Sim, alone time.Duration) (founder *Node, present []*Node) {
	founder, present = s.Nodes[0], s.Nodes[1:3]
	s.setPower(s.Nodes, present[0], 1)
	s.setPower(s.Nodes, present[1], 1)
	s.setPower(s.Nodes, founder, 0)
	s.Leave(founder)
	founder.loseDisk()
	s.Partition([]int{0})
	s.Restart(founder)
	time.Sleep(alone)
	s.awaitNewFinal(time.Minute, founder)
	return founder, present
}

func TestRetiredKeyHaltsNobody(t *testing.T) {
	maintain(t, 3, 1, func(t *testing.T, s *Sim) {
		_, present := retireFounder(s, 0)
		s.Heal()
		s.await("the refusal of the retired key", 3*time.Minute, each(present, func(n *Node) bool { return len(n.Network().Bans()) == 1 }))
		s.awaitNewFinal(3*time.Second, present...)
	})
}

func TestNewNodeFollowsOnlyTheChainOfItsTrustedBlock(t *testing.T) {
	maintain(t, 3, 1, func(t *testing.T, s *Sim) {
		founder, present := retireFounder(s, 10*time.Second)
		trusted := present[0].Ledger().Final().Hash
		wary, credulous := s.addNode(), s.addNode()
		wary.configure = func(cfg *node.Config) { cfg.Trust = trusted }
		wary.entries, credulous.entries = addrsOf(s.Nodes[:3]), []string{founder.Addr()}
		s.Partition([]int{1, 2})
		s.start(wary, credulous)
		time.Sleep(20 * time.Second)
		if got, control := wary.Ledger().Tip().Tip.Height, credulous.Ledger().Final().Height; got > 0 || control == 0 {
			t.Fatalf("want the retired key's chain only without a trusted block, got %d blocks with and %d without", got, control)
		}
		s.Heal()
		s.awaitNewFinal(time.Minute, append([]*Node{wary}, present...)...)
		s.Leave(wary)
		s.Restart(wary)
		s.awaitNewFinal(10*time.Second, append([]*Node{wary}, present...)...)
		if !must(present[0].Node.Store().OnBestChain(wary.Ledger().Final().Cursor)) {
			t.Error("the node is on another chain")
		}
	})
}

// TestNotarizedBlockIsFetchedAtAnyDepth stages a quorum of notarizations without a decision, far up a
// branch that is lighter than that of the validator whose vote is missing.
func TestNotarizedBlockIsFetchedAtAnyDepth(t *testing.T) {
	maintain(t, 4, 4, func(t *testing.T, s *Sim) {
		a, b, c, d := s.Nodes[0], s.Nodes[1], s.Nodes[2], s.Nodes[3]
		final := a.Ledger().Final()
		for _, n := range s.Nodes {
			s.Leave(n)
		}
		s.Partition([]int{3})
		s.Restart(a, d) // alone, they do not vote
		s.await("a long branch", time.Hour, func() bool { return a.Ledger().Tip().Tip.Height > 150 })
		s.Leave(a)
		time.Sleep(2 * time.Minute)
		for _, n := range s.Nodes[:3] {
			n.configure = func(cfg *node.Config) { cfg.Mine = false }
		}
		s.Restart(a)
		fresh, _, err := a.Ledger().Template(a.address(), "") // validators notarize no old tip
		time.Sleep(time.Until(time.UnixMilli(int64(must(fresh, err).Timestamp))))
		fresh.Sign(a.seed())
		must(0, a.Node.SubmitBlock(t.Context(), chain.NewBlock(fresh.Header, nil)))
		for _, n := range []*Node{b, c} {
			steps, _, err := a.Ledger().Since(final.Cursor, 1000)
			n.edit(func(dir *node.Directory) error {
				for _, step := range steps {
					must(dir.Ledger().AddBlocks(chain.Source{Origin: chain.FromImport}, step.Block))
				}
				return err
			})
		}
		s.Restart(b) // a and b notarize, and skip
		time.Sleep(5 * time.Second)
		s.Leave(b)
		s.Restart(c) // the third notarization
		s.await("a notarized block", time.Minute, func() bool { return c.finality().Round > 0 })
		if c.Ledger().Final().Seq != final.Seq || d.Ledger().Tip().Tip.Height <= c.Ledger().Tip().Tip.Height {
			t.Fatal("want no decision yet, and a heavier branch")
		}
		s.Heal()
		s.await("a connection", time.Minute, func() bool { return len(d.Network().NodesAndReaders()) == 2 })
		s.awaitNewFinal(12*time.Second, a, c, d)
	})
}

// TestValidatorWithoutItsChainVotesOnce loses the chain while finality waits. The first peer afterwards is a
// new node, which knows no votes.
func TestValidatorWithoutItsChainVotesOnce(t *testing.T) {
	for name, lose := range map[string]func(*Node){"chain": (*Node).loseChain, "disk": (*Node).loseDisk} {
		t.Run(name, func(t *testing.T) {
			maintain(t, 4, 4, func(t *testing.T, s *Sim) {
				witness, n := s.Nodes[0], s.Nodes[1]
				s.Leave(s.Nodes[2])
				s.Leave(s.Nodes[3])
				time.Sleep(10 * time.Second)
				s.Leave(n)
				lose(n)
				s.Partition([]int{0})
				s.Restart(n)
				s.Join()
				time.Sleep(20 * time.Second)
				if f := n.finality(); slices.ContainsFunc(f.Validators, func(v node.Validator) bool { return !v.LastVote.IsZero() }) {
					t.Fatalf("the validator has voted in decision %d again", f.Final.Seq+1)
				}
				s.Heal()
				s.await("the chain", time.Minute, func() bool { return n.Ledger().Final().Seq == witness.Ledger().Final().Seq })
				if name == "disk" { // it has to ask all validators
					s.Restart(s.Nodes[3])
					s.Restart(s.Nodes[2])
					s.await("its votes", 15*time.Second, func() bool { return n.finality().Silent == "" })
					s.Leave(s.Nodes[3])
				} else {
					s.Restart(s.Nodes[2])
				}
				s.awaitNewFinal(12*time.Second, s.Nodes[:3]...)
				for _, v := range witness.finality().Validators {
					if v.Evidence != nil {
						t.Errorf("a validator contradicts itself: %+v", v.Evidence)
					}
				}
			})
		})
	}
}

// TestPeopleEndARealConflict follows docs/recovery.md. Nodes 0 and 1 make a block final with node 2.
// Then they run from snapshots, and make another one final with node 3.
func TestPeopleEndARealConflict(t *testing.T) {
	maintain(t, 4, 4, func(t *testing.T, s *Sim) {
		liars, stays, moves := s.Nodes[:2], s.Nodes[2], s.Nodes[3]
		s.Leave(moves)
		snapshots := []*vfs.MemFS{liars[0].disk.CrashClone(vfs.CrashCloneCfg{}), liars[1].disk.CrashClone(vfs.CrashCloneCfg{})}
		time.Sleep(5 * time.Second)
		s.Leave(stays)
		for i, n := range liars {
			s.Leave(n)
			n.disk, n.follower = snapshots[i], newFollower()
		}
		s.Restart(liars[0], liars[1], moves)
		time.Sleep(20 * time.Second)
		s.Leave(liars[0])
		s.Leave(liars[1])
		s.Restart(stays)
		s.await("an alarm on both sides", time.Minute, each(s.Nodes[2:], func(n *Node) bool { return n.finality().Conflict != nil }))

		s.await("a block above the final one", time.Minute, func() bool { return stays.Ledger().Tip().Tip.Height > stays.Ledger().Final().Height })
		tip := stays.Ledger().Tip().Tip
		r := chain.Recovery{Block: tip.Hash, Height: tip.Height, Seq: stays.Ledger().Final().Seq + 1, Validators: chain.Validators{stays.address(): 1, moves.address(): 1}}
		s.Leave(stays)
		stays.edit(func(d *node.Directory) error { return d.Recover(r) })
		s.Restart(stays)
		time.Sleep(3 * time.Second) // it meets the other chain again
		s.Leave(moves)
		moves.loseChain()
		moves.edit(func(d *node.Directory) error { return d.Recover(r) })
		moves.configure = func(cfg *node.Config) { cfg.Trust = r.Block }
		must(stays.Network().Unban(moves.id))
		s.Restart(moves)
		s.awaitNewFinal(time.Minute, stays, moves)
	})
}

func TestSoleFounderWithoutItsDiskAsksAllValidators(t *testing.T) {
	maintain(t, 3, 1, func(t *testing.T, s *Sim) {
		founder := s.Nodes[0]
		s.setPower(s.Nodes, s.Nodes[1], 1)
		s.setPower(s.Nodes, s.Nodes[2], 1)
		s.Leave(s.Nodes[2])
		s.Leave(founder)
		founder.loseDisk()
		founder.waits = true
		s.Restart(founder)
		time.Sleep(10 * time.Second)
		if why := founder.finality().Silent; !strings.Contains(why, string(s.Nodes[2].address())) {
			t.Errorf("want it to wait for the absent validator, got %q", why)
		}
	})
}

func TestTwoValidatorsWithoutTheirDisksVoteAgain(t *testing.T) {
	maintain(t, 4, 4, func(_ *testing.T, s *Sim) {
		for _, n := range s.Nodes[:2] {
			s.Leave(n)
			n.loseDisk()
		}
		s.Restart(s.Nodes[:2]...)
		s.awaitNewFinal(30*time.Second, s.Nodes...)
	})
}

// TestSplitDoesNotUseUpTheTimeOfTheOthers has two validators without their disks, so that the others
// make no decision, and the whole wait is seen.
func TestSplitDoesNotUseUpTheTimeOfTheOthers(t *testing.T) {
	maintain(t, 4, 4, func(t *testing.T, s *Sim) {
		for _, n := range s.Nodes[:2] {
			s.Leave(n)
			n.loseDisk()
		}
		s.Restart(s.Nodes[:2]...)
		time.Sleep(5 * time.Second)
		s.Partition([]int{3})
		time.Sleep(12 * time.Second)
		s.Heal()
		healed := time.Now()
		s.await("a vote", time.Minute, func() bool { return s.Nodes[0].finality().Silent == "" || s.Nodes[1].finality().Silent == "" })
		if waited := time.Since(healed); waited < 5*time.Second {
			t.Errorf("the others had only %v after the split to decide alone", waited)
		}
		s.awaitNewFinal(30*time.Second, s.Nodes...)
	})
}

func TestValidatorThatOpensItsGroupIsNotReady(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		l := foundConsortium(t, 0, slotRules)
		n := l.team[1]
		l.Leave(n)
		n.loseDisk()
		n.configure, n.entries = nil, addrsOf(l.others(n))
		l.Restart(n)
		l.await("a failed check", time.Minute, func() bool { return strings.Contains(n.Node.Checks()[0].Fix, "--members-only") })
	})
}

func TestGroupWithoutAnOwnerIsNotReady(t *testing.T) {
	maintain(t, 2, 2, func(_ *testing.T, s *Sim) {
		for i, n := range s.Nodes {
			s.Leave(n)
			n.configure = func(cfg *node.Config) { cfg.MembersOnly, cfg.Bootstrap = true, []string{s.Nodes[1-i].Addr()} }
		}
		s.Restart(s.Nodes...)
		s.await("a failed check", 2*time.Minute, each(s.Nodes, func(n *Node) bool { return strings.Contains(n.Node.Checks()[0].Fix, "no owner") }))
	})
}

func TestNodeWithoutARecoveryNamesIt(t *testing.T) {
	maintain(t, 4, 4, func(_ *testing.T, s *Sim) {
		adopts, lacks := s.Nodes[0], s.Nodes[1]
		s.Leave(s.Nodes[2])
		s.Leave(s.Nodes[3])
		s.await("blocks above the final one", time.Minute, func() bool { return adopts.Ledger().Tip().Tip.Height > adopts.Ledger().Final().Height+2 })
		tip := adopts.Ledger().Tip().Tip
		r := chain.Recovery{Block: tip.Hash, Height: tip.Height, Seq: adopts.Ledger().Final().Seq + 1, Validators: chain.Validators{adopts.address(): 1}}
		s.Leave(adopts)
		adopts.edit(func(d *node.Directory) error { return d.Recover(r) })
		s.Restart(adopts)
		s.await("advice to adopt it", 5*time.Minute, func() bool {
			return slices.ContainsFunc(lacks.Node.Checks(), func(c node.Check) bool { return strings.Contains(c.Fix, "validator recover") })
		})
	})
}
