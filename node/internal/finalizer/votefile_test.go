package finalizer

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
)

func TestFlippedBitGivesNoOtherRecord(t *testing.T) {
	file, me := &VoteFile{FS: vfs.NewMem()}, seedSigner(make([]byte, 32)).Address()
	last := Record{Address: me, Seq: 7, Progress: finality.Progress{Round: 20}, Votes: []chain.Vote{chain.NewVote(me, 7, 20, chain.Skip, chain.Candidate{})}}
	must(0, errors.Join(file.Save(Record{Address: me, Seq: 6}), file.Save(last)))
	raw := must(io.ReadAll(must(file.FS.Open(file.path()))))
	if got := must(lastRecord(raw)); !reflect.DeepEqual(got, &last) {
		t.Fatalf("want %+v, got %+v", last, got)
	}
	for bit := range 8 * len(raw) {
		flipped := bytes.Clone(raw)
		flipped[bit/8] ^= 1 << (bit % 8)
		if got, err := lastRecord(flipped); !errors.Is(err, errDamaged) && !reflect.DeepEqual(got, &last) {
			t.Fatalf("bit %d: got %+v, %v", bit, got, err)
		}
	}
}

func TestFinalBlockFromTheFutureDoesNotReplaceLostVotes(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	n.decide()
	must(0, n.disk.Remove("/data/"+VoteFileName))
	cfg, now := n.finalizer.cfg, stoppedClock().Add(-5*time.Minute)
	cfg.Votes, cfg.Now = &VoteFile{FS: n.disk, Dir: "/data"}, func() time.Time { return now }
	n.finalizer = must(New(n.ledger, cfg))
	n.finalizer.SetNetwork(n.net)
	now = stoppedClock()
	if n.decide(); n.finalizer.State().Silent == "" {
		t.Error("want a validator that knows that it has lost its votes")
	}
}
