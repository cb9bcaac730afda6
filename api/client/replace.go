package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// pendingOf returns an account's transactions among the first 1,000 of the pool, by nonce.
func (c *Client) pendingOf(ctx context.Context, a chain.Address) (txs []*chain.Transaction, err error) {
	pool, err := c.Pool(ctx, 1000, 0)
	if err != nil {
		return nil, err
	}
	for _, e := range pool.Transactions {
		if e.Transaction.From == a {
			txs = append(txs, e.Transaction.Transaction)
		}
	}
	slices.SortFunc(txs, compareNonces)
	return txs, nil
}

func compareNonces(a, b *chain.Transaction) int { return cmp.Compare(a.Nonce, b.Nonce) }

// Replace signs a pending transaction again with a higher fee, and waits like Send. The nonce stays,
// so the chain takes only one of the two. A Sender that waits for the old one accepts the new one.
// Records in SenderConfig.Dir that the node lacks count as pending, and so does a payment there that id names.
//
// The zero id means all of the key's transactions with a lower fee, among the first 1,000 of the
// pool. If the node does not accept a replacement, Replace returns only an error.
func (s *Sender) Replace(ctx context.Context, opts SendOptions, id chain.Hash, fee uint64) ([]Sent, error) {
	ctx = KeepTrying(guard.OnlyTrusted(ctx), s.cfg.RetryFor, nil)
	rules, err := s.fetchRules(ctx)
	if err != nil {
		return nil, err
	}
	txs, err := s.replaceable(ctx, rules, id, fee)
	if err != nil {
		return nil, err
	}
	if err := rules.VerifyTransactions(txs); err != nil { // or the node could choose what the key signs
		return nil, err
	}
	stored, err := s.readOutbox(ctx, rules)
	if err != nil {
		return nil, err
	}
	for _, tx := range txs {
		if err := checkNotInFile(stored.openFiles, tx); err != nil {
			return nil, err
		}
	}
	if err := sendhook.Confirm(ctx, txs); err != nil {
		return nil, err
	}
	items := make([]*item, len(txs))
	for i, old := range txs {
		t := *old
		t.Fee = fee
		if txs[i], err = s.signReplacement(rules, t); err != nil {
			return nil, err
		}
		items[i] = &item{State: SendPending, Transaction: txs[i], want: t, normal: t.Data, pinned: true}
	}
	for i, err := range s.client.submitEach(ctx, txs) {
		if refusal(err) != nil || undelivered(err) && !MayPass(err) {
			return nil, fmt.Errorf("the transaction with nonce %d keeps its fee: %w", txs[i].Nonce, err)
		} else if err != nil {
			items[i].State = SendUnknown
		}
	}
	s.keepReplacements(ctx, rules, txs)
	return s.await(ctx, opts, items)
}

// replaceable returns the transactions that Replace is asked to replace.
func (s *Sender) replaceable(ctx context.Context, rules *chain.Rules, id chain.Hash, fee uint64) ([]*chain.Transaction, error) {
	unsent, err := s.unsent(ctx, rules, id)
	if err != nil {
		return nil, err
	}
	if id == (chain.Hash{}) {
		txs, err := s.client.pendingOf(ctx, s.from)
		txs = append(txs, unsent...)
		slices.SortStableFunc(txs, compareNonces)
		txs = slices.CompactFunc(txs, func(a, b *chain.Transaction) bool { return a.Nonce == b.Nonce })
		if txs = slices.DeleteFunc(txs, func(tx *chain.Transaction) bool { return tx.Fee >= fee }); err == nil && len(txs) == 0 {
			err = fmt.Errorf("%s has no pending transaction with a fee below %d", s.from, fee)
		}
		return txs, err
	}
	if len(unsent) > 0 {
		return unsent[:1], nil
	}
	ctx, isRefused := chainview.WatchRefusal(ctx)
	switch status, err := s.client.Transaction(ctx, id); {
	case err != nil:
		return nil, err
	case status.State == StateUnknown && status.Lag() != "":
		return nil, passing(CodeBehind, "the node at %s may not have transaction %s yet, because %s: wait, or use another node", s.client.Redacted(), id, status.Behind)
	case status.Transaction.IsZero() && !isRefused():
		return nil, fmt.Errorf("transaction %s is %s: only a pending one can be replaced, so %s", id, status.State, resumeAdvice(sendhook.Commands(ctx, s.from), id))
	case status.State != StatePending || status.Transaction.IsZero():
		return nil, fmt.Errorf("transaction %s is %s: only a pending one can be replaced", id, status.State)
	default:
		return []*chain.Transaction{status.Transaction.Transaction}, s.checkOwn(status.Transaction.Transaction)
	}
}
