package sim

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func faultNamed(name string) producerFault {
	return producerFaults()[slices.IndexFunc(producerFaults(), func(f producerFault) bool { return f.name == name })]
}

// The faulty validators date their empty blocks by the true time, so the tip stays ahead of the clock that they show.
func TestFeignedSlowClockDelaysRecordsOnlyOnce(t *testing.T) {
	tier.Need(t, tier.Simulation)
	rows := []struct {
		mode       rulesMode
		validators int
		lie        string
		clocks     func(int) time.Duration
	}{
		{pairRules, 4, "slow-clock", nil},
		{slotRules, 4, "slow-clock", nil},
		{pairRules, 4, "slow-clock", clocks(0, 0, -2000)}, // Even the quorum's clock is slow.
		{slotRules, 4, "slightly-slow-clock", nil},
		{pairRules, 7, "slow-clock", nil},
		{slotRules, 7, "slow-clock", clocks(0, 0, -2000)},
	}
	for i, row := range rows[:tier.Size(3, len(rows), len(rows))] {
		t.Run(fmt.Sprint(i, "/", row.mode, "/", row.validators), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newMixedLedger(t, row.mode, row.validators, 1, false, func(cfg *Config) { cfg.Clock = row.clocks })
				defer l.misbehave(append(l.lying(row.lie), l.producing(faultNamed("fills-its-slots"), l.members()...))...)()
				time.Sleep(2 * time.Second)
				if took, _ := l.stream(2, 10, 503*milli); took[9] > 6*time.Second {
					t.Errorf("want the first receipts within 6 s, got up to %s", took[9])
				}
				limit := 2 * time.Second
				if row.clocks != nil { // The honest validator with the slow clock now gets each block that much later.
					limit += 2 * time.Second
				}
				l.requireService(5*time.Second, 503*milli, limit)
			})
		})
	}
}

// Both bootstrap peers of each honest validator call its clock wrong.
func TestFaultyBootstrapPeersCannotStopTheClocks(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		l := newMixedLedger(t, pairRules, 7, 1, true, nil)
		defer l.misbehave(l.lying("far-clock")...)()
		time.Sleep(5 * time.Second)
		l.requireService(2*time.Second, 503*milli, 3*time.Second)
	})
}

// After a power cut, the only bootstrap peer of the honest validators claims more work, and sends a block now and then.
func TestFaultyValidatorCannotKeepTheOthersCatchingUp(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{slotRules, pairRules} {
		t.Run(string(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newMixedLedger(t, mode, 4, 1, true, nil)
				v := l.faulty[0]
				v.claimsWork.Store(true)
				defer l.misbehave(func(ctx context.Context) { every(ctx, 10*time.Second, func() { v.showHeaders(20) }) })()
				v.showHeaders(20)
				for _, n := range l.Nodes {
					l.Leave(n)
				}
				l.Restart(l.Nodes...)
				l.awaitMesh()
				time.Sleep(5 * time.Second)
				for _, n := range l.Nodes {
					if code, why := n.Node.Behind(t.Context()); code != "" || !node.Healthy(n.Node.Checks()) {
						t.Errorf("%s: want a node that is current and ready, got %q and %+v", n, why, n.Node.Checks())
					}
				}
				l.requireService(2*time.Second, 503*milli, 3*time.Second)
			})
		})
	}
}

func warningOf(n *Node, code string) (warning node.Check) {
	for _, w := range n.Node.Warnings() {
		if w.Code == code {
			return w
		}
	}
	return warning
}

func TestProducerOfConflictingBlocksIsNamed(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{slotRules, pairRules} {
		t.Run(string(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newMixedLedger(t, mode, 4, 1, false, nil)
				c, address := cartel{l.Sim, l.members(), t.Context()}, l.faulty[0].address
				signTwo := func() {
					c.gossip(c.members[0], slices.Concat(c.branch(1, stale(), "one", 0), c.branch(1, stale(), "another", 0)))
					time.Sleep(10 * time.Second)
				}
				signTwo()
				for _, n := range l.Nodes {
					if w := warningOf(n, "conflicting_blocks"); w.Code != "" {
						t.Errorf("%s: want nobody accused for a single block, got %+v", n, w)
					}
				}
				signTwo()
				for _, n := range l.Nodes {
					w := warningOf(n, "conflicting_blocks")
					if !strings.Contains(w.Detail, string(address)) || !strings.Contains(w.Fix, "lp2pnode expel "+string(address)) {
						t.Errorf("%s: want %s named with the command that removes it, got %+v", n, address, w)
					}
				}
				l.requireHonestUnharmed()
				l.expel()
				time.Sleep(time.Second)
				if w := warningOf(l.Nodes[0], "conflicting_blocks"); w.Code != "" {
					t.Errorf("want no warning after the removal, got %+v", w)
				}
			})
		})
	}
}

// On an idle ledger, one validator of four makes a nearly full block whenever the rules allow it. The manual has these figures.
func TestGrowthThatOneValidatorCanCause(t *testing.T) {
	tier.Need(t, tier.Release)
	for _, row := range []struct {
		mode     rulesMode
		versions int
		most     float64 // GB a day
	}{{slotRules, 1, 110}, {slotRules, 2, 220}, {pairRules, 1, 400}, {pairRules, 2, 1000}} {
		t.Run(fmt.Sprint(row.mode, "/", row.versions), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := largestGrowth(t, row.mode, row.versions); got > row.most || got < .8*row.most {
					t.Errorf("want nearly %.0f GB a day, got %.0f", row.most, got)
				}
			})
		})
	}
}

// largestGrowth returns the GB a day that an honest node stores of a validator with so many versions of each block.
func largestGrowth(t *testing.T, mode rulesMode, versions int) (perDay float64) {
	const seconds = 12
	cfg := quickConfig(4)
	cfg.Chain.Reward, cfg.Chain.MaxBlockBytes, cfg.Chain.MaxDataBytes = 0, 1_000_000, 1_000_000
	cfg.Bandwidth = func(int) simnet.Bandwidth { return simnet.Bandwidth{Up: 1e9, Down: 1e9} }
	s := newResting(t, mode, cfg, func(i int, c *node.Config) { c.Mine, c.FreeRate = i < 3, 1 })
	faulty, l := s.Nodes[3], s.Nodes[0].Ledger()
	from, began, serial := l.Tip().Tip.Height, nowMS(), uint64(1<<50)
	stop := s.abuse(s.Nodes[3:], func(c cartel) {
		for level := []chain.State{faulty.Ledger().Tip()}; len(level) > 0 && len(level) <= 64; {
			var next []chain.State
			for _, state := range level {
				if len(c.branchOn(state, 1, began, "", 0)) == 0 {
					continue
				}
				serial++
				tx := s.sign(unsignedRecord(serial, strings.Repeat("x", 990_000)))
				for i := range versions {
					blocks := c.branchOn(state, 1, began, fmt.Sprint(i), 0, tx)
					c.gossip(faulty, blocks)
					next = append(next, state.Extend(&blocks[0].Header))
				}
			}
			level = next
		}
	})
	time.Sleep(seconds * time.Second)
	stop()
	time.Sleep(2 * time.Second)
	for height := from + 1; height <= l.Tip().Tip.Height; height++ {
		for _, b := range must(l.Store().At(height)) {
			if b.Header.Miner == faulty.address() {
				perDay += float64(len(must(l.RawBlock(b.Header.Hash)))) * 86400 / seconds / 1e9
			}
		}
	}
	t.Logf("an honest node stores %.0f GB a day", perDay)
	return perDay
}

// The liar does not vote. It occupies the places in which gossip checks blocks, shows headers whose blocks it sends slowly,
// and proposes unknown blocks for later rounds.
func TestWithheldTransactionsCannotCloseAllPathsOfBlocks(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{pairRules, slotRules} {
		t.Run(string(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newMixedLedger(t, mode, 4, 1, false, nil)
				v := l.faulty[0]
				v.voting.Store(&votings()[1])
				trickle(v.Bad, "parts", "blocks")
				all := append(l.lying("withheld-blocks"), falseProposals(v), waitingChildren(v))
				for range 4 { // A node opens only 16 streams to one peer.
					b := l.addStranger()
					trickle(b, "parts")
					all = append(all, announce(v, b, 16, 1, 500*milli))
				}
				time.Sleep(3 * time.Second)
				defer l.misbehave(all...)()
				time.Sleep(3 * time.Second)
				l.requireService(time.Duration(tier.Size(5, 30, 90))*time.Second, time.Second, 3*time.Second)
			})
		})
	}
}

// Nobody answers a vote of the last decision, so it must not make the others look silent.
func TestLateVoteMakesNobodyMissing(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		l := newMixedLedger(t, pairRules, 4, 1, false, nil)
		time.Sleep(70 * time.Second)
		voteLate(t.Context(), l.faulty[0])
		time.Sleep(70 * time.Second)
		l.requireHonestUnharmed()
	})
}

// Strangers show headers on the tip of a validator that has been away, and send their blocks very slowly.
func TestStrangersCannotOccupySync(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, strangers := range []int{1, 3}[:tier.Size(1, 2, 2)] {
		t.Run(fmt.Sprint(strangers), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var forks []*fork
				cfg := quickConfig(4)
				cfg.Nodes = 4
				for range strangers {
					cfg.Bad = append(cfg.Bad, Behaviour{Name: "stranger", Unlisted: true, Ledger: func(b *Bad) p2p.Ledger {
						forks = append(forks, &fork{Ledger: b.ledger, bad: b, body: (*chain.Block).Raw})
						return lonelyFork{forks[len(forks)-1]}
					}})
				}
				s := newQuick(t, cfg)
				away := s.Nodes[1]
				tip := away.Ledger().Tip()
				s.Leave(away)
				for s.Nodes[0].Ledger().Tip().Tip.Height < tip.Tip.Height+120 {
					s.awaitReceipt(s.Nodes[0], s.Record(0), 30*time.Second)
				}
				time.Sleep(30 * time.Second)
				for _, f := range forks {
					trickle(f.bad, "blocks")
					f.mu.Lock()
					f.state, f.base = tip, tip.Tip.Hash
					for range 150 {
						h := f.state.NextHeader(f.bad.address, "", f.state.Tip.Timestamp+s.cfg.Chain.BlockIntervalMS)
						h.TxCount, h.TxRoot = chain.TxSummary(nil)
						h.Sign(f.bad.seed[:ed25519.SeedSize])
						f.blocks, f.state = append(f.blocks, chain.NewBlock(h, nil)), f.state.Extend(&h)
					}
					f.mu.Unlock()
				}
				// The strangers are connected before the node reaches an honest peer.
				near := []*simnet.Machine{away.Machine}
				for _, b := range s.Bad {
					near = append(near, b.Machine)
				}
				s.Net.Partition(near, []*simnet.Machine{s.Nodes[0].Machine, s.Nodes[2].Machine, s.Nodes[3].Machine})
				s.Restart(away)
				for _, b := range s.Bad {
					must(0, b.host.Connect(network.WithForceDirectDial(t.Context(), "test"), *must(peer.AddrInfoFromString(away.Addr()))))
				}
				time.Sleep(time.Second)
				s.Heal()
				began, want := time.Now(), s.Nodes[0].Ledger().Final().Height
				for away.Ledger().Final().Height < want && time.Since(began) < 4*time.Minute {
					time.Sleep(time.Second)
				}
				if took := time.Since(began); took > 10*time.Second {
					t.Errorf("want block %d within 10 s, got block %d after %s", want, away.Ledger().Final().Height, took)
				}
			})
		})
	}
}

// The liar publishes each block just before the followed clock reaches the slot after the tip, so the tolerance hides much of the wait.
func TestFeignedClockGainsLittleByPublishingJustInTime(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, row := range []struct {
		validators int
		honestSlow bool
	}{{4, false}, {7, false}, {4, true}} {
		t.Run(fmt.Sprint(row), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newMixedLedger(t, slotRules, row.validators, 1, false, func(cfg *Config) {
					if row.honestSlow {
						cfg.Clock = clocks(0, 0, -2000)
					}
				})
				defer l.misbehave(l.lying("slow-clock")...)()
				time.Sleep(5 * time.Second)
				defer l.misbehave(func(ctx context.Context) {
					c := cartel{l.Sim, l.members(), ctx}
					began := time.Now()
					every(ctx, 5*milli, func() {
						lag := uint64(2900)
						if row.honestSlow && time.Since(began) > 4200*milli { // The others are about to follow the quorum's clock.
							lag = 2000
						}
						if followed := nowMS() - lag; followed+30 >= c.ledger().Tip().Tip.Timestamp+l.cfg.Chain.BlockIntervalMS {
							c.deliver(c.branch(1, followed, "", 0))
						}
					})
				})()
				time.Sleep(time.Second)
				l.requireReceipts(1, time.Second, 8*time.Second)
			})
		})
	}
}

// Under rules 1, the producers wait for each other after a large block. It takes two faulty ones that often own consecutive slots.
func TestLargeBlocksCannotKeepProducersWaiting(t *testing.T) {
	tier.Need(t, tier.Long)
	for seed := uint64(1); seed < 10; seed++ {
		ran := false
		synctest.Test(t, func(t *testing.T) {
			l := newMixedLedger(t, slotRules, 7, seed, false, nil)
			p := &l.cfg.Chain
			isMember := func(slot uint64) bool {
				return slices.ContainsFunc(l.faulty, func(v *faultyValidator) bool { return v.address == p.Validators.Owner(slot) })
			}
			twice := 0
			for slot := range uint64(1000) {
				if isMember(slot) && isMember(slot+1) {
					twice++
				}
			}
			if twice < 80 {
				return
			}
			ran = true
			defer l.misbehave(func(ctx context.Context) {
				c := cartel{l.Sim, l.members(), ctx}
				for ctx.Err() == nil {
					slot := p.Slot(max(c.ledger().Tip().Tip.Timestamp, stale())) + 1
					for !isMember(slot) || !isMember(slot+1) {
						slot++
					}
					if p.SlotStart(slot+1) > nowMS() {
						waits.Sleep(ctx, 10*milli)
						continue
					}
					present := c.branch(1, p.SlotStart(slot+1)-1, "", 0) // a side block, which ends the other member's mark of absence
					c.deliver(append(c.branch(1, p.SlotStart(slot)-1, "", 0, c.own(2000)...), present...))
					waits.Sleep(ctx, 1990*milli)
				}
			})()
			time.Sleep(100 * milli)
			l.requireReceipts(1, time.Second, 10*time.Second)
		})
		if ran {
			return
		}
	}
	t.Error("no seed gives the faulty validators such slots")
}
