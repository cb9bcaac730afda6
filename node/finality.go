package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// maxEarlyVotes is how many votes of the next decision the node keeps of each validator.
const maxEarlyVotes = 10

// finalizer follows the decisions of the validators, and votes if this node is one of them
// (protocol §12). It implements p2p.Finality.
type finalizer struct {
	node    *Node
	ledger  *ledger.Ledger
	genesis chain.Hash
	wake    chan struct{} // holds one: votes were added
	ask     chan peer.ID  // holds one: this peer knows later votes

	mu        sync.Mutex         // guards all below
	final     chain.Final        // the last final block
	deciders  chain.Validators   // who made it final, as far as this node knows
	certified chain.ProofStart   // after the newest certificate, whose block may be missing
	decision  *finality.Decision // the one that follows final
	early     []chain.Vote       // of the decision after that
	seen      voteHistory

	ownVotesKnown bool      // from the disk or a peer, for the decision under way
	copiedAt      time.Time // when the node was opened on a copied store, or zero
}

// voteHistory is how the validators have voted since the node was opened.
type voteHistory struct {
	lastVote map[chain.Address]time.Time
	evidence map[chain.Address][]chain.Vote // two votes of each validator that contradicted itself
	orders   []string                       // to slash those, not submitted yet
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
	f := n.finalizer
	if f == nil {
		return Finality{}, false
	}
	conflict, paused := f.ledger.Finality().Conflict(), f.ledger.WritesPaused()
	f.mu.Lock()
	defer f.mu.Unlock()
	s := Finality{Final: f.final, Round: f.decision.Round(), Conflict: conflict, Validates: f.final.Validators[f.node.key.address] > 0}
	if s.Final.Seq == 0 {
		s.Final.Hash = f.genesis
	}
	for _, a := range slices.Sorted(maps.Keys(f.final.Validators)) {
		s.Validators = append(s.Validators, Validator{a, f.final.Validators[a], f.seen.lastVote[a], f.seen.evidence[a]})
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
	return s, true
}

func newFinalizer(n *Node) (*finalizer, error) {
	f := &finalizer{
		node: n, ledger: n.ledger, genesis: n.cfg.rules.Genesis().Hash,
		wake: make(chan struct{}, 1), ask: make(chan peer.ID, 1),
		seen: voteHistory{lastVote: map[chain.Address]time.Time{}, evidence: map[chain.Address][]chain.Vote{}},
	}
	copied, err := n.store.Finality().IsCopy()
	if err != nil {
		return nil, fmt.Errorf("read whether the chain is a copy: %w", err)
	}
	if copied {
		f.copiedAt = n.cfg.Now()
	}
	saved, err := n.store.Finality().Votes()
	if err != nil {
		return nil, fmt.Errorf("read this validator's votes: %w", err)
	}
	f.start(n.ledger.Final())
	f.decision.Restore(saved...)
	f.ownVotesKnown = len(saved) > 0
	return f, nil
}

// start starts the decision after a final block. The caller holds mu.
func (f *finalizer) start(final chain.Final) {
	f.deciders, f.final = f.final.Validators, final
	if f.certified.Seq <= final.Seq {
		f.certified = final.ProofStart
	}
	me := f.node.key.address
	if !f.copiedAt.IsZero() {
		me = "" // it follows, but does not vote
	}
	f.decision = finality.NewDecision(me, final.Validators, final.Seq+1, f.executed)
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
		f.node.log.Error("cannot execute a block that validators vote for", "height", c.Height, "hash", c.Block, "error", err)
	}
	return ok
}

// run votes and follows decisions until ctx ends. Its error is one of the disk.
func (f *finalizer) run(ctx context.Context) error {
	f.mu.Lock()
	saved := f.decision.OwnVotes()
	f.mu.Unlock()
	f.publish(ctx, saved...) // the last run may have ended before it published them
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
		}
	}
}

// mustAsk reports whether a peer has to say how this node voted before it votes again. Its directory
// may be new, with the key of a validator that has lost its disk. The caller holds mu.
func (f *finalizer) mustAsk() bool {
	return !f.ownVotesKnown && !f.final.Validators.HasQuorum(f.final.Validators[f.node.key.address])
}

// step follows the decisions that were made and casts the votes that are due. It returns
// when the next one may be due (zero: not before something happens).
func (f *finalizer) step(ctx context.Context) (time.Time, error) {
	for {
		if err := f.updateChain(); err != nil {
			return time.Time{}, err
		}
		vote, durable, deadline := f.nextVote()
		if vote == nil {
			return deadline, nil
		}
		if err := f.ledger.Store().Finality().SaveVotes(durable); err != nil {
			return deadline, err // the vote must not be published
		}
		f.mu.Lock()
		_ = f.addVote(vote) // the decision may have been made meanwhile
		f.mu.Unlock()
		f.publish(ctx, *vote)
	}
}

// nextVote signs the vote that is due, or returns nil. durable has the votes that must be on
// disk before it is published.
func (f *finalizer) nextVote() (vote *chain.Vote, durable []chain.Vote, deadline time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v, due := f.decision.Next(time.Now())
	if due && f.ledger.WritesPaused() == nil && f.ledger.Finality().Conflict() == nil && !f.mustAsk() {
		v.Sign(f.genesis, f.final.Validators.Hash(), f.node.key.seed)
		vote, durable = &v, slices.Concat(f.decision.OwnVotes(), f.decision.Basis(v), []chain.Vote{v})
	}
	return vote, durable, f.decision.Deadline()
}

// submitEvidence submits the orders to slash validators. The others submit theirs too, and the
// first one in a block gets the reward.
func (f *finalizer) submitEvidence(ctx context.Context) {
	f.mu.Lock()
	orders := f.seen.orders
	f.seen.orders = nil
	f.mu.Unlock()
	for _, order := range orders {
		account, err := f.ledger.Account(f.node.key.address)
		if err == nil {
			fee := min(f.ledger.Pool().MinFee(2*len(order), f.node.cfg.Now()), account.Balance)
			t := chain.Transaction{To: chain.RegisterAddress, Data: order, Fee: fee, Nonce: account.NextNonce}
			err = f.node.SubmitTransaction(ctx, f.ledger.Rules().Sign(t, f.node.key.seed))
		}
		if err != nil {
			f.node.log.Warn("cannot report a validator that contradicts itself", "error", err)
		}
	}
}

func (f *finalizer) publish(ctx context.Context, votes ...chain.Vote) {
	for _, v := range votes {
		if v.From != f.node.key.address {
			continue
		}
		if err := f.node.net.PublishVote(ctx, &v); err != nil && ctx.Err() == nil {
			f.node.log.Debug("cannot publish a vote", "error", err) // peers ask for it
		}
	}
}

// updateChain makes the decided block final, moves the ledger to the chain of the block that
// a quorum has notarized, and passes the tip to the decision. It returns errors of the disk.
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
	if block, ok := f.notarized(); ok {
		if err := ledgerFault(f.ledger.Finality().Require(block)); err != nil {
			return err
		}
	}
	tip, validators, err := f.ledger.Finality().Validators()
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if tip.Height > f.final.Height {
		f.decision.SetTip(chain.Candidate{Block: tip.Hash, Height: tip.Height, Next: validators.Hash()})
	} else {
		f.decision.SetTip(chain.Candidate{})
	}
	return nil
}

// notarized returns the block that the best chain must contain, if there is one (protocol §12.6).
func (f *finalizer) notarized() (chain.Cursor, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c, ok := f.decision.Notarized()
	return chain.Cursor{Height: c.Height, Hash: c.Block}, ok
}

// ledgerFault returns err if it is a fault of this node, and otherwise nil.
func ledgerFault(err error) error {
	for _, known := range []error{chain.ErrUnknownParent, chain.ErrWritesPaused, chain.ErrInvalidState, chain.ErrPolicy, chain.ErrInvalid} {
		if errors.Is(err, known) {
			return nil
		}
	}
	return err
}

// finalize passes valid decisions to the ledger. It returns errors of the disk.
func (f *finalizer) finalize(decisions ...chain.Handover) error {
	known := f.ledger.Finality().Conflict() != nil
	err := f.ledger.Finality().Finalize(decisions...)
	if errors.Is(err, ledger.ErrConflict) {
		if !known {
			f.node.log.Error("validators with more than a third of the voting power lied: this node keeps its final blocks and makes no others final", "error", err)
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
	if final.Seq <= f.final.Seq {
		return nil
	}
	f.node.log.Debug("block is final", "height", final.Height, "hash", final.Hash, "decision", final.Seq)
	if !f.copiedAt.IsZero() {
		if err := f.endCopy(final); err != nil {
			return err
		}
	}
	f.start(final)
	return nil
}

// endCopy lets a validator on a copied store vote again, once a block became final without it
// that is newer than this run. The original cannot have voted in a later decision. The caller holds mu.
func (f *finalizer) endCopy(final chain.Final) error {
	info, err := f.ledger.Store().BlockInfo(final.Hash)
	if err != nil {
		return fmt.Errorf("read final block %s: %w", final.Hash, err)
	}
	if !time.UnixMilli(int64(info.Header.Timestamp)).After(f.copiedAt.Add(f.node.cfg.maxAhead())) {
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
	if vote.Seq > f.final.Seq+1 || vote.Seq == f.final.Seq+1 && vote.Round > f.decision.Round()+1 {
		trySend(f.ask, from)
	}
	return f.addVote(&vote)
}

// addVote checks and counts a vote, or keeps it for the next decision. The caller holds mu.
func (f *finalizer) addVote(v *chain.Vote) error {
	seq, validators := f.final.Seq+1, f.final.Validators
	switch {
	case v.Seq < seq:
		if v.Seq == seq-1 && f.isSignedBy(v, f.deciders) {
			f.seen.lastVote[v.From] = f.node.cfg.Now() // it came late, but the validator is online
		}
		return chain.ErrKnown
	case v.Seq > seq:
		// If the validators change, the node fetches the vote from a peer instead.
		if v.Seq == seq+1 && f.countEarly(v.From) < maxEarlyVotes && f.isSignedBy(v, validators) {
			f.early = append(f.early, *v)
		}
		return fmt.Errorf("%w: a vote of decision %d, not %d", chain.ErrPolicy, v.Seq, seq)
	case validators[v.From] == 0:
		return fmt.Errorf("%w: %s is not a validator of decision %d", chain.ErrPolicy, v.From, seq)
	}
	if err := v.Verify(f.genesis, validators.Hash()); err != nil {
		if len(f.ledger.Rules().Recoveries) > 0 { // others may adopt the recovery later (protocol §12.7)
			return fmt.Errorf("%w: a vote of other validators: %s", chain.ErrPolicy, err.Error())
		}
		return err
	}
	f.seen.lastVote[v.From] = f.node.cfg.Now()
	defer f.votesAdded()
	return f.decision.AddVote(*v)
}

func (f *finalizer) isSignedBy(v *chain.Vote, validators chain.Validators) bool {
	return validators[v.From] > 0 && v.Verify(f.genesis, validators.Hash()) == nil
}

// countEarly returns how many early votes of a validator are kept. The caller holds mu.
func (f *finalizer) countEarly(from chain.Address) (count int) {
	for i := range f.early {
		if f.early[i].From == from {
			count++
		}
	}
	return count
}

// votesAdded wakes run, and reports validators that contradicted themselves. The caller holds mu.
func (f *finalizer) votesAdded() {
	for _, pair := range f.decision.Evidence() {
		if _, known := f.seen.evidence[pair[0].From]; !known {
			f.seen.evidence[pair[0].From] = pair[:]
			f.node.log.Warn("a validator contradicts itself: it lies, or its key is used on two machines", "validator", pair[0].From,
				"decision", pair[0].Seq, "round", pair[0].Round, "said", pair[0].Step, "and", pair[1].Step)
			if f.ledger.Rules().Params.Consensus == "stake" && f.final.Validators[f.node.key.address] > 0 {
				f.seen.orders = append(f.seen.orders, chain.EvidenceOrder(pair[0], pair[1], f.final.Validators.Hash()))
			}
		}
	}
	trySend(f.wake, struct{}{})
}

// trySend sends v unless c is full.
func trySend[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}
