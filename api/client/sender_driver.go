package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// driver works on all jobs of a Sender, in rounds.
//
// A chain has one transaction for each nonce of a key. So an item reaches the chain at most once
// if it is in flight under one nonce only. It gets another nonce in two cases: a settled block
// has given its nonce to another transaction, or the node has refused its first submission. A
// block is settled if it is final, or has 6 confirmations on a chain without validators.
type driver struct {
	*Sender
	rules *chain.Rules   // nil until the node has answered
	box   *outbox.Outbox // likewise

	settled   uint64 // all nonces below it are used in settled blocks
	batchSize int    // shrinks while the node refuses transactions
	refusedAt uint64 // the nonce of the last refusal, plus 1
	revokedBy uint64 // a height at which the key was seen to be revoked, or 0
	scanned   scan   // what settle has last read
	overload  overload
	warned    string // the last warning about stranded payments

	// Of the current round:
	items   []*item
	status  *Status
	account *Account       // read after status, once the round decides or signs anything
	fees    map[int]uint64 // the lowest that the node accepts, by size
	delay   error          // why something has to be tried again
	again   bool           // the next round need not wait
}

// lockWait is how long a round waits for the outbox.
const lockWait = 5 * time.Second

// run works until ctx ends.
func (d *driver) run(ctx context.Context) {
	d.driving.Lock()
	defer d.driving.Unlock()
	var jobs []*job
	failed := false // the round before
	w := wait{client: d.client, limit: d.cfg.RetryFor, wake: d.wake}
	w.step = func(ctx context.Context) (bool, error) {
		jobs = d.collect()
		err := d.round(ctx)
		w.answered = d.rules != nil
		return false, err
	}
	w.report = func(err error) (again bool) {
		if err != nil && failed {
			d.delay = err
		}
		again, failed = err == nil && d.again || err != nil && !failed, err != nil
		return !d.report(ctx, jobs, nil) || again
	}
	for err := w.run(ctx); ctx.Err() == nil; err = w.run(ctx) {
		d.report(ctx, jobs, err)
	}
}

// collect begins a round with the open items of all jobs.
func (d *driver) collect() []*job {
	select {
	case <-d.wake:
	default:
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	jobs := slices.DeleteFunc(slices.Clone(d.jobs), func(j *job) bool { return j.ended })
	d.items, d.fees, d.delay, d.again = nil, map[int]uint64{}, nil, false
	for _, j := range jobs {
		d.items = append(d.items, j.items...)
	}
	d.items = d.filter(func(it *item) bool { return it.unsigned() || it.inFlight() })
	for _, it := range d.items {
		it.searched = nil
	}
	return jobs
}

// report calls update, and waits for a new job if none is open.
func (d *driver) report(ctx context.Context, jobs []*job, err error) (open bool) {
	if d.update(jobs, err) {
		return true
	}
	select {
	case <-d.wake:
	case <-ctx.Done():
	}
	return false
}

// update ends the jobs that are complete, or all if err is not nil. The others get their progress.
func (d *driver) update(jobs []*job, err error) (open bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, j := range jobs {
		p, lowest := SendProgress{Delay: d.delay}, uint64(0)
		for _, it := range j.items {
			switch it.State {
			case SendRecorded:
				p.Recorded++
			case SendRefused:
				p.Refused++
			case SendPending:
				if p.Pending++; p.Pending == 1 || it.Transaction.Nonce < lowest {
					p.Next, lowest = it.Transaction.ID(), it.Transaction.Nonce
				}
			}
		}
		err := cmp.Or(err, j.err)
		if d.outlasts(err) && !j.brief {
			err = j.err
		}
		if left := len(j.items) - p.Recorded - p.Refused; err != nil || left == 0 || j.untilPending && left == p.Pending {
			j.ended = true
			offer(j.done, err)
			continue
		}
		select {
		case <-j.progress:
		default:
		}
		j.progress <- p
		open = true
	}
	return open
}

// round reads what the chain has decided, and submits what the node does not have.
func (d *driver) round(ctx context.Context) error {
	if err := d.releaseHeld(ctx); err != nil || len(d.items) == 0 {
		return err
	}
	steps := []step{d.look, d.settle, d.settleRevoked}
	if len(d.items) > 1 { // a long search runs without the lock of the outbox
		steps = append(steps, d.reuseFromNode)
	}
	if err := runSteps(ctx, steps...); err != nil {
		return err
	}
	if !d.hasSubmissions() {
		if d.settled > d.box.Mark().Nonce && d.box.Lock(ctx, 0) == nil {
			defer d.box.Unlock()
			_ = d.box.Prune(d.mark()) // the next submission prunes too, and reports errors
		}
		return nil
	}
	if d.paused() {
		return nil
	}
	if err := d.box.Lock(ctx, lockWait); errors.Is(err, outbox.ErrBusy) {
		d.delay, d.again = err, true
		return nil
	} else if err != nil {
		return &codedError{err, CodeOutbox, safefile.InUse(err)}
	}
	defer d.box.Unlock()
	if err := d.lookAgain(ctx); err != nil || !d.hasSubmissions() {
		return err
	}
	err := runSteps(ctx, d.checkNode, d.prune, d.reuse, d.reuseSubjects, d.raiseFees, d.warnOfRelease, d.resubmit, d.submitNew)
	if safefile.InUse(err) {
		return &codedError{err, CodeOutbox, true}
	}
	return err
}

// hasSubmissions reports whether the node lacks an item.
func (d *driver) hasSubmissions() bool {
	return slices.ContainsFunc(d.items, func(it *item) bool { return it.unsigned() || d.isMissing(it) })
}

// step is a part of a round.
type step = func(context.Context) error

// together runs steps at the same time, which takes one round trip, and returns the first of their errors.
func together(ctx context.Context, steps ...step) error {
	errs := make([]error, len(steps))
	var running sync.WaitGroup
	for i, step := range steps {
		running.Go(func() { errs[i] = step(ctx) })
	}
	running.Wait()
	return cmp.Or(errs...)
}

func runSteps(ctx context.Context, steps ...step) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// connect learns the chain from the node's first answer.
func (d *driver) connect(ctx context.Context) (err error) {
	if d.rules != nil {
		return nil
	}
	if d.rules, err = d.fetchRules(ctx); err != nil {
		return err
	}
	d.box = outbox.New(d.boxDir(d.rules), d.rules)
	return nil
}

func (s *Sender) boxDir(rules *chain.Rules) string {
	if s.cfg.Dir == "" {
		return ""
	}
	return filepath.Join(s.cfg.Dir, fmt.Sprintf("%.32s-%s", rules.Genesis().Hash, s.from))
}

// look reads the status of the node, and the account. To decide about an item in flight, the account
// must not be older than the status. New items get such an account from lookAgain.
func (d *driver) look(ctx context.Context) error {
	read := together
	if slices.ContainsFunc(d.items, (*item).inFlight) {
		read = runSteps
	}
	err := read(ctx, d.connect, func(ctx context.Context) (err error) {
		d.status, err = d.client.Status(ctx)
		return err
	}, func(ctx context.Context) (err error) {
		d.account, err = d.client.Account(ctx, d.from)
		return err
	})
	if err != nil {
		return err
	}
	if d.account.Nonce < d.settled { // another program may have seen a recovery first; the outbox's mark still guards against a node that is behind
		d.settled = 0
	}
	return d.checkChain(d.status.Genesis, d.rules.Genesis().Hash)
}

// lookAgain reads the account under the lock of the outbox. In the same round trip it reads the fee,
// and searches for SendOptions.Once with the account of look.
func (d *driver) lookAgain(ctx context.Context) error {
	var account *Account
	err := together(ctx, d.reuseFromNode, func(ctx context.Context) (err error) {
		account, err = d.client.Account(ctx, d.from)
		return err
	}, func(ctx context.Context) error {
		_, err := d.lowestFee(ctx, int(d.rules.Params.MaxBlockBytes))
		return err
	})
	d.account = account
	return err
}

// checkNode returns an error if the node cannot take transactions, or would give used nonces.
func (d *driver) checkNode(ctx context.Context) error {
	s, mark := d.status, d.box.Mark()
	switch {
	case s.WritesPaused != "":
		return passing(CodeWritesPaused, "the node at %s takes no transactions: %s", d.client.base, s.WritesPaused)
	case s.SyncTarget > s.Height+SettledConfirmations && s.SyncWaiting == "":
		return passing(CodeBehind, "the node at %s is catching up: wait, or use another node", d.client.base)
	case d.account.Nonce >= mark.Nonce:
		return nil
	}
	// The node is behind, unless the chain was started again from its genesis or rolled back.
	restarted := s.TipTimestamp > mark.Time || s.Peers == 0 && s.Mining
	if s.Final != nil {
		final, err := d.client.Headers(ctx, s.Final.Height, 1)
		if err != nil {
			return err
		}
		restarted = len(final) == 1 && final[0].Timestamp > mark.Time
	}
	if restarted {
		d.settled = 0
		return d.box.Clear()
	}
	err := passing(CodeBehind, "the node at %s is behind, and lacks recorded transactions of this key: wait, or use another node", d.client.base)
	if d.cfg.Dir != "" {
		err = fmt.Errorf("%w (if the chain was started again, remove %s)", err, d.boxDir(d.rules))
	}
	return err
}

func (d *driver) filter(keep func(*item) bool) (items []*item) {
	for _, it := range d.items {
		if keep(it) {
			items = append(items, it)
		}
	}
	return items
}

// set changes the result of an item, and reports whether its caller will still see that.
func (d *driver) set(it *item, to Sent) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !it.job.ended {
		it.Sent = to
	}
	return !it.job.ended
}

func (d *driver) setState(it *item, state SendState) {
	d.set(it, Sent{State: state, Transaction: it.Transaction, Reused: it.Reused})
}

func (d *driver) refuse(it *item, why error) { d.set(it, Sent{State: SendRefused, Err: why}) }
