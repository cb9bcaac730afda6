package sim

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestValidatorThatIsNeededRepairsItselfWhileItRuns loses all tables, with the handovers and certificates.
func TestValidatorThatIsNeededRepairsItselfWhileItRuns(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newSweep(t, 1, 4)
		n := s.victim
		s.Leave(s.Nodes[1])
		s.Leave(n)
		configure := n.configure
		n.configure = func(cfg *node.Config) { configure(cfg); cfg.CacheSize = 1 } // so that no row survives in memory
		s.Restart(n)
		s.Nodes = slices.Delete(s.Nodes, 1, 2)
		synctest.Wait()
		decisions := func() []chain.Handover { return must(n.Node.Store().Finality().Decisions(0, math.MaxInt)) }
		want := must(s.Nodes[1].Node.Store().Finality().Decisions(0, math.MaxInt))
		for _, table := range n.filesByKind()["chain/.sst"] {
			f := must(n.disk.OpenReadWrite(table, vfs.WriteCategoryUnspecified))
			must(f.WriteAt(make([]byte, len(n.readFile(table))), 0))
			must(0, f.Close())
		}
		s.record()
		s.checkAnswers()
		s.await("a whole store with all certificates", 2*time.Minute, func() bool {
			return n.isWhole() && len(must(n.Node.Store().Finality().Gaps(1))) == 0
		})
		for _, d := range want[:len(want)-1] {
			same := func(o chain.Handover) bool { return o.Block() == d.Block() && reflect.DeepEqual(o.After(), d.After()) }
			if !slices.ContainsFunc(decisions(), same) {
				t.Errorf("decision %d is lost", d.After().Seq)
			}
		}
		if !n.keepsDamagedChain() {
			t.Error("the store with the unreadable certificates was deleted")
		}
		s.record()
		must(0, n.Node.Store().Verify(t.Context(), nil))
	})
}

func TestFormerValidatorDoesNotMisleadARepair(t *testing.T) {
	maintain(t, 4, 1, func(t *testing.T, s *Sim) {
		founder, _ := retireFounder(s, time.Minute)
		n := s.Nodes[3]
		final := n.Ledger().Final()
		s.Leave(n)
		n.harm(n.filesByKind()["chain/marker.manifest..MANIFEST-"][0], "delete", s.rng)
		n.follower, n.entries = newFollower(), addrsOf(s.Nodes[:3])
		s.Partition([]int{founder.Index, n.Index})
		s.Restart(n)
		time.Sleep(30 * time.Second)
		if n.Ledger().Tip().Tip.Height > 0 || n.Node.Refetching() == "" || len(n.Network().NodesAndReaders()) == 0 {
			t.Fatalf("with the peers %v, the node is at height %d", n.Network().NodesAndReaders(), n.Ledger().Tip().Tip.Height)
		}
		s.Heal()
		s.await("the repair", 5*time.Minute, n.isWhole)
		if on := must(n.Node.Store().OnBestChain(final.Cursor)); !on {
			t.Error("the node has lost its last final block")
		}
	})
}

func TestSoleValidatorThatHasLostFinalBlocksFollowsTheAdvice(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newSweep(t, 1, 1)
		n := s.victim
		s.record()
		s.stop("killed")
		n.harm(slices.Max(n.filesByKind()["chain/.log"]), "empty", s.rng)
		if s.start() == nil {
			t.Fatal("it starts without its newest blocks")
		}
		must(0, errors.Join(n.disk.Remove(dataDir+"/chain/TIP"), s.start()))
		if code, _ := n.Node.Behind(t.Context()); code == "" || n.storeCheck().Code != "store_incomplete" {
			t.Fatalf("behind: %q, check: %+v", code, n.storeCheck())
		}
		s.submit()
		s.await("a block that waits", time.Minute, func() bool { return n.Ledger().Tip().Tip.Height > n.Ledger().Final().Height })
		tip, final := n.Ledger().Tip().Tip, n.Ledger().Final()
		s.Leave(n)
		n.edit(func(d *node.Directory) error {
			return d.Recover(chain.Recovery{Block: tip.Hash, Height: tip.Height, Seq: final.Seq + 1, Validators: final.Validators})
		})
		s.Restart(n)
		tx := s.submit()
		s.await("a final record", time.Minute, func() bool {
			at, err := n.Node.Store().Transaction(tx.ID())
			return err == nil && at.Height <= n.Ledger().Final().Height && n.isWhole()
		})
	})
}

func (n *Node) keepsDamagedChain() bool {
	return slices.ContainsFunc(must(n.disk.List(dataDir)), func(name string) bool { return strings.HasPrefix(name, "chain.damaged-") })
}

// TestOnlyCopyOfFinalBlocksIsKept has an old TIP, as after a power failure, and a peer that is as old.
func TestOnlyCopyOfFinalBlocksIsKept(t *testing.T) {
	maintain(t, 2, 1, func(t *testing.T, s *Sim) {
		n, peer := s.Nodes[0], s.Nodes[1]
		s.awaitNewFinal(time.Minute, s.Nodes...)
		synctest.Wait()
		old := map[string][]byte{}
		for _, name := range []string{"/chain/TIP", "/chain/FINAL"} {
			old[dataDir+name] = n.readFile(dataDir + name)
		}
		s.awaitNewFinal(time.Minute, s.Nodes...)
		s.Leave(peer)
		time.Sleep(10 * time.Second)
		s.Leave(n)
		for file, content := range old {
			must(0, datadir.Replace(n.disk, file, content))
		}
		n.harm(n.filesByKind()["chain/marker.manifest..MANIFEST-"][0], "delete", s.rng)
		n.follower, n.entries, n.configure = newFollower(), []string{peer.Addr()}, func(cfg *node.Config) { cfg.Mine = false }
		s.Restart(n, peer)
		s.await("the peer's blocks", time.Minute, func() bool { return n.Node.Refetching() == "" })
		if time.Sleep(time.Minute); !n.keepsDamagedChain() || n.storeCheck().Code != "store_incomplete" {
			t.Errorf("the directory has %v, and the check is %+v", must(n.disk.List(dataDir)), n.storeCheck())
		}
	})
}
