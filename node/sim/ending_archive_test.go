package sim

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// requireMarker requires that a node's directory has the marker of a last block, or none if that is nil.
func (n *Node) requireMarker(last *ending.Block) {
	n.sim.t.Helper()
	var got, want []byte
	if f, err := n.disk.Open(dataDir + "/" + ending.MarkerFile); !errors.Is(err, os.ErrNotExist) {
		got = must(io.ReadAll(must(f, err)))
		must(0, f.Close())
	}
	if last != nil {
		want = last.Marker()
	}
	if !bytes.Equal(got, want) {
		n.sim.t.Errorf("%s: want the marker %q, got %q", n, want, got)
	}
}

// requireArchive requires that a node has no problem or warning, is certain, and refuses records.
func (s *Sim) requireArchive(n *Node, last ending.Block) {
	s.t.Helper()
	if got := s.requireEnd(n); got != last {
		s.t.Fatalf("%s: want the last block %+v, got %+v", n, last, got)
	}
	s.await("the verification of a quick copy", time.Minute, func() bool { return n.Node.Store().Unverified() == nil })
	found := slices.DeleteFunc(slices.Concat(n.Node.Checks(), n.Node.Warnings()), func(c node.Check) bool { return c.OK })
	if found = append(found, n.Node.Notes()...); len(found) > 0 {
		s.t.Errorf("%s: want a healthy archive, got %+v", n, found)
	}
	if code, why := n.Node.Behind(s.t.Context()); code != "" {
		s.t.Errorf("%s is behind: %s", n, why)
	}
	if err := n.Node.Incomplete(); err != nil {
		s.t.Errorf("%s makes no backups: %v", n, err)
	}
	err := n.Node.SubmitTransaction(s.t.Context(), s.sign(unsignedRecord(1, "too late")))
	if !errors.Is(err, ending.ErrEnded) {
		s.t.Errorf("%s: want a record refused, got %v", n, err)
	}
	time.Sleep(time.Second)
	n.requireMarker(&last)
}

func (s *Sim) end() ending.Block {
	s.t.Helper()
	s.voteToEnd(s.Nodes...)
	return s.requireEnd(s.Nodes...)
}

// addHeir adds a node with a new key that has not started. Its bootstrap addresses are those of the first nodes.
func (s *Sim) addHeir() *Node {
	n := s.addNode()
	n.entries = addrsOf(s.Nodes[:2])
	n.configure = makeQuiet
	return n
}

// runAsEarlierRelease restarts a node such that it does not notice the end. A recovery that is never stored hides it.
func (s *Sim) runAsEarlierRelease(n *Node) {
	s.Leave(n)
	must(0, n.open())
	n.Node.Rules().Recoveries = map[chain.Hash]chain.Recovery{{1}: {Seq: 1 << 40}}
	synctest.Wait()
	n.run()
}

// growAboveEnd lets such a node add blocks, and returns a record that one of them has.
func (s *Sim) growAboveEnd(n *Node) chain.Hash {
	s.t.Helper()
	s.runAsEarlierRelease(n)
	s.await("its peers", time.Minute, func() bool { return len(n.Network().NodesAndReaders()) > 0 })
	record := s.sign(unsignedRecord(2, "above the end"))
	s.includeAt(n, record)
	s.await("blocks above the end", 2*time.Minute, func() bool { return n.Ledger().Tip().Tip.Height > n.Ledger().Final().Height+3 })
	return record.ID()
}

func TestAllViewsShowAHealthyArchive(t *testing.T) {
	tier.Need(t, tier.Simulation)
	viewer := newViewer(t)
	synctest.Test(t, func(t *testing.T) {
		w := &witness{T: t, viewer: viewer}
		s := newEndingLedger(t, pairRules, 1, nil)
		last := s.end()
		alone := s.Nodes[3]
		for _, n := range s.Nodes[:3] {
			s.Leave(n)
		}
		time.Sleep(15 * time.Minute)
		w.sees(alone)
		alone.SetClock(-year) // as after the battery of its clock has died
		s.restartWith(alone, func(*node.Config) {})
		time.Sleep(3 * time.Minute)
		w.sees(alone)
		s.requireArchive(alone, last)
	})
}

func TestEveryCopyOfAnEndedLedgerIsAnArchive(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		s := newEndingLedger(t, pairRules, 1, nil)
		maker := s.Nodes[0]
		must(maker.Node.Backup(ctx, "/early", nil))
		last := s.end()
		must(maker.Node.Backup(ctx, "/full", nil))
		must(maker.Node.QuickBackup(ctx, "/quick", nil))
		must(maker.Node.Snapshot(ctx, "/snapshot", nil))
		var blocks, finality bytes.Buffer
		must(0, maker.Node.Export(ctx, &blocks, &finality, nil))
		for _, n := range s.Nodes {
			s.Leave(n)
		}
		time.Sleep(10 * year)

		heirOf := func(backup string) *Node {
			n := s.addHeir()
			must(vfs.Clone(maker.disk, n.disk, backup, backup))
			return n
		}
		full, quick, snapshot, imported := heirOf("/full"), heirOf("/quick"), heirOf("/snapshot"), s.addHeir()
		must(node.Restore(ctx, full.disk, "/full", dataDir, nil))
		must(node.QuickRestore(ctx, quick.disk, "/quick", dataDir, nil))
		must(node.QuickRestore(ctx, snapshot.disk, "/snapshot", dataDir, nil))
		imported.edit(func(d *node.Directory) error {
			_, err := d.Import(ctx, &blocks, ledger.ImportOptions{Finality: &finality})
			return err
		})
		for _, n := range []*Node{full, quick, snapshot, imported} {
			n.requireMarker(&last)
			s.Restart(n)
			time.Sleep(90 * time.Second) // Most warnings wait for a minute.
			s.requireArchive(n, last)
			s.CheckAll()
			s.Leave(n)
		}

		early := full // whose marker must not outlive its chain
		must(0, early.disk.RemoveAll(dataDir+"/chain"))
		must(vfs.Clone(maker.disk, early.disk, "/early", "/early"))
		must(node.Restore(ctx, early.disk, "/early", dataDir, nil))
		early.requireMarker(nil)
		early.follower = newFollower()
		s.Restart(early)
		time.Sleep(time.Minute)
		if code, _ := early.Node.Behind(ctx); code == "" || hasEnded(early) {
			t.Error("a backup from before the end does not say that it is behind")
		}
		s.Restart(maker)
		s.requireArchive(early, last)
	})
}

func TestBlocksAboveTheEndLeaveNoTrace(t *testing.T) {
	forEachEnding(t, 1, func(t *testing.T, mode rulesMode, seed uint64) {
		s := newEndingLedger(t, mode, seed, nil)
		last := s.end()
		old := s.Nodes[0]
		late := s.growAboveEnd(old)
		synced := s.addHeir()
		synced.entries = addrsOf([]*Node{old})
		s.Restart(synced)
		s.await("the end", time.Minute, func() bool { return hasEnded(synced) })
		time.Sleep(30 * time.Second)
		check := func(nodes []*Node) {
			for _, n := range nodes {
				s.requireArchive(n, last)
				if _, err := n.Node.Store().Transaction(late); !errors.Is(err, store.ErrNotFound) {
					t.Errorf("%s: want no record from above the end, got %v", n, err)
				}
			}
		}
		check(s.Nodes[1:])
		for _, n := range s.Nodes {
			s.requireNoPenalty(n)
		}
		s.restartWith(old, func(*node.Config) {}) // the upgrade
		s.restartWith(synced, func(*node.Config) {})
		check([]*Node{old, synced})
		s.CheckAll()
	})
}

func TestRecoveryAfterTheEndIsSyncedAsUsual(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newEndingLedger(t, pairRules, 1, nil)
		s.end()
		unaware := s.Nodes[3]
		s.Leave(unaware)
		late := s.growAboveEnd(s.Nodes[0])
		r := s.recoverAt(s.Nodes[0], s.Nodes[:3]...)
		heir := s.addHeir()
		heir.edit(func(d *node.Directory) error { return d.Recover(r) })
		s.Restart(heir)
		s.requireGoingOn()
		must(heir.Node.Store().Transaction(late))
		s.CheckAll()

		s.Restart(unaware)
		s.await("a warning about the recovery", time.Minute, func() bool {
			return slices.ContainsFunc(unaware.Node.Warnings(), func(c node.Check) bool { return c.Code == "unknown_recovery" })
		})
		s.Leave(unaware)

		s.voteToEnd(s.Nodes[:3]...)
		s.requireEnd(s.Running()...)
	})
}

func TestRepairKeepsTheEnd(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for kind, harm := range map[string]string{"chain/.sst": "flip", "chain/MANIFEST-": "delete"} {
		synctest.Test(t, func(t *testing.T) {
			cfg := quickConfig(4)
			cfg.Log = slog.LevelError + 1
			s := newResting(t, pairRules, cfg, nil)
			last := s.end()
			n := s.Nodes[3]
			if kind == "chain/.sst" {
				s.restartWith(n, func(*node.Config) {}) // which writes a table
			} else {
				s.growAboveEnd(n) // The damaged store then has a tip that no peer can send.
			}
			s.Leave(n)
			files := n.filesByKind()[kind]
			n.harm(files[len(files)-1], harm, s.rng)
			n.follower = newFollower()
			s.Restart(n)
			time.Sleep(firstScrub)
			s.await("a whole store", 2*time.Minute, n.isWhole)
			s.requireArchive(n, last)
			must(0, n.Node.Store().Verify(t.Context(), nil))
		})
	}
}
