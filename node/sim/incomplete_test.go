package sim

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestRepairDoesNotWaitForBlocksThatWereNeverFinal(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newSweep(t, 1, 4)
		n, others := s.Nodes[3], s.Nodes[:3] // records go to the last node
		for _, other := range others {
			s.Leave(other)
		}
		for range 12 {
			s.submit()
			time.Sleep(10 * time.Second)
		}
		own := n.Ledger().Tip().Tip.Height
		s.Leave(n)
		n.harm(n.filesByKind()["chain/marker.manifest..MANIFEST-"][0], "delete", s.rng)
		n.follower = newFollower()
		s.Restart(s.Nodes...)
		s.await("the repair", time.Minute, n.isWhole)
		if height := n.Ledger().Tip().Tip.Height; height >= own || !n.keepsDamagedChain() {
			t.Errorf("the node had height %d and has %d; its directory has %v", own, height, must(n.disk.List(dataDir)))
		}
		s.record()
	})
}

// wantIncomplete requires that a running node or a directory makes no backup and no export.
func wantIncomplete(t *testing.T, when string, backup, export error) {
	t.Helper()
	if !errors.Is(backup, node.ErrIncomplete) || !errors.Is(export, node.ErrIncomplete) {
		t.Errorf("%s: the backup returns %v, and the export %v", when, backup, export)
	}
}

func TestNodeWithoutItsDiskMakesNoBackupUntilItHasCaughtUp(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, lost := range [][]string{{"/chain"}, {"/chain", "/votes.jsonl", "/trust.txt"}} {
		synctest.Test(t, func(t *testing.T) {
			s, ctx := newSweep(t, 1, 4), t.Context()
			n := s.victim
			for _, each := range s.Nodes {
				s.Leave(each)
			}
			for _, name := range lost {
				must(0, n.disk.RemoveAll(dataDir+name))
			}
			n.follower = newFollower()
			s.Restart(n)
			time.Sleep(time.Second)
			_, err := n.Node.Backup(ctx, "/backup", nil)
			wantIncomplete(t, "running", err, n.Node.Export(ctx, io.Discard, io.Discard, nil))
			s.Leave(n)
			n.edit(func(d *node.Directory) error {
				_, err := d.Backup(ctx, "/backup", nil)
				wantIncomplete(t, "stopped", err, d.Export(ctx, io.Discard, io.Discard, nil))
				return nil
			})

			s.Restart(s.Nodes...)
			s.await("the whole chain", 2*time.Minute, func() bool { return n.Node.Incomplete() == nil })
			s.checkAnswers()
			s.Leave(n)
			n.edit(func(d *node.Directory) error {
				_, err := d.Backup(ctx, "/backup", nil)
				return err
			})
		})
	}
}

func TestTwoNodesWithoutTheirDisksDoNotTakeEachOtherForWhole(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newSweep(t, 1, 4)
		for _, n := range s.Nodes {
			s.Leave(n)
		}
		for _, n := range s.Nodes[:2] {
			for _, name := range []string{"/chain", "/votes.jsonl", "/trust.txt"} {
				must(0, n.disk.RemoveAll(dataDir+name))
			}
			n.follower = newFollower()
		}
		s.Restart(s.Nodes[:2]...)
		n := s.Nodes[0]
		s.await("a peer", time.Minute, func() bool { return len(n.Network().NodesAndReaders()) > 0 })
		_, err := n.Node.Backup(t.Context(), "/backup", nil)
		wantIncomplete(t, "with an empty peer", err, n.Node.Export(t.Context(), io.Discard, io.Discard, nil))
		s.Restart(s.Nodes[2:]...)
		s.await("the whole chain", 2*time.Minute, func() bool { return n.Node.Incomplete() == nil })
	})
}
