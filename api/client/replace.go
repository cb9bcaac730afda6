package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// stuckBlocks is how many blocks have to leave out a key's transactions until they count as stuck.
const stuckBlocks = 5

// Stuck says why blocks leave out a pending transaction.
type Stuck struct {
	Reason  string             // in one line
	Replace *chain.Transaction // it or an earlier one, for Sender.Replace; nil if no fee helps
	Fee     uint64             // to try; nodes do not publish their minimum to each other
	Pending int                // number of the key's transactions that wait
}

// Stuck returns why a transaction is still pending, if the last five blocks are above the height
// since and have none of its key. On a chain by turns, five turns without a block count too,
// because validators may make no empty blocks. Otherwise it returns nil.
func (c *Client) Stuck(ctx context.Context, id chain.Hash, since uint64) (*Stuck, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	idle := c.isIdle(ctx, status)
	if !idle && status.Height < since+stuckBlocks {
		return nil, nil
	}
	s, err := c.Transaction(ctx, id)
	if err != nil || s.Pending == nil || s.Transaction.IsZero() {
		return nil, err
	}
	tx := s.Transaction.Transaction
	recent := func(e HistoryEntry) bool { return e.Kind == HistorySent && e.Height+stuckBlocks > status.Height }
	if h, err := c.History(ctx, tx.From, "", 4*stuckBlocks); err != nil || !idle && slices.ContainsFunc(h.Entries, recent) {
		return nil, err
	}
	account, err := c.Account(ctx, tx.From)
	if err != nil {
		return nil, err
	}
	stuck := &Stuck{Reason: "blocks leave out transaction " + id.Short(), Pending: account.Pending}
	if s.Pending.Waiting {
		stuck.Reason += fmt.Sprintf(": the node has none with the earlier nonce %d; the next transaction of this key fills the gap", account.NextNonce)
		return stuck, nil
	}
	pending, err := c.pendingOf(ctx, tx.From)
	if err != nil {
		return nil, err
	}
	if len(pending) > 0 && pending[0].Nonce < tx.Nonce {
		stuck.Fee, tx = tx.Fee, pending[0]
		stuck.Reason += ", which waits for " + tx.ID().Short()
	}
	if account.Organisation != "" { // no fee helps
		stuck.Reason += ": they are full, or the nodes that make them do not have it yet"
		stuck.Fee = 0
		return stuck, nil
	}
	stuck.Reason += fmt.Sprintf(": its fee of %d is probably too low for the nodes that make blocks", tx.Fee)
	if tx.Fee == 0 {
		stuck.Reason += ", or their budget for free records is used up"
	}
	pool, err := c.Pool(ctx, 0, len(tx.Raw()))
	if err != nil {
		return nil, err
	}
	stuck.Replace, stuck.Fee = tx, max(stuck.Fee, 2*tx.Fee, pool.MinFee, uint64(len(tx.Raw())/1000+1))
	return stuck, nil
}

// isIdle reports whether a chain by turns makes no blocks although the pool is not empty.
func (c *Client) isIdle(ctx context.Context, s *Status) bool {
	if s.Consensus == "pow" || s.Peers == 0 || s.Final == nil || s.Final.Height != s.Height {
		return false
	}
	params, err := c.Genesis(ctx)
	if err != nil {
		return false
	}
	long := time.Now().Add(-stuckBlocks * max(params.BlockInterval(), time.Second))
	pool, err := c.Pool(ctx, 1, 0)
	return err == nil && len(pool.Transactions) > 0 && pool.Transactions[0].Seen.Before(long) && time.UnixMilli(int64(s.TipTimestamp)).Before(long)
}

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
// Records in SenderConfig.Dir that the node lacks count as pending.
//
// The zero id means all of the key's transactions with a lower fee, among the first 1,000 of the
// pool. If the node does not accept a replacement, Replace returns only an error.
func (s *Sender) Replace(ctx context.Context, opts SendOptions, id chain.Hash, fee uint64) ([]Sent, error) {
	ctx = KeepTrying(ctx, s.cfg.RetryFor, nil)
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
	items := make([]*item, len(txs))
	for i, old := range txs {
		t := *old
		t.Fee = fee
		if txs[i], err = s.signReplacement(rules, t); err != nil {
			return nil, err
		}
		items[i] = &item{Sent: Sent{State: SendPending, Transaction: txs[i]}, want: t, pinned: true}
	}
	for i, err := range s.client.submitEach(ctx, txs) {
		if refusal(err) != nil || undelivered(err) && !MayPass(err) {
			return nil, fmt.Errorf("the transaction with nonce %d keeps its fee: %w", txs[i].Nonce, err)
		} else if err != nil {
			items[i].State = SendUnknown
		}
	}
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
	switch status, err := s.client.Transaction(ctx, id); {
	case err != nil:
		return nil, err
	case status.State != StatePending || status.Transaction.IsZero():
		return nil, fmt.Errorf("transaction %s is %s: only a pending one can be replaced", id, status.State)
	case status.Transaction.From != s.from:
		return nil, fmt.Errorf("transaction %s is from %s: sign with that key", id, status.Transaction.From)
	default:
		return []*chain.Transaction{status.Transaction.Transaction}, nil
	}
}
