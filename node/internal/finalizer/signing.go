package finalizer

import (
	"context"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
)

// A signer can take seconds, so a vote is signed without holding mu. That is safe for three reasons:
//
//   - Only step asks the decision for votes, and it does not ask again while a signature is under way. To the
//     state machine, the wait is the same as a slow disk.
//   - A signature leaves this package only after its vote is on disk. After a timeout or a crash, nobody has it.
//   - What the node can learn meanwhile, such as a vote of its key from another disk, is checked afterwards.

const (
	// signRetry is how long step waits after the signer has failed.
	signRetry = 500 * time.Millisecond
	// signQuickly is how long step only waits for a signature, before it also follows the votes of others.
	signQuickly = 10 * time.Millisecond
	// owedSkipsTime limits how long the answer to one request waits for signatures. The peer asks again for the rest.
	owedSkipsTime = time.Second
)

// dueVote is a vote that is being signed. Its decision may end meanwhile.
type dueVote struct {
	vote     chain.Vote
	decision *finality.Decision // guarded by Finalizer.mu
	voters   chain.Hash
	record   Record // without Progress and Votes
}

// nextVote returns the unsigned vote that is due, or nil.
func (f *Finalizer) nextVote() (due *dueVote, deadline time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v, ok := f.decision.Next(time.Now())
	if ok && f.mayVote() {
		due = &dueVote{vote: v, decision: f.decision, voters: f.voters.hash, record: f.newRecord(f.final, nil)}
	}
	return due, f.decision.Deadline()
}

// sign signs a vote, and reports whether that has worked. It follows the other validators while it waits, so
// that a slow signer delays nothing but this vote. changed is the ledger's channel from before the last
// updateChain. The error is one of the disk.
func (f *Finalizer) sign(ctx context.Context, due *dueVote, changed <-chan struct{}) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	message, done := due.vote.SignedBytes(f.genesis, due.voters), make(chan error, 1)
	var signature chain.Signature
	go func() {
		var err error
		signature, err = f.cfg.Signer.Sign(ctx, message)
		done <- err
	}()
	slow := time.After(signQuickly)
	var chainChanged, votesAdded <-chan struct{}
	for {
		select {
		case err := <-done:
			if err != nil {
				f.log.Debug("cannot sign a vote", "error", err) // the node reports its signer
				return false, nil
			}
			due.vote.Signature = signature
			return true, nil
		case <-slow:
			chainChanged, votesAdded = changed, f.wake
			continue
		case <-chainChanged:
		case <-votesAdded:
		}
		chainChanged = f.ledger.Changed()
		if err := f.updateChain(); err != nil {
			return false, err
		}
	}
}

// recordFor returns what must be on disk before a signed vote is published, or false if it must not be cast
// any more. A vote whose decision has been made is still cast, because it shows that the validator works.
func (f *Finalizer) recordFor(due *dueVote) (Record, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	contradicts := func(v chain.Vote) bool { return v.From == f.me && v.Contradicts(&due.vote) }
	if !f.mayVote() || slices.ContainsFunc(due.decision.OwnVotes(), contradicts) {
		return Record{}, false
	}
	record := due.record
	record.Progress, record.Votes = due.decision.Durable(due.vote)
	return record, true
}

// signOwedSkips signs the skips that the record only stands for, if a peer is still in their rounds.
func (f *Finalizer) signOwedSkips(r finality.Request) {
	if owed, _ := f.owedSkips(r); len(owed) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), owedSkipsTime)
	defer cancel()
	select {
	case f.owing <- struct{}{}:
		defer func() { <-f.owing }()
	case <-ctx.Done():
		return
	}
	owed, voters := f.owedSkips(r)
	signatures := map[chain.Vote]chain.Signature{}
	for _, v := range owed {
		signature, err := f.cfg.Signer.Sign(ctx, v.SignedBytes(f.genesis, voters))
		if err != nil {
			break
		}
		signatures[v] = signature
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.mayVote() {
		return
	}
	for _, v := range f.decision.OwedSkips(r) { // those that are still owed
		if signature, ok := signatures[v]; ok {
			v.Signature = signature
			f.decision.Restore(v)
		}
	}
}

// owedSkips returns the unsigned skips that a request needs, and the hash of their validators.
func (f *Finalizer) owedSkips(r finality.Request) ([]chain.Vote, chain.Hash) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.mayVote() {
		return nil, chain.Hash{}
	}
	return f.decision.OwedSkips(r), f.voters.hash
}
