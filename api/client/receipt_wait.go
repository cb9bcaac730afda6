package client

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// WaitForReceipt waits until a transaction has a receipt that leads to a final block, or has 6
// confirmations on a chain without validators. It calls progress, if not nil, before each wait.
// It fails if the node does not have the transaction. Once the node has answered, it may be away
// until ctx ends, as with WaitFor. Meanwhile progress gets the last status.
func (c *Client) WaitForReceipt(ctx context.Context, id chain.Hash, progress func(*TxStatus)) (*chain.Receipt, error) {
	return c.waitForReceipt(ctx, id, math.MaxInt64, progress)
}

// waitForReceipt gives up when the node has failed for longer than outage.
func (c *Client) waitForReceipt(ctx context.Context, id chain.Hash, outage time.Duration, progress func(*TxStatus)) (*chain.Receipt, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	node, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	last, answered := &TxStatus{ID: id, State: StateUnknown}, time.Now()
	for changes := (watcher{client: c}); ctx.Err() == nil; changes.wait(ctx, nil) {
		s, err := c.Transaction(ctx, id)
		var r *chain.Receipt
		if err == nil {
			last = s
			r, err = c.settledReceipt(ctx, s, node.Final != nil)
		}
		if r != nil || err != nil && !MayPass(err) && !isConflict(err) {
			return r, err
		}
		if err == nil {
			answered = time.Now()
		} else if time.Since(answered) > outage {
			return nil, fmt.Errorf("gave up after %s: %w", outage, err)
		}
		if progress != nil {
			progress(last)
		}
	}
	return nil, ctx.Err()
}

// settledReceipt returns the receipt of a transaction, or nil if that is too early.
func (c *Client) settledReceipt(ctx context.Context, s *TxStatus, validators bool) (*chain.Receipt, error) {
	in := s.Included
	switch {
	case s.State == StateReplaced || s.State == StateExpired:
		return nil, &DroppedError{s}
	case s.Pending != nil,
		in != nil && validators && (!in.Final || in.Confirmations < 2), // a receipt leads to a later block
		in != nil && !validators && in.Confirmations < SettledConfirmations:
		return nil, nil
	}
	r, err := c.Receipt(ctx, s.ID) // for an unknown transaction, the node says what to do
	if err != nil || in == nil || r.Header.Hash != in.Block || validators && r.Finality == nil {
		return nil, err
	}
	return r, nil
}

// isConflict reports whether the node has no receipt because of a reorg.
func isConflict(err error) bool {
	p := refusal(err)
	return p != nil && p.Status == http.StatusConflict
}
