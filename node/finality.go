package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	// askEvery is how often the node asks a peer for votes while a decision makes no progress.
	askEvery = time.Second
	// askSoon is the least time between two requests because of votes that came too early.
	askSoon = 200 * time.Millisecond
	// maxAsks is how many peers are asked at the same time, each once.
	maxAsks = 8
	// maxEarlyVotes is how many votes of the next decision the node keeps of each validator.
	maxEarlyVotes = 10
)

// finalizer follows the decisions of the validators, and votes if this node is one of them
// (protocol §12). It implements p2p.Finality.
type finalizer struct {
	ledger  *ledger.Ledger
	net     *p2p.Network                                    // set before run
	submit  func(context.Context, *chain.Transaction) error // set before run
	log     *slog.Logger
	now     func() time.Time
	genesis chain.Hash
	me      chain.Address
	seed    []byte

	wake chan struct{} // holds one: votes were added
	ask  chan peer.ID  // holds one: this peer knows later votes

	mu            sync.Mutex
	before        chain.ProofStart               // of the decision that made the last final block; guarded by mu
	after         chain.Final                    // the last final block; guarded by mu
	proved        chain.ProofStart               // after the newest certificate, whose block may be missing; guarded by mu
	decision      *finality.Decision             // the one that follows; guarded by mu
	early         []chain.Vote                   // of later decisions; guarded by mu
	saved         []chain.Vote                   // on disk: this node's votes, and those that they rest on; guarded by mu
	lastVote      map[chain.Address]time.Time    // since the node was opened; guarded by mu
	equivocations map[chain.Address][]chain.Vote // two votes of each that contradicted itself; guarded by mu
	orders        []string                       // to slash them, not submitted yet; guarded by mu
	ownVotesKnown bool                           // this node knows how it voted in the decision under way: from its disk or from a peer; guarded by mu
	copiedAt      time.Time                      // when the node was opened on a copied store, or zero; guarded by mu
}

// Finality is what a node knows of the validators and their decisions (protocol §12).
type Finality struct {
	Final      chain.Final // the last final block; genesis at first
	Round      uint64      // of the decision under way
	Validators []Validator // that make it, ascending by address
	Validates  bool        // this node is one of them
	Silent     string      // why this node does not vote although it is a validator, or ""
	Conflict   error       // why nothing becomes final any more: more than a third of the power lied
}

// Validator is a validator as this node sees it.
type Validator struct {
	Address  chain.Address
	Power    uint64
	LastVote time.Time    // zero: none since this node was opened
	Evidence []chain.Vote // two votes that contradict each other, or nil
}

// Finality returns the state of the decisions, or false on a chain without validators.
func (n *Node) Finality() (Finality, bool) {
	if n.final == nil {
		return Finality{}, false
	}
	return n.final.state(), true
}

func (f *finalizer) state() Finality {
	conflict, paused := f.ledger.Finality().Conflict(), f.ledger.WritesPaused()
	f.mu.Lock()
	defer f.mu.Unlock()
	s := Finality{Final: f.after, Round: f.decision.Round(), Conflict: conflict, Validates: f.after.Validators[f.me] > 0}
	if s.Final.Seq == 0 {
		s.Final.Hash = f.genesis
	}
	for _, a := range slices.Sorted(maps.Keys(f.after.Validators)) {
		s.Validators = append(s.Validators, Validator{a, f.after.Validators[a], f.lastVote[a], f.equivocations[a]})
	}
	switch {
	case !s.Validates:
	case conflict != nil:
		s.Silent = conflict.Error()
	case paused != nil:
		s.Silent = paused.Error()
	case !f.copiedAt.IsZero():
		s.Silent = "its chain was restored from a backup, and it may have voted since: it votes again after the next new block that the others make final"
	}
	return s
}

func newFinalizer(s *settings, l *ledger.Ledger, key crypto.PrivKey) (*finalizer, error) {
	raw, err := key.Raw()
	if err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}
	f := &finalizer{
		ledger: l, log: s.Logger, now: s.Now, genesis: s.rules.Genesis().Hash, me: chain.AddressOf(raw[32:]), seed: raw[:32],
		wake: make(chan struct{}, 1), ask: make(chan peer.ID, 1),
		lastVote: map[chain.Address]time.Time{}, equivocations: map[chain.Address][]chain.Vote{},
	}
	copied, err := l.Store().Finality().IsCopy()
	if err != nil {
		return nil, fmt.Errorf("read whether the chain is a copy: %w", err)
	}
	if copied {
		f.copiedAt = s.Now()
	}
	f.start(l.Final())
	if f.saved, err = l.Store().Finality().Votes(); err != nil {
		return nil, fmt.Errorf("read this validator's votes: %w", err)
	}
	f.decision.Restore(f.saved...)
	f.ownVotesKnown = len(f.saved) > 0
	return f, nil
}

// start starts the decision after a final block. With mu held.
func (f *finalizer) start(after chain.Final) {
	f.before, f.after, f.saved = f.after.ProofStart, after, nil
	if f.proved.Seq <= after.Seq {
		f.proved = after.ProofStart
	}
	me := f.me
	if !f.copiedAt.IsZero() {
		me = "" // it follows, but does not vote
	}
	f.decision = finality.NewDecision(me, after.Validators, after.Seq+1, f.executed)
	early := f.early
	f.early = nil
	for _, v := range early {
		_ = f.addVote(&v) // most are of the decision that begins now
	}
}

// executed reports whether this node has executed a block on the last final one.
func (f *finalizer) executed(c chain.Candidate) bool {
	ok, err := f.ledger.Finality().Executed(c)
	if err != nil {
		f.log.Error("cannot execute a block that validators vote for", "height", c.Height, "hash", c.Block, "error", err)
	}
	return ok
}

// run votes and follows decisions until ctx ends. Its error is one of the disk.
func (f *finalizer) run(ctx context.Context) error {
	var asks errgroup.Group
	asks.SetLimit(maxAsks)
	defer func() { _ = asks.Wait() }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var asked sync.Map // peers that are being asked
	askPeer := func(id peer.ID) {
		if _, busy := asked.LoadOrStore(id, nil); busy {
			return
		}
		if !asks.TryGo(func() error {
			defer asked.Delete(id)
			f.pullDecisions(ctx, id, 0)
			return nil
		}) {
			asked.Delete(id)
		}
	}
	f.mu.Lock()
	saved := f.saved
	f.mu.Unlock()
	f.publish(ctx, saved...) // those that had not left before the last run ended
	poll := time.NewTicker(askEvery)
	defer poll.Stop()
	var lastAsk time.Time
	var stalled [2]uint64 // decision and round at the last poll
	for {
		changed := f.ledger.Changed()
		deadline, err := f.step(ctx)
		if err != nil {
			return err
		}
		f.submitEvidence(ctx)
		var due <-chan time.Time
		if !deadline.IsZero() {
			due = time.After(max(time.Until(deadline), time.Millisecond))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-due:
		case <-f.wake:
		case id := <-f.ask:
			if time.Since(lastAsk) >= askSoon {
				lastAsk = time.Now()
				askPeer(id)
			}
		case <-poll.C:
			at, underWay := f.progress()
			if peers := f.net.Handshaked(); (underWay && at == stalled || f.mustAsk()) && len(peers) > 0 {
				askPeer(peers[rand.IntN(len(peers))])
			}
			stalled = at
		}
	}
}

// progress returns the number and the round of the decision under way, and whether there is
// something to decide.
func (f *finalizer) progress() (at [2]uint64, underWay bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, notarized := f.decision.Notarized()
	underWay = notarized || !f.decision.Deadline().IsZero() || f.decision.Round() > 0 || f.ledger.Tip().Tip.Height > f.after.Height
	return [2]uint64{f.after.Seq + 1, f.decision.Round()}, underWay
}

// mustAsk reports whether a peer has to say how this node voted before it votes again. Its directory
// may be new, with the key of a validator that has lost its disk.
func (f *finalizer) mustAsk() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.ownVotesKnown && !f.after.Validators.HasQuorum(f.after.Validators[f.me])
}

// step follows the decisions that were made and casts the votes that are due. It returns
// when the next one may be due (zero: not before something happens).
func (f *finalizer) step(ctx context.Context) (deadline time.Time, err error) {
	for {
		if err := f.updateChain(); err != nil {
			return deadline, err
		}
		silent := f.ledger.WritesPaused() != nil || f.ledger.Finality().Conflict() != nil || f.mustAsk()
		f.mu.Lock()
		vote, ok := f.decision.Next(time.Now())
		if ok && !silent {
			vote.Sign(f.genesis, f.after.Validators.Hash(), f.seed)
			f.saved = append(append(f.saved, f.decision.Basis(vote)...), vote)
		}
		deadline, saved := f.decision.Deadline(), f.saved
		f.mu.Unlock()
		if !ok || silent {
			return deadline, nil
		}
		if err := f.ledger.Store().Finality().SaveVotes(saved); err != nil {
			return deadline, err // the vote must not leave
		}
		f.mu.Lock()
		_ = f.addVote(&vote) // the decision may have been made meanwhile
		f.mu.Unlock()
		f.publish(ctx, vote)
	}
}

// submitEvidence submits the orders to slash validators. The others submit theirs too, and the
// first one in a block is paid for.
func (f *finalizer) submitEvidence(ctx context.Context) {
	f.mu.Lock()
	orders := f.orders
	f.orders = nil
	f.mu.Unlock()
	for _, order := range orders {
		account, err := f.ledger.Account(f.me)
		if err == nil {
			fee := min(f.ledger.Pool().MinFee(2*len(order), f.now()), account.Balance)
			t := chain.Transaction{To: chain.RegisterAddress, Data: order, Fee: fee, Nonce: account.NextNonce}
			err = f.submit(ctx, f.ledger.Rules().Sign(t, f.seed))
		}
		if err != nil {
			f.log.Warn("cannot report a validator that contradicts itself", "error", err)
		}
	}
}

func (f *finalizer) publish(ctx context.Context, votes ...chain.Vote) {
	for _, v := range votes {
		if v.From != f.me {
			continue
		}
		if err := f.net.PublishVote(ctx, &v); err != nil && ctx.Err() == nil {
			f.log.Debug("cannot publish a vote", "error", err) // peers ask for it
		}
	}
}

// updateChain makes the decided block final, moves the ledger to the chain of the block that
// a quorum has notarized, and shows the decision the tip. It returns errors of the disk.
func (f *finalizer) updateChain() error {
	f.mu.Lock()
	certificate := f.decision.Certificate()
	f.mu.Unlock()
	if certificate != nil {
		if err := f.finalize(chain.Handover{Certificate: certificate}); err != nil {
			return err
		}
	}
	if err := f.nextDecision(); err != nil {
		return err
	}
	f.mu.Lock()
	notarized, ok := f.decision.Notarized()
	f.mu.Unlock()
	if ok {
		err := f.ledger.Finality().Require(chain.Cursor{Height: notarized.Height, Hash: notarized.Block})
		if err = ledgerFault(err); err != nil {
			return err
		}
	}
	tip, validators, err := f.ledger.Finality().Validators()
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if tip.Height > f.after.Height {
		f.decision.SetTip(chain.Candidate{Block: tip.Hash, Height: tip.Height, Next: validators.Hash()})
	} else {
		f.decision.SetTip(chain.Candidate{})
	}
	return nil
}

// ledgerFault returns an error of the ledger that is this node's own, and nil for others.
func ledgerFault(err error) error {
	for _, known := range []error{chain.ErrUnknownParent, chain.ErrWritesPaused, chain.ErrInvalidState, chain.ErrPolicy, chain.ErrInvalid} {
		if errors.Is(err, known) {
			return nil
		}
	}
	return err
}

// finalize hands valid decisions to the ledger. It returns errors of the disk.
func (f *finalizer) finalize(decisions ...chain.Handover) error {
	known := f.ledger.Finality().Conflict() != nil
	err := f.ledger.Finality().Finalize(decisions...)
	if errors.Is(err, ledger.ErrConflict) {
		if !known {
			f.log.Error("validators with more than a third of the voting power lied: this node keeps its final blocks and makes no others final", "error", err)
		}
		return nil
	}
	return ledgerFault(err)
}

// nextDecision starts the next decision if the ledger has a new final block.
func (f *finalizer) nextDecision() error {
	final := f.ledger.Final()
	f.mu.Lock()
	defer f.mu.Unlock()
	if final.Seq <= f.after.Seq {
		return nil
	}
	f.log.Debug("block is final", "height", final.Height, "hash", final.Hash, "decision", final.Seq)
	if !f.copiedAt.IsZero() {
		if err := f.endCopy(final); err != nil {
			return err
		}
	}
	f.start(final)
	return nil
}

// endCopy lets a validator on a copied store vote again, once a block became final without it
// that is newer than this run. The original cannot have voted in a later decision. With mu held.
func (f *finalizer) endCopy(final chain.Final) error {
	info, err := f.ledger.Store().BlockInfo(final.Hash)
	if err != nil {
		return fmt.Errorf("read final block %s: %w", final.Hash, err)
	}
	ahead := time.Duration(f.ledger.Rules().Params.MaxAheadMS()) * time.Millisecond
	if !time.UnixMilli(int64(info.Header.Timestamp)).After(f.copiedAt.Add(ahead)) {
		return nil
	}
	f.copiedAt = time.Time{}
	return f.ledger.Store().Finality().MarkOriginal()
}

// AddVote implements p2p.Finality.
func (f *finalizer) AddVote(from peer.ID, raw []byte) error {
	vote, err := chain.DecodeVote(raw)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if vote.Seq > f.after.Seq+1 || vote.Seq == f.after.Seq+1 && vote.Round > f.decision.Round()+1 {
		select {
		case f.ask <- from:
		default:
		}
	}
	return f.addVote(&vote)
}

// addVote checks and counts a vote, or keeps it for the next decision. With mu held.
func (f *finalizer) addVote(v *chain.Vote) error {
	validators := f.after.Validators
	switch {
	case v.Seq > f.after.Seq+1:
		if v.Seq == f.after.Seq+2 {
			f.keepEarly(v)
		}
		return fmt.Errorf("%w: a vote of decision %d, not %d", chain.ErrPolicy, v.Seq, f.after.Seq+1)
	case v.Seq == f.after.Seq:
		validators = f.before.Validators // it came late, but shows that the validator is there
	case v.Seq < f.after.Seq:
		return chain.ErrKnown
	}
	if validators[v.From] == 0 {
		return fmt.Errorf("%w: %s is not a validator of decision %d", chain.ErrPolicy, v.From, v.Seq)
	}
	if err := v.Verify(f.genesis, validators.Hash()); err != nil {
		if v.Seq == f.after.Seq {
			return chain.ErrKnown // this node may not know who made that decision
		}
		if len(f.ledger.Rules().Recoveries) > 0 { // others may adopt the recovery later (protocol §12.7)
			return fmt.Errorf("%w: a vote of other validators: %s", chain.ErrPolicy, err.Error())
		}
		return err
	}
	f.lastVote[v.From] = f.now()
	if v.Seq == f.after.Seq {
		return chain.ErrKnown
	}
	err := f.decision.AddVote(*v)
	f.votesAdded()
	return err
}

// keepEarly keeps a vote of the next decision if it is valid for the present validators. If they
// change, the node fetches the vote from a peer. With mu held.
func (f *finalizer) keepEarly(v *chain.Vote) {
	kept, validators := 0, f.after.Validators
	for i := range f.early {
		if f.early[i].From == v.From {
			kept++
		}
	}
	if kept < maxEarlyVotes && validators[v.From] > 0 && v.Verify(f.genesis, validators.Hash()) == nil {
		f.early = append(f.early, *v)
	}
}

// votesAdded wakes run, and reports validators that contradicted themselves. With mu held.
func (f *finalizer) votesAdded() {
	for _, pair := range f.decision.Evidence() {
		if _, known := f.equivocations[pair[0].From]; !known {
			f.equivocations[pair[0].From] = pair[:]
			f.log.Warn("a validator contradicts itself: it lies, or its key is used on two machines", "validator", pair[0].From,
				"decision", pair[0].Seq, "round", pair[0].Round, "said", pair[0].Step, "and", pair[1].Step)
			if f.ledger.Rules().Params.Consensus == "stake" && f.after.Validators[f.me] > 0 {
				f.orders = append(f.orders, chain.EvidenceOrder(pair[0], pair[1], f.after.Validators.Hash()))
			}
		}
	}
	select {
	case f.wake <- struct{}{}:
	default:
	}
}
