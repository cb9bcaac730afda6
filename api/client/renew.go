package client

import (
	"bytes"
	"context"
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// RenewReceipt returns a receipt of the same transaction that is valid at the node. That is held itself,
// unless a recovery or a reorg has given up its block or the later block to which it leads, or its
// certificate is damaged. It returns nil if the node's chain does not have the transaction, and the error
// of IsLost if that is not certain. Otherwise it waits like WaitForReceipt.
func (c *Client) RenewReceipt(ctx context.Context, held *chain.Receipt) (*chain.Receipt, error) {
	if held == nil {
		return nil, errors.New("the receipt to renew is nil")
	}
	id := chain.NewTransaction(held.Transaction).ID()
	switch status, err := c.Transaction(ctx, id); {
	case err != nil:
		return nil, err
	case status.Pending != nil:
		return nil, nil
	case status.Included == nil:
		if isLost, err := c.IsLost(ctx, id); isLost || err != nil {
			return nil, err
		}
	}
	current, err := c.WaitForReceipt(ctx, id, nil)
	switch {
	case err != nil:
		return nil, err
	case current.Header.Hash != held.Header.Hash:
		return current, nil
	case current.Tip.Hash == held.Tip.Hash:
		return c.unlessDamaged(ctx, held, current), nil
	}
	headers, err := c.Headers(ctx, held.Tip.Height, 1)
	if err != nil {
		return nil, err
	}
	if len(headers) == 1 && headers[0].Hash == held.Tip.Hash {
		return c.unlessDamaged(ctx, held, current), nil
	}
	return current, nil
}

// unlessDamaged returns held, whose blocks are in the chain, unless the client or the node rejects it and accepts current.
// Two receipts may differ and both be valid, because each node has its own choice of signatures.
func (c *Client) unlessDamaged(ctx context.Context, held, current *chain.Receipt) *chain.Receipt {
	if bytes.Equal(held.Canonical(), current.Canonical()) {
		return held
	}
	if v := c.verifier.Load(); v != nil && v.Verify(current) == nil && v.Verify(held) != nil {
		return current
	}
	if check, err := c.VerifyReceipt(ctx, held.Canonical()); err == nil && check.Proved || err != nil && MayPass(err) {
		return held
	}
	if check, err := c.VerifyReceipt(ctx, current.Canonical()); err == nil && check.Proved {
		return current
	}
	return held
}

// RenewReceipt is [Client.RenewReceipt] at the Sender's node, which it tries for SenderConfig.RetryFor.
func (s *Sender) RenewReceipt(ctx context.Context, held *chain.Receipt) (*chain.Receipt, error) {
	ctx = guard.OnlyTrusted(ctx)
	return s.client.RenewReceipt(WaitWhileBehind(KeepTrying(ctx, s.cfg.RetryFor, nil), s.cfg.RetryFor), held)
}
