package finalizer

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// askedBy gives the node a complete answer of a peer, with these votes.
func (n *validatorNode) askedBy(id peer.ID, votes ...*chain.Vote) {
	a := n.finalizer.newAnswer(id)
	for _, v := range votes {
		must(0, a.add(v.Canonical()))
	}
	must(0, n.finalizer.applyAnswer(a))
	n.decide()
}

func TestValidatorWithoutARecordAsksAllValidators(t *testing.T) {
	const path = "/data/" + VoteFileName
	for name, lose := range map[string]func(n *validatorNode) error{
		"restored": func(n *validatorNode) error {
			return errors.Join(n.disk.Remove(path), n.finalizer.cfg.Store.MarkCopy())
		},
		"removed after a power cut": func(n *validatorNode) error { return n.disk.Remove(path) },
		"damaged":                   func(n *validatorNode) error { return datadir.Replace(n.disk, path, []byte("{\x00\x00}\n")) },
		"of another key":            func(n *validatorNode) error { return NoteNewKey(n.disk, "/data", n.addressOf(n.carol)) },
	} {
		t.Run(name, func(t *testing.T) {
			n := newValidatorPair(t)
			carol := must(peer.Decode(string(n.addressOf(n.carol))))
			n.mine()
			must(0, lose(n))
			for range 2 { // a restart does not help
				n.restart()
				n.askedBy("a follower")
				n.askedBy(carol) // who may have lost her votes too
				requireVoted(t, n, false)
			}
			n.askedBy(carol, n.skipVote(n.carol, 3, 0))
			requireVoted(t, n, true)
		})
	}
}

func TestOthersThatAreAQuorumAnswerTenMoreTimes(t *testing.T) {
	n := newValidatorNode(t)
	n.decide()
	n.proposePower(3)
	n.mine()
	n.decide()
	n.mine()
	must(0, n.disk.Remove("/data/"+VoteFileName))
	n.restart()
	carol := must(peer.Decode(string(n.addressOf(n.carol))))
	for answer := range 10 {
		n.askedBy(carol, n.skipVote(n.carol, 3, 0))
		if why := n.finalizer.State().Silent; !strings.Contains(why, "in reach for 10s") {
			t.Fatalf("want it to wait after answer %d, and to blame nobody, got %q", answer+1, why)
		}
	}
	n.askedBy(carol)
	if why := n.finalizer.State().Silent; why != "" {
		t.Errorf("want it to vote, got %q", why)
	}
}

func TestVotesInAStoreOfTheLastReleaseCount(t *testing.T) {
	n := newValidatorPair(t)
	n.mine()
	n.askedBy("a follower")
	first := n.net.published[len(n.net.published)-1]
	must(0, errors.Join(n.finalizer.keepVotesInStore(), n.disk.Remove("/data/"+VoteFileName)))
	n.restart()
	n.mine()
	n.askedBy("a follower")
	if slices.ContainsFunc(n.net.published, func(v chain.Vote) bool { return v.Contradicts(&first) }) {
		t.Errorf("it voted %+v, and then %+v", first, n.net.published)
	}
	if r := must(n.finalizer.cfg.Votes.Load()); !slices.Contains(r.Votes, first) {
		t.Errorf("want the vote in the file, got %+v", r)
	}
}

func TestResumeDoesNotOverruleARecord(t *testing.T) {
	n := newValidatorNode(t)
	must(0, n.finalizer.cfg.Store.MarkCopy())
	n.restart()
	n.decide()
	requireVoted(t, n, false)
	must(n.finalizer.Resume())
	n.restart()
	n.decide()
	requireVoted(t, n, true)

	must(0, n.finalizer.cfg.Votes.Save(Record{Address: n.address, Genesis: n.finalizer.genesis, Seq: 7}))
	n.restart()
	must(n.finalizer.Resume())
	n.restart()
	n.mine()
	n.decide()
	requireVoted(t, n, false)
}

func TestRecordOutlivesAChainWithARecovery(t *testing.T) {
	n := newValidatorNode(t)
	must(0, n.finalizer.cfg.Votes.Save(Record{Address: n.address, Genesis: n.finalizer.genesis, Recovery: 5, Seq: 7}))
	n.restart()
	n.decide()
	requireVoted(t, n, false)
	if why := n.finalizer.State().Silent; !strings.Contains(why, "adopt the recovery") {
		t.Errorf("want to read what to do, got %q", why)
	}
}

func TestVoteFileKeepsTheLastRecordOverPowerCuts(t *testing.T) {
	disk := vfs.NewCrashableMem()
	file := &VoteFile{FS: disk, Dir: "/"}
	address := seedSigner(make([]byte, 32)).Address()
	for seq := range uint64(30) {
		must(0, file.Save(Record{Address: address, Seq: seq, Votes: slices.Repeat([]chain.Vote{{From: address}}, 50)}))
		after := &VoteFile{FS: disk.CrashClone(vfs.CrashCloneCfg{}), Dir: "/", size: file.size}
		if after.size <= rewriteBytes {
			must(0, after.write([]byte(`{"address":"12D3`))) // the start of the next one
		}
		if r, err := after.Load(); err != nil || r.Seq != seq || file.size > 2*rewriteBytes {
			t.Fatalf("want record %d in a small file, got %+v in %d bytes, %v", seq, r, file.size, err)
		}
	}
}

func FuzzLastRecord(f *testing.F) {
	f.Add([]byte("{\"seq\":1}\n{\"seq\":2,\"votes\":[{}]}\n{"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if r, err := lastRecord(raw); (r == nil) != errors.Is(err, errDamaged) {
			t.Errorf("want a record or errDamaged, got %v, %v", r, err)
		}
	})
}
