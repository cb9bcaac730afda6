package finalizer

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// skipOfLastDecision returns a vote that contradicts the one with which the node has made its last decision.
func (n *validatorNode) skipOfLastDecision() []byte {
	final := n.ledger.Final()
	v := chain.NewVote(n.address, final.Seq, 0, chain.Skip, chain.Candidate{})
	v.Sign(n.ledger.Rules().Genesis().Hash, final.Validators.Hash(), n.seed)
	return v.Canonical()
}

func TestLateVoteIsEvidenceAfterAHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newValidatorNode(t)
		n.decide()
		lie := n.skipOfLastDecision()
		n.propose()
		n.mine()
		n.decide()
		if len(n.ledger.Final().Validators) != 2 {
			t.Fatal("want a second validator")
		}
		if err := n.finalizer.AddVote("a peer", lie); !errors.Is(err, chain.ErrKnown) {
			t.Errorf("want the vote to be ignored by gossip, got %v", err)
		}
		if all := n.finalizer.evidence.unreported; len(all) != 1 || !all[0].Proves(n.finalizer.genesis) {
			t.Errorf("want evidence that holds, got %+v", all)
		}
	})
}

func TestMissedVoteIsRelayedOnlyIfItIsValidNewAndRecent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newValidatorNode(t)
		n.finalizer.cfg.SaveEvidence = func([]Evidence) error { return nil }
		require := func(what string, raw []byte, want error) {
			t.Helper()
			if err := n.finalizer.AddMissedVote("a peer", raw); !errors.Is(err, want) {
				t.Errorf("%s: want %v, got %v", what, want, err)
			}
		}
		n.decide()
		forged := must(chain.DecodeVote(n.skipOfLastDecision()))
		forged.Signature[0]++
		require("a wrong signature", forged.Canonical(), chain.ErrKnown)
		require("a new vote", n.skipOfLastDecision(), nil)
		require("the same again", n.skipOfLastDecision(), chain.ErrKnown)

		n.mine()
		n.decide()
		time.Sleep(keepDecisions)
		require("an old vote", n.skipOfLastDecision(), chain.ErrKnown)
		n.mine()
		n.decide()
		if kept := len(n.finalizer.past); kept != 1 {
			t.Errorf("want only the last decision in memory, got %d", kept)
		}
	})
}
