package finalizer

import (
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// MaxEvidence is against how many validators a node keeps evidence. Former validators are dropped first.
const MaxEvidence = 2 * chain.MaxValidators

// Evidence proves that a validator has equivocated.
type Evidence struct {
	Validators chain.Hash    `json:"validators"` // of the decision; the signatures cover it
	Votes      [2]chain.Vote `json:"votes"`
}

func (e *Evidence) accused() chain.Address { return e.Votes[0].From }

// Proves reports whether the votes contradict each other and were signed for this chain.
func (e *Evidence) Proves(genesis chain.Hash) bool {
	a, b := &e.Votes[0], &e.Votes[1]
	return a.Contradicts(b) && a.Verify(genesis, e.Validators) == nil && b.Verify(genesis, e.Validators) == nil
}

// evidenceList has the first evidence against each validator. Finalizer.mu guards it.
type evidenceList struct {
	all        []Evidence
	unreported []Evidence // not yet saved and submitted in this run
}

// byValidator returns the two votes of each accused validator.
func (l *evidenceList) byValidator() map[chain.Address][]chain.Vote {
	votes := map[chain.Address][]chain.Vote{}
	for _, e := range l.all {
		votes[e.accused()] = e.Votes[:]
	}
	return votes
}

// addEvidence keeps evidence unless its validator is accused already. The caller holds mu.
func (f *Finalizer) addEvidence(e Evidence) {
	l := &f.evidence
	votes := e.Votes
	if slices.ContainsFunc(l.all, func(e Evidence) bool { return e.accused() == votes[0].From }) {
		return
	}
	f.log.Warn("a validator has equivocated: it is malicious, or its key is used on two machines", "validator", votes[0].From,
		"decision", votes[0].Seq, "round", votes[0].Round, "said", votes[0].Step, "and", votes[1].Step)
	if len(l.all) >= MaxEvidence {
		l.all = slices.DeleteFunc(l.all, func(e Evidence) bool { return f.final.Validators[e.accused()] == 0 })
	}
	l.all, l.unreported = append(l.all, e), append(l.unreported, e)
}

// restoreEvidence takes over the evidence of earlier runs. The last run may have ended before it had reported
// the validators that are still in office.
func (f *Finalizer) restoreEvidence() {
	f.evidence.all = slices.Clone(f.cfg.Evidence)
	for _, e := range f.evidence.all {
		if f.final.Validators[e.accused()] > 0 {
			f.evidence.unreported = append(f.evidence.unreported, e)
		}
	}
}

// reportEvidence saves new evidence. Under proof of stake, a validator also submits the orders to slash. The
// others submit theirs too, and the first one in a block gets the reward. Only vote and step call it.
func (f *Finalizer) reportEvidence(ctx context.Context) {
	if f.ledger.WritesPaused() != nil {
		return // until the disk has space again
	}
	f.mu.Lock()
	all, unreported := slices.Clone(f.evidence.all), f.evidence.unreported
	slashes := f.ledger.Rules().Params.Consensus == "stake" && f.final.Validators[f.me] > 0
	f.evidence.unreported = nil
	f.mu.Unlock()
	if len(unreported) == 0 {
		return
	}
	if err := f.cfg.SaveEvidence(all); err != nil {
		f.log.Warn("cannot save the evidence against a validator, so a restart will lose it", "error", err)
	}
	if !slashes {
		return
	}
	for _, e := range unreported {
		if err := f.cfg.SubmitOrder(ctx, chain.EvidenceOrder(e.Votes[0], e.Votes[1], e.Validators)); err != nil {
			f.log.Warn("cannot report a validator that has equivocated", "error", err)
		}
	}
}
