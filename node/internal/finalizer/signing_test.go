package finalizer

import (
	"context"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// busySigner calls during before each signature, and fails if that does.
type busySigner struct {
	seedSigner
	during func() error
}

func (s busySigner) Sign(ctx context.Context, message []byte) (chain.Signature, error) {
	if err := s.during(); err != nil {
		return chain.Signature{}, err
	}
	return s.seedSigner.Sign(ctx, message)
}

// whileSigning makes something happen during the node's next signature.
func (n *validatorNode) whileSigning(happens func() error) {
	first := true
	n.finalizer.cfg.Signer = busySigner{n.seed, func() error {
		if !first {
			return nil
		}
		first = false
		return happens()
	}}
}

func TestStateIsReadableWhileAVoteIsSigned(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	var during State
	n.whileSigning(func() error { during = n.finalizer.State(); return nil })
	n.decide()
	if during.Final.Validators == nil || n.ledger.Final().Height != 1 {
		t.Errorf("want a state and then a final block, got %+v and height %d", during, n.ledger.Final().Height)
	}
}

func TestVoteWithoutASignatureLeavesNoTrace(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	n.whileSigning(func() error { return errors.New("no answer") })
	retry, err := n.finalizer.step(t.Context())
	if record := must(n.finalizer.cfg.Votes.Load()); err != nil || retry.IsZero() || len(record.Votes) > 0 {
		t.Errorf("want a time to try again and no saved vote, got %v, %v and %+v", retry, err, record.Votes)
	}
	requireVoted(t, n, false)
	n.decide()
	requireVoted(t, n, true)
}

func TestSignedVoteIsDroppedIfTheNodeMayNoLongerVote(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	n.whileSigning(func() error { n.ledger.PauseWrites("the disk is full"); return nil })
	n.decide()
	requireVoted(t, n, false)
}

func TestSignedVoteIsDroppedIfItsKeyHasVotedOtherwiseMeanwhile(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	validators := n.ledger.Final().Validators.Hash()
	elsewhere := chain.NewVote(n.address, 1, 0, chain.Notarize, chain.Candidate{Block: chain.Hash{7}, Height: 1, Next: validators})
	elsewhere.Sign(n.finalizer.genesis, validators, n.seed)
	n.whileSigning(func() error {
		must(0, n.finalizer.AddVote("", elsewhere.Canonical()))
		return nil
	})
	n.decide()
	for _, v := range append(must(n.finalizer.cfg.Votes.Load()).Votes, n.net.published...) {
		if v.Contradicts(&elsewhere) {
			t.Errorf("the node has saved or published %+v", v)
		}
	}
}

func TestBlockBecomesFinalWhileAVoteIsSigned(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	validators, tip := n.ledger.Final().Validators.Hash(), n.ledger.Tip().Tip
	deciding := chain.NewVote(n.address, 1, 0, chain.Finalize, chain.Candidate{Block: tip.Hash, Height: 1, Next: validators})
	deciding.Sign(n.finalizer.genesis, validators, n.seed)
	n.whileSigning(func() error {
		must(0, n.finalizer.AddVote("", deciding.Canonical()))
		for changed := n.ledger.Changed(); n.ledger.Final().Height == 0; changed = n.ledger.Changed() {
			<-changed
		}
		return nil
	})
	n.decide()
	record := must(n.finalizer.cfg.Votes.Load())
	if len(n.net.published) != 1 || record.Seq != 1 || record.Votes[len(record.Votes)-1] != n.net.published[0] {
		t.Errorf("want the late vote on disk and published, got %+v and %+v", record, n.net.published)
	}
}

// With a slow signer and a busy chain, the next vote is always due already.
func TestEvidenceIsSavedBetweenTwoVotes(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	validators, saved := n.ledger.Final().Validators.Hash(), 0
	n.finalizer.cfg.SaveEvidence = func(all []Evidence) error { saved = len(all); return nil }
	var savedBefore []int
	n.finalizer.cfg.Signer = busySigner{n.seed, func() error {
		savedBefore = append(savedBefore, saved)
		for block := range byte(2) {
			v := chain.NewVote(n.address, 1, 1, chain.Notarize, chain.Candidate{Block: chain.Hash{7, block}, Height: 1, Next: validators})
			v.Sign(n.finalizer.genesis, validators, n.seed)
			_ = n.finalizer.AddVote("", v.Canonical()) // the second time, it is known
		}
		return nil
	}}
	n.decide()
	if len(savedBefore) < 2 || savedBefore[1] != 1 {
		t.Errorf("want the evidence on disk before the second signature, got %v", savedBefore)
	}
}
