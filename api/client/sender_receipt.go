package client

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
)

// await gets items as far as the options ask, and returns their results and the first error.
func (s *Sender) await(ctx context.Context, opts SendOptions, items []*item) (results []Sent, first error) {
	if !opts.Receipt {
		return s.drive(ctx, opts, items, opts.NoWait)
	}
	opts.NoWait = false
	alone := s.proving.Add(1) == 1 && len(items) == 1
	defer s.proving.Add(-1)
	if alone { // one wait is enough while the node holds the transaction; several calls share the driver's
		it := items[0]
		if results, first = s.drive(ctx, opts, items, true); first != nil {
			return results, first
		}
		if r := s.addReceipt(ctx, opts, results[0]); r.Receipt != nil || r.Err != nil {
			return []Sent{r}, r.Err
		}
		items = []*item{{Sent: results[0], want: it.want, normal: it.normal, once: it.once, pinned: it.pinned, resumed: it.resumed, isAmbiguous: it.isAmbiguous, versions: it.versions, subject: it.subject}}
	}
	results, first = s.drive(ctx, opts, items, false)
	for i, r := range results {
		if r.State == SendRecorded {
			results[i] = s.addReceipt(ctx, opts, r)
		}
		if first == nil {
			first = results[i].Err
		}
	}
	return results, first
}

// addReceipt waits for the receipt of a pending or recorded transaction. If a pending one needs the
// driver again, the result stays as it is.
func (s *Sender) addReceipt(ctx context.Context, opts SendOptions, r Sent) Sent {
	id, rules := r.Transaction.ID(), s.known.Load()
	if r.Receipt != nil { // the driver has expected it
		return r
	}
	goal := &receiptGoal{client: s.client, validators: hasValidators(rules), whileHeld: r.State == SendPending, last: &TxStatus{ID: id, State: StateUnknown}}
	w := wait{client: s.client, limit: s.cfg.RetryFor, answered: true, step: goal.step}
	w.report = func(delay error) bool {
		w.rules = goal.last.Rules
		if opts.Progress != nil {
			opts.Progress(SendProgress{Pending: 1, Next: id, Status: goal.last, Delay: delay})
		}
		return false
	}
	err := w.run(ctx)
	for s.outlasts(err) && ctx.Err() == nil {
		err = w.run(ctx)
	}
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if CodeOf(err) == CodeBadProof { // It is only this node's word that the transaction is settled.
		r.State, r.Location = SendUnknown, Location{}
	} else if goal.last.settled(goal.validators) {
		r.State, r.Location = SendRecorded, goal.last.Included.Location
	}
	r.CutOff = s.client.CutOff()
	switch r.Receipt = goal.receipt; {
	case r.Receipt != nil:
		s.driver.noteSettled(ctx, r.Transaction, r.Receipt)
	case err != nil && r.State == SendRecorded:
		r.Err = &noReceiptError{id, err}
	case err != nil:
		r.Err = fmt.Errorf("transaction %s: %w: %w", id, ErrUndecided, err)
	}
	return r
}

func hasValidators(rules *chain.Rules) bool { return len(rules.Params.Validators) > 0 }

// noReceiptError matches ErrUndecided, so that callers do not send the record again.
type noReceiptError struct {
	id    chain.Hash
	cause error
}

func (e *noReceiptError) Error() string {
	return fmt.Sprintf("transaction %s is recorded, but has no receipt: %v", e.id, e.cause)
}

func (e *noReceiptError) Unwrap() []error { return []error{ErrUndecided, e.cause} }

// noteSettled removes a transaction that has its receipt from the outbox. If it cannot, or if the
// driver runs for other calls, a later round does that.
func (d *driver) noteSettled(ctx context.Context, tx *chain.Transaction, r *chain.Receipt) {
	if !d.driving.TryLock() {
		return
	}
	defer d.driving.Unlock()
	if d.box != nil && d.box.Lock(ctx, 0) == nil {
		defer d.box.Unlock()
		_ = d.box.Prune(outbox.Mark{Nonce: tx.Nonce + 1, Time: r.Tip.Timestamp, Recoveries: d.client.adoptedRecoveries()})
	}
}
