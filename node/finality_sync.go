package node

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

const (
	// askEvery is how often the node asks a peer for votes while a decision makes no progress.
	askEvery = time.Second
	// askSoon is the least time between two requests because of votes that came too early.
	askSoon = 200 * time.Millisecond
	// maxAsks is how many peers are asked at the same time, each once.
	maxAsks = 8
	// maxHandovers is how many handovers, of at most 20 KB each, one answer has.
	maxHandovers = 500
)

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
	if f.final.Seq != last {
		return lines, nil // there was a decision meanwhile
	}
	return f.decision.Answer(request, lines), nil
}

// pollPeers asks peers for the votes that gossip has lost, until ctx ends (protocol §12.7).
func (f *finalizer) pollPeers(ctx context.Context) error {
	var requests sync.WaitGroup
	defer requests.Wait()
	asking, done := map[peer.ID]bool{}, make(chan peer.ID, maxAsks)
	ask := func(id peer.ID) {
		if !asking[id] && len(asking) < maxAsks {
			asking[id] = true
			requests.Go(func() {
				f.fetchDecisions(ctx, id)
				done <- id
			})
		}
	}
	limiter := rate.NewLimiter(rate.Every(askSoon), 1)
	var polled finality.Request
	for tick := time.Tick(askEvery); ; {
		select {
		case <-ctx.Done():
			return nil
		case id := <-done:
			delete(asking, id)
		case id := <-f.ask:
			if limiter.Allow() {
				ask(id)
			}
		case <-tick:
			if peers := f.node.net.Handshaked(); f.stalled(&polled) && len(peers) > 0 {
				ask(peers[rand.IntN(len(peers))])
			}
		}
	}
}

// stalled reports whether the node needs votes from a peer. last is the decision and round of
// the call before, and stalled updates it.
func (f *finalizer) stalled(last *finality.Request) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := *last
	*last = finality.Request{Seq: f.final.Seq + 1, Round: f.decision.Round()}
	_, notarized := f.decision.Notarized()
	underWay := notarized || !f.decision.Deadline().IsZero() || last.Round > 0 || f.ledger.Tip().Tip.Height > f.final.Height
	return underWay && before == *last || f.mustAsk()
}

// CatchUp implements p2p.Finality.
func (f *finalizer) CatchUp(ctx context.Context, from peer.ID, seq uint64, final chain.Cursor) {
	f.mu.Lock()
	behind, height := seq > f.certified.Seq, f.final.Height
	f.mu.Unlock()
	if behind {
		f.fetchDecisions(ctx, from)
	} else if hash, err := f.ledger.Store().HashAt(final.Height); err == nil && hash != final.Hash && final.Height <= height {
		// Either the peer lies, or more than a third of the validators do.
		if err := f.node.net.AskFinality(ctx, from, finality.Request{Seq: seq}, f.findConflict); err != nil {
			f.node.log.Debug("cannot fetch decisions", "peer", from, "error", err)
		}
	}
}

// findConflict lets the ledger compare a line of an answer with its final blocks. It verifies the
// line with the validators who made that decision according to this node.
func (f *finalizer) findConflict(raw []byte) error {
	line, err := finality.ParseLine(raw)
	c := line.Certificate
	if line.Handover != nil {
		c = line.Handover.Certificate
	}
	if err != nil || c == nil || c.Seq > f.ledger.Final().Seq {
		return err
	}
	start, err := f.ledger.Store().Finality().ProofStart(c.Seq)
	if err != nil {
		return err
	}
	if err := c.Verify(f.genesis, start.Validators); err != nil {
		return err
	}
	if err := f.finalize(chain.Handover{Certificate: c}); err != nil {
		f.node.log.Error("cannot follow decisions", "error", err) // the peer is not to blame
	}
	return nil
}

// fetchDecisions asks a peer for new certificates and votes, and then for the blocks that they name.
func (f *finalizer) fetchDecisions(ctx context.Context, id peer.ID) {
	for more := true; more; {
		a := f.newAnswer()
		a.err = f.node.net.AskFinality(ctx, id, a.request, a.add)
		if err := f.applyAnswer(a); err != nil { // what arrived is valid
			f.node.log.Error("cannot follow decisions", "error", err)
			return
		}
		if a.err != nil {
			f.node.log.Debug("cannot fetch decisions", "peer", id, "error", a.err)
			return
		}
		more = len(a.decisions) > 0 && a.decisions[len(a.decisions)-1].Validators != nil // the newest certificate would follow
	}
	notarized, _ := f.notarized()
	for _, c := range []chain.Cursor{f.ledger.Certified(), notarized} {
		if err := f.node.net.FetchBranch(ctx, id, c); err != nil {
			f.node.log.Debug("cannot fetch a block that validators vote for", "peer", id, "height", c.Height, "hash", c.Hash, "error", err)
		}
	}
	trySend(f.wake, struct{}{})
}

// answer collects and verifies what a peer answers.
type answer struct {
	f         *finalizer
	request   finality.Request
	certified chain.ProofStart // after the last line with a decision
	decisions []chain.Handover
	votes     []finality.Line // of the decision that follows
	err       error           // why the answer is incomplete, or nil
}

func (f *finalizer) newAnswer() *answer {
	f.mu.Lock()
	defer f.mu.Unlock()
	a := &answer{f: f, certified: f.certified, request: finality.Request{Seq: f.certified.Seq + 1}}
	if f.certified.Seq == f.final.Seq {
		a.request.Round = f.decision.Round()
	}
	return a
}

func (a *answer) add(raw []byte) error {
	line, err := finality.ParseLine(raw)
	if err != nil {
		return err
	}
	genesis, validators := a.f.genesis, a.certified.Validators
	switch {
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
	if a.certified.Seq > f.certified.Seq {
		f.certified = a.certified
	}
	if a.certified.Seq != f.final.Seq {
		return nil // a block is missing; the votes come with the next answer
	}
	for _, line := range a.votes {
		switch {
		case line.Quorum != nil:
			f.decision.AddQuorum(line.Step, line.Quorum)
		case line.Vote.From == f.node.key.address:
			f.decision.Restore(*line.Vote) // of any round
		default:
			_ = f.decision.AddVote(*line.Vote) // some are known
		}
	}
	f.ownVotesKnown = f.ownVotesKnown || a.err == nil && len(a.decisions) < maxHandovers // a full answer has no votes
	f.votesAdded()
	return nil
}
