//go:build !windows

package finalizer

import (
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// heldVotes returns a disk on which these operations fail for the vote file while held is set.
func heldVotes(held *atomic.Bool, ops ...errorfs.OpKind) vfs.FS {
	return errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if held.Load() && strings.Contains(op.Path, VoteFileName) && slices.Contains(ops, op.Kind) {
			return syscall.EBUSY
		}
		return nil
	}))
}

func TestValidatorWaitsWhileItsVotesAreInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var held atomic.Bool
		n := openValidator(t, heldVotes(&held, errorfs.OpRename, errorfs.OpOpen))
		for _, when := range []string{"the first record", "a later record"} {
			n.net.published = nil
			held.Store(true)
			again, err := n.finalizer.stepOrWait(t.Context())
			if why := n.finalizer.State().Silent; err != nil || again.IsZero() || !strings.Contains(why, "another program") {
				t.Fatalf("%s: want another attempt and the reason, got %v, %q, %v", when, again, why, err)
			}
			requireVoted(t, n, false)
			held.Store(false)
			must(n.finalizer.stepOrWait(t.Context()))
			requireVoted(t, n, true)
			last := n.net.published[len(n.net.published)-1]
			if r := must(n.finalizer.cfg.Votes.Load()); !slices.Contains(r.Votes, last) || n.finalizer.State().Silent != "" {
				t.Errorf("%s: want the vote in the file, got %+v, %q", when, r, n.finalizer.State().Silent)
			}
			n.mine()
		}
	})
}

func TestVoteFileGrowsWhileItCannotBeReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var held atomic.Bool
		file := &VoteFile{FS: heldVotes(&held, errorfs.OpRename), Dir: "/"}
		address := seedSigner(make([]byte, 32)).Address()
		for seq := range uint64(30) {
			held.Store(seq > 0 && seq < 15)
			must(0, file.Save(Record{Address: address, Seq: seq, Votes: slices.Repeat([]chain.Vote{{From: address}}, 80)}))
			if r := must(file.Load()); r.Seq != seq {
				t.Fatalf("want record %d, got %d", seq, r.Seq)
			}
			if seq == 14 && file.postponed == 0 || seq == 29 && file.postponed != 0 {
				t.Errorf("record %d: the file has %d bytes, and was kept at %d", seq, file.size, file.postponed)
			}
		}
	})
}
