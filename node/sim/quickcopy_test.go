package sim

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// restoreQuickly replaces the chain of the victim by a quick backup of a node, and starts it. Its verification
// cannot begin until the test calls release. The last of four validators leaves, so the victim's vote is needed.
func (s *sweep) restoreQuickly(maker *Node, edit func(disk vfs.FS)) (release func()) {
	n := s.victim
	must(maker.Node.QuickBackup(s.t.Context(), "/quick", nil))
	if maker != n {
		must(vfs.Clone(maker.disk, n.disk, "/quick", "/quick"))
	}
	edit(n.disk)
	s.Leave(n)
	must(0, n.disk.RemoveAll(dataDir+"/chain"))
	must(node.QuickRestore(s.t.Context(), n.disk, "/quick", dataDir, nil))
	var released atomic.Bool
	configure := n.configure
	n.configure = func(cfg *node.Config) {
		configure(cfg)
		cfg.FS = errorfs.Wrap(cfg.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpMkdirAll && strings.Contains(op.Path, "verification") && !released.Load() {
				return &fs.PathError{Op: "mkdir", Path: op.Path, Err: syscall.EACCES}
			}
			return nil
		}))
	}
	n.follower = newFollower()
	s.Restart(n)
	s.Leave(s.Nodes[3])
	s.Nodes = s.Nodes[:3]
	return func() { released.Store(true) }
}

func (n *Node) warnsOfQuickCopy() bool {
	return slices.ContainsFunc(n.Node.Warnings(), func(c node.Check) bool { return c.Code == "store_unverified" })
}

// wantNoVote requires that a record does not become final, because the victim does not vote.
func (s *sweep) wantNoVote() {
	s.t.Helper()
	time.Sleep(time.Second)
	final := s.Nodes[1].Ledger().Final().Seq
	s.submit()
	if time.Sleep(time.Minute); s.Nodes[1].Ledger().Final().Seq > final || !strings.Contains(s.victim.finality().Silent, "quick copy") {
		s.t.Fatalf("the node votes, or is silent because %q", s.victim.finality().Silent)
	}
}

func TestValidatorOnAQuickCopyVotesOnlyIfItMadeTheBackup(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, maker := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			s := newSweep(t, 1, 4)
			n := s.victim
			release := s.restoreQuickly(s.Nodes[maker], func(vfs.FS) {})
			if s.restart(); !n.warnsOfQuickCopy() || !n.storeCheck().OK {
				t.Fatalf("the warnings are %+v, and the check is %+v", n.Node.Warnings(), n.storeCheck())
			}
			if maker == n.Index {
				s.record()
			} else {
				s.wantNoVote()
				must(n.Node.QuickBackup(t.Context(), "/again", nil))
				if strings.Contains(string(n.readFile("/again/backup.json")), "maker") {
					t.Error("a quick backup passes another node's copy off as this node's own")
				}
			}
			release()
			s.await("the verification", time.Minute, func() bool { return !n.warnsOfQuickCopy() })
			if s.record(); !n.storeCheck().OK {
				t.Errorf("the check is %+v", n.storeCheck())
			}
		})
	}
}

func TestForgedRowOfAQuickCopyIsFoundInTheBackground(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newSweep(t, 1, 4)
		n := s.victim
		release := s.restoreQuickly(n, func(disk vfs.FS) { // it hides a final record
			db := must(pebbledb.Open(disk, "/quick/chain", pebbledb.Options{}))
			for tx := range s.records {
				id := tx.ID()
				must(0, db.Delete(append([]byte{'t'}, id[:]...), nil))
			}
			must(0, errors.Join(db.Flush(), db.Close()))
		})
		release()
		s.await("the fault", time.Minute, func() bool { return n.storeCheck().Code == "store_wrong" })
		s.Leave(n)
		if s.Restart(n); n.storeCheck().Code != "store_wrong" {
			t.Errorf("after a restart, the check is %+v", n.storeCheck())
		}
		s.wantNoVote()
		if why := n.Node.Miner().State().Reason; !strings.Contains(why, "quick copy") {
			t.Errorf("the node makes blocks on wrong accounts, or pauses because %q", why)
		}
		if _, err := n.Node.QuickBackup(t.Context(), "/again", nil); err == nil {
			t.Error("the wrong store has got a quick backup")
		}
	})
}
