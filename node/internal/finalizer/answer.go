package finalizer

import (
	"fmt"
	"maps"
	"math"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
)

// answer collects and verifies what a peer answers.
type answer struct {
	f         *Finalizer
	sender    chain.Address
	from      chain.ProofStart // before the first line
	request   finality.Request
	certified chain.ProofStart // after the last line with a decision
	decisions []chain.Handover
	votes     []finality.Line // of the decision that follows
	err       error           // why the answer is incomplete, or nil
}

func (f *Finalizer) newAnswer(id peer.ID) *answer {
	f.mu.Lock()
	defer f.mu.Unlock()
	a := &answer{f: f, sender: chain.Address(id.String()), from: f.certified, certified: f.certified, request: finality.Request{Seq: f.certified.Seq + 1}}
	if f.certified.Seq == f.final.Seq {
		a.request.Round = f.decision.Round()
	}
	return a
}

// endsInHandover reports whether the peer may have more decisions: its newest certificate would follow.
func (a *answer) endsInHandover() bool {
	return len(a.decisions) > 0 && a.decisions[len(a.decisions)-1].Validators != nil
}

// certificateOf returns the certificate of a line with a decision, or nil.
func certificateOf(line finality.Line) *chain.Certificate {
	if line.Handover != nil {
		return line.Handover.Certificate
	}
	return line.Certificate
}

func (a *answer) add(raw []byte) error {
	line, err := finality.ParseLine(raw)
	if err != nil {
		return err
	}
	genesis, validators := a.f.genesis, a.certified.Validators
	switch c := certificateOf(line); {
	case c != nil && a.f.lastRecovery(c.Seq) > a.certified.Seq:
		return fmt.Errorf("decision %d is not on the chain of the recovery that this node has adopted", c.Seq)
	case line.Handover != nil:
		if a.certified, err = line.Handover.Verify(genesis, a.certified, a.f.trusted()...); err == nil {
			a.decisions = append(a.decisions, *line.Handover)
		}
	case line.Certificate != nil:
		if line.Certificate.Seq <= a.certified.Seq {
			return nil // such as that of the last handover
		}
		if err = line.Certificate.Verify(genesis, validators); err == nil && line.Certificate.Next != validators.Hash() {
			err = chain.Invalid(chain.RuleForm, "the validators after a handover", "none")
		}
		if err == nil {
			a.certified.Seq = line.Certificate.Seq
			a.decisions = append(a.decisions, chain.Handover{Certificate: line.Certificate})
		}
	case line.Quorum != nil:
		if err = line.Quorum.VerifyStep(line.Step, genesis, validators); err == nil {
			a.votes = append(a.votes, line)
		}
	default:
		if err = line.Vote.Verify(genesis, validators.Hash()); err == nil {
			a.votes = append(a.votes, line)
		}
	}
	return err
}

// trusted returns the hashes of the recoveries that the operator has adopted.
func (f *Finalizer) trusted() (hashes []chain.Hash) {
	for _, r := range f.ledger.Rules().Recoveries {
		hashes = append(hashes, r.Hash())
	}
	return hashes
}

// certify passes the decisions of an answer to the ledger. Another answer may have come meanwhile, so
// it takes only those that continue the decisions that the node has now. The caller holds certifying.
func (f *Finalizer) certify(a *answer) error {
	defer f.nextDecision()
	f.mu.Lock()
	now := f.certified
	if f.own.firstAnswer.seq == 0 && len(a.decisions) > 0 {
		f.own.firstAnswer = sighting{a.certified.Seq, f.cfg.Now()}
	}
	f.mu.Unlock()
	if a.certified.Seq < f.lastRecovery(math.MaxUint64) && len(a.decisions) < maxHandovers {
		a.decisions = nil // the peer lacks the recovery, which may give up these decisions
	}
	signers, decisions := a.from.Validators, a.decisions
	for ; len(decisions) > 0 && decisions[0].After().Seq <= now.Seq; decisions = decisions[1:] {
		if next := decisions[0].After().Validators; next != nil {
			signers = next
		}
	}
	if len(decisions) == 0 || a.from.Seq > now.Seq || !maps.Equal(signers, now.Validators) {
		return f.finalize() // earlier ones may have waited for a full disk
	}
	if err := f.beforeDecisions(); err != nil {
		return ledgerFault(err)
	}
	f.mu.Lock()
	f.certified = a.certified
	f.mu.Unlock()
	return f.finalize(decisions...)
}

// applyAnswer makes blocks final and counts votes, all of which were verified.
func (f *Finalizer) applyAnswer(a *answer) error {
	f.certifying.Lock()
	defer f.certifying.Unlock()
	if f.needsSource() {
		return nil // the source was dropped meanwhile
	}
	if err := f.certify(a); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if a.certified.Seq != f.final.Seq || !maps.Equal(a.certified.Validators, f.final.Validators) {
		return nil // a block is missing; the votes come with the next answer
	}
	for _, line := range a.votes {
		switch {
		case line.Quorum != nil:
			f.decision.AddQuorum(line.Step, line.Quorum)
			f.seen.othersVote = true
		case line.Vote.From == f.me:
			f.decision.Restore(*line.Vote) // of any round
		default:
			if f.decision.AddAnswered(*line.Vote) == nil { // some are known
				f.noteVote(line.Vote)
			}
		}
	}
	if a.err == nil && len(a.decisions) < maxHandovers { // a full answer has no votes
		f.own.asked = true
		if f.final.Validators[a.sender] > 0 {
			f.own.answered[a.sender] = true
		}
	}
	f.votesAdded()
	return nil
}
