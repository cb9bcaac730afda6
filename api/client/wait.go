package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// SettledConfirmations is how many a transaction needs on a chain without validators. A short reorg
// then leaves it, and the block that its receipt leads to, in the chain.
const SettledConfirmations = 6

// UntilFinal makes WaitFor wait until the transaction is final.
const UntilFinal = math.MaxUint64

// pollInterval is the longest pause of a wait, which matters if it gets no events.
const pollInterval = time.Second

// Validators may make hundreds of blocks a second. So after eventBurst steps in a row, events cause
// only one step in each eventInterval.
const (
	eventBurst    = 10
	eventInterval = 100 * time.Millisecond
)

// wait is the loop of all calls that wait for transactions.
type wait struct {
	client   *Client
	limit    time.Duration   // for which the node may fail; 0 is for ever
	answered bool            // the node has, so its address is right
	wake     <-chan struct{} // ends a pause, like an event
	rules    uint64          // the version that the node has last reported, or 0
	quiet    bool            // the next pause needs no events
	paced    time.Time       // the earliest time for the last step that an event has caused

	// step asks the node, and reports whether the goal is reached.
	step func(context.Context) (done bool, err error)
	// report gets the step's error that may pass, or nil, and says whether to skip the next pause.
	report func(delay error) (again bool)
}

// run repeats the step whenever the tip or the final block may have changed. It ends with the goal,
// with ctx, or with an error that waiting does not help against.
func (w *wait) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(KeepTrying(ctx, 0, nil)) // report gets the failures
	defer cancel()
	var changed <-chan struct{}
	var failingSince time.Time
	for {
		done, err := w.step(ctx)
		switch {
		case err == nil && done:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			w.answered, failingSince = true, time.Time{}
		case !worthWaiting(err, w.answered || hasStatus(err, http.StatusServiceUnavailable)): // gateways send problems too
			return err
		case failingSince.IsZero():
			failingSince = time.Now().Add(pauseOf(err))
		case w.limit > 0 && time.Since(failingSince) >= w.limit:
			return err
		}
		again := w.report(err)
		if p, ok := errors.AsType[*Problem](err); ok { // Client.open obeys a proxy
			waits.Sleep(ctx, pauseOf(p))
		}
		if again {
			continue
		}
		if changed == nil && !w.quiet {
			changed = w.client.changes(ctx, w.rules)
		}
		if w.pause(ctx, changed, pollInterval) {
			w.pause(ctx, nil, w.pace())
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// pause waits for a time at most, and reports whether an event has ended it.
func (w *wait) pause(ctx context.Context, changed <-chan struct{}, limit time.Duration) (event bool) {
	if w.quiet {
		changed = nil
	}
	select {
	case <-changed:
		return true
	case <-w.wake:
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return false
}

// pace counts an event, and returns how long its step has to wait.
func (w *wait) pace() time.Duration {
	wait := max(time.Until(w.paced), -eventBurst*eventInterval) + eventInterval
	wait = min(wait, eventInterval) // a wake has ended the last pause
	w.paced = time.Now().Add(wait)
	return wait
}

// worthWaiting reports whether a call that waits goes on after an error. If the node has never
// answered, the address may be wrong, unless a proxy says that the node is away. A bad proof ends the
// wait, because the user has to learn of it.
func worthWaiting(err error, answered bool) bool {
	return MayPass(err) && CodeOf(err) != CodeBadProof && (answered || CodeOf(err) == CodeAway)
}

func hasStatus(err error, status int) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.Status == status
}

// unlessFault makes the node's own status 500 an error that ends a wait. Nothing else would show it.
func unlessFault(err error) error {
	if hasStatus(err, http.StatusInternalServerError) {
		return &codedError{err, CodeOf(err), false}
	}
	return err
}

// pauseOf returns how long the node or its proxy has asked to wait with an error, or 0.
func pauseOf(err error) time.Duration {
	if p, ok := errors.AsType[*Problem](err); ok {
		return time.Duration(min(p.RetryAfter, maxRetryAfter)) * time.Second
	}
	if away := awayOf(err); away != nil {
		return max(0, time.Until(away.until))
	}
	return 0
}

// WaitFor waits until a transaction has a number of confirmations, and returns its status. It
// also ends when a transaction of an organisation is final, because such a chain may rest. Under
// rules 2 the transaction has to be final too, because one validator makes two blocks at once. It
// calls progress, if not nil, when the status may have changed. It returns a *DroppedError if the
// transaction was replaced or has left the pool. It also waits for a transaction that the node
// does not know yet. Once the node or its proxy has answered, the node may be away until ctx ends.
// If the ledger has ended short of the goal, the error has [CodeLedgerEnded], unless it is a *DroppedError
// because the end has emptied the pool.
func (c *Client) WaitFor(ctx context.Context, id chain.Hash, confirmations uint64, progress func(*TxStatus)) (last *TxStatus, err error) {
	w := wait{client: c, report: func(error) bool { return false }}
	w.step = func(ctx context.Context) (bool, error) {
		s, err := c.poll(ctx, id)
		if err != nil {
			return false, unlessFault(err)
		}
		last, w.rules = s, s.Rules
		if progress != nil {
			progress(s)
		}
		if s.Confirmed(confirmations) || s.dropped() != nil {
			return s.Confirmed(confirmations), s.dropped()
		}
		return false, c.checkMayAdvance(ctx, s)
	}
	err = w.run(ctx)
	return last, err
}

// Confirmed reports whether WaitFor with a number of confirmations ends at this status.
func (s *TxStatus) Confirmed(confirmations uint64) bool {
	in := s.Included
	if s.State != StateIncluded || in == nil {
		return false
	}
	if in.Final {
		return in.Confirmations >= confirmations || confirmations == UntilFinal || s.Organisation != ""
	}
	return in.Confirmations >= confirmations && s.Rules < chain.PairRules
}

// settled reports whether a transaction is final, or has enough confirmations on a chain without validators.
func (s *TxStatus) settled(validators bool) bool {
	if validators {
		return s.Confirmed(UntilFinal)
	}
	return s.Confirmed(SettledConfirmations)
}

// dropped returns a *DroppedError if the transaction will not be included, or nil.
func (s *TxStatus) dropped() error {
	if s.State == StateReplaced || s.State == StateExpired {
		return &DroppedError{s}
	}
	return nil
}

// WaitForReceipt waits until a transaction has a receipt that leads to a final block, or has 6
// confirmations on a chain without validators. It calls progress, if not nil, before each wait.
// It fails if the node does not have the transaction, or cannot make its receipt. If the node may
// not have it yet, the *Problem has a BehindCode. The node may be away as with WaitFor. Meanwhile
// progress gets the last status.
func (c *Client) WaitForReceipt(ctx context.Context, id chain.Hash, progress func(*TxStatus)) (*chain.Receipt, error) {
	goal := &receiptGoal{client: c, last: &TxStatus{ID: id, State: StateUnknown}}
	var node *Status
	w := &wait{client: c}
	w.step = func(ctx context.Context) (_ bool, err error) {
		if node == nil {
			if node, err = c.Status(ctx); err != nil {
				return false, err
			}
			w.answered, w.rules, goal.validators = true, node.Rules, node.Final != nil
		}
		return goal.step(ctx)
	}
	w.report = func(error) bool {
		if progress != nil {
			progress(goal.last)
		}
		return false
	}
	err := w.run(ctx)
	return goal.receipt, err
}

// finalReceipt returns a receipt with a certificate, for which the node holds the request a few
// seconds. It returns nil if there is none by then.
func (c *Client) finalReceipt(ctx context.Context, id chain.Hash) *chain.Receipt {
	query := url.Values{"final": {"true"}, "expect": {"true"}}
	r, _ := c.receipt(KeepTrying(ctx, 0, nil), id, query) // The ordinary way to a receipt reports the error.
	return r
}

// receiptGoal is the goal of a wait for a receipt.
type receiptGoal struct {
	client     *Client
	validators bool // the chain has some
	whileHeld  bool // the wait ends without a receipt if the node's pool has lost the transaction, or an earlier one

	last    *TxStatus
	receipt *chain.Receipt
}

func (g *receiptGoal) step(ctx context.Context) (done bool, err error) {
	s, err := g.client.poll(ctx, g.last.ID)
	if err != nil {
		return false, unlessFault(err)
	}
	g.last = s
	switch {
	case g.whileHeld && s.Included == nil && (s.Pending == nil || s.Pending.Waiting):
		return true, nil
	case s.dropped() != nil:
		return false, s.dropped()
	case s.Pending != nil, s.Included != nil && !s.settled(g.validators):
		return false, nil
	}
	// The node waits briefly for the later block to which the receipt leads. For an unknown
	// transaction, it says what to do.
	fetch := g.client.Receipt
	if g.validators {
		fetch = g.client.certifiedReceipt
	}
	r, err := fetch(ctx, s.ID)
	switch p, _ := errors.AsType[*Problem](err); {
	case p != nil && p.Status == http.StatusConflict: // too early, or after a reorg
		return false, g.client.checkMayAdvance(ctx, s)
	case p != nil && p.BehindCode != "" && s.Included != nil: // Another node behind the same address has answered.
		return false, nil
	case cannotMakeReceipt(err):
		return false, &codedError{fmt.Errorf("the node at %s cannot make the receipt: %w", g.client.Redacted(), p), CodeOf(p), false}
	case r == nil || s.Included == nil || r.Header.Hash != s.Included.Block:
		return false, err
	case r.Finality == nil && g.client.needsCertificate(r):
		g.validators = true
		return g.step(ctx)
	}
	g.receipt = r
	return true, nil
}

// cannotMakeReceipt reports whether a node has answered that waiting for a receipt is useless.
func cannotMakeReceipt(err error) bool {
	return hasStatus(err, http.StatusInternalServerError) || CodeOf(err) == CodeReceiptTooLarge
}
