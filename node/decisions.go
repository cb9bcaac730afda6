package node

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// maxHandovers is how many handovers, of at most 20 KB each, one answer has.
const maxHandovers = 500

// Answer implements p2p.Finality.
func (f *finalizer) Answer(raw []byte) ([][]byte, error) {
	request, err := finality.ParseRequest(raw)
	if err != nil {
		return nil, err
	}
	var last uint64
	newest, err := f.ledger.Store().Finality().LastDecision()
	if err == nil {
		last = newest.After().Seq
	} else if !errors.Is(err, store.ErrNotFound) {
		return nil, err
	}
	handovers, err := f.ledger.Store().Finality().Handovers(request.Seq, maxHandovers)
	if err != nil {
		return nil, err
	}
	if len(handovers) == maxHandovers {
		return finality.Decisions(request, handovers, nil), nil // the peer asks again for the rest
	}
	handovers = slices.DeleteFunc(handovers, func(h chain.Handover) bool { return h.After().Seq > last })
	lines := finality.Decisions(request, handovers, newest.Certificate)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.after.Seq != last {
		return lines, nil // there was a decision meanwhile
	}
	return f.decision.Answer(request, lines), nil
}

// CatchUp implements p2p.Finality.
func (f *finalizer) CatchUp(ctx context.Context, from peer.ID, seq uint64, final chain.Cursor) {
	f.mu.Lock()
	behind, height := seq > f.proved.Seq, f.after.Height
	f.mu.Unlock()
	if behind {
		f.pullDecisions(ctx, from, 0)
	} else if hash, err := f.ledger.Store().HashAt(final.Height); err == nil && hash != final.Hash && final.Height <= height {
		f.pullDecisions(ctx, from, seq) // either the peer lies, or more than a third of the validators
	}
}

// pullDecisions asks a peer for certificates and votes, and then for the blocks that they name. It
// begins with the decision number seq, or with the first one that is not proved (0).
func (f *finalizer) pullDecisions(ctx context.Context, id peer.ID, seq uint64) {
	for more := true; more; seq = 0 {
		a := f.newAnswer(seq)
		a.err = f.net.AskFinality(ctx, id, a.request, a.add)
		if err := f.applyAnswer(a); err != nil { // what arrived is valid
			f.log.Error("cannot follow decisions", "error", err)
			return
		}
		if a.err != nil {
			f.log.Debug("cannot learn of decisions", "peer", id, "error", a.err)
			return
		}
		more = len(a.decisions) > 0 && a.decisions[len(a.decisions)-1].Validators != nil // the newest certificate would follow
	}
	f.mu.Lock()
	notarized, _ := f.decision.Notarized()
	f.mu.Unlock()
	for _, c := range []chain.Cursor{f.ledger.Certified(), {Height: notarized.Height, Hash: notarized.Block}} {
		if err := f.net.FetchBranch(ctx, id, c); err != nil {
			f.log.Debug("cannot fetch a block that validators vote for", "peer", id, "height", c.Height, "hash", c.Hash, "error", err)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.votesAdded()
}

// answer collects and verifies what a peer answers.
type answer struct {
	f         *finalizer
	request   finality.Request
	last      uint64           // if not 0, the answer is only searched for conflicts with decisions up to this one
	after     chain.ProofStart // the last line with a decision
	decisions []chain.Handover
	votes     []finality.Line // of the decision that follows
	err       error           // why the answer is incomplete, or nil
}

func (f *finalizer) newAnswer(seq uint64) *answer {
	f.mu.Lock()
	defer f.mu.Unlock()
	if seq > 0 {
		return &answer{f: f, last: f.after.Seq, request: finality.Request{Seq: seq}}
	}
	a := &answer{f: f, after: f.proved, request: finality.Request{Seq: f.proved.Seq + 1}}
	if f.proved.Seq == f.after.Seq {
		a.request.Round = f.decision.Round()
	}
	return a
}

func (a *answer) add(raw []byte) error {
	line, err := finality.ParseLine(raw)
	if err != nil {
		return err
	}
	if a.last > 0 {
		return a.addConflicting(line)
	}
	genesis, validators := a.f.genesis, a.after.Validators
	switch {
	case line.Handover != nil:
		if a.after, err = line.Handover.Verify(genesis, a.after, a.f.trusted()...); err == nil {
			a.decisions = append(a.decisions, *line.Handover)
		}
	case line.Certificate != nil:
		if line.Certificate.Seq <= a.after.Seq {
			return nil // such as that of the last handover
		}
		if err = line.Certificate.Verify(genesis, validators); err == nil && line.Certificate.Next != validators.Hash() {
			err = chain.Invalid(chain.RuleForm, "the validators after a handover", "none")
		}
		if err == nil {
			a.after.Seq = line.Certificate.Seq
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

// addConflicting verifies a decision for which this node has a different block. It uses
// the validators who made that decision according to this node.
func (a *answer) addConflicting(line finality.Line) error {
	c := line.Certificate
	if line.Handover != nil {
		c = line.Handover.Certificate
	}
	if c == nil || c.Seq > a.last {
		return nil
	}
	start, err := a.f.ledger.Store().Finality().ProofStart(c.Seq)
	if err == nil {
		err = c.Verify(a.f.genesis, start.Validators)
	}
	if err == nil {
		a.decisions = append(a.decisions, chain.Handover{Certificate: c})
	}
	return err
}

// trusted returns the hashes of the recoveries that the operator has adopted.
func (f *finalizer) trusted() (hashes []chain.Hash) {
	for _, r := range f.ledger.Rules().Recoveries {
		hashes = append(hashes, r.Hash())
	}
	return hashes
}

// applyAnswer makes blocks final and counts votes, all of which were verified.
func (f *finalizer) applyAnswer(a *answer) error {
	if err := f.finalize(a.decisions...); err != nil {
		return err
	}
	if err := f.nextDecision(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if a.after.Seq > f.proved.Seq {
		f.proved = a.after
	}
	if a.after.Seq != f.after.Seq {
		return nil // a block is missing; the votes come with the next answer
	}
	for _, line := range a.votes {
		switch {
		case line.Quorum != nil:
			f.decision.AddQuorum(line.Step, line.Quorum)
		case line.Vote.From == f.me:
			f.decision.Restore(*line.Vote) // of any round
		default:
			_ = f.decision.AddVote(*line.Vote) // some are known
		}
	}
	f.ownVotesKnown = f.ownVotesKnown || a.err == nil && len(a.decisions) < maxHandovers // a full answer has no votes
	f.votesAdded()
	return nil
}
