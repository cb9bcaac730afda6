package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
)

// Resume continues a transaction whose outcome is not known, and waits like Send. It takes the
// transaction from SenderConfig.Dir or from the node. The nonce stays, so you can repeat the call.
//
// The zero id means all records in SenderConfig.Dir. If Resume cannot begin, it returns only an error.
func (s *Sender) Resume(ctx context.Context, opts SendOptions, id chain.Hash) ([]Sent, error) {
	ctx = KeepTrying(ctx, s.cfg.RetryFor, nil)
	rules, err := s.fetchRules(ctx)
	if err != nil {
		return nil, err
	}
	txs, err := s.stored(ctx, rules, id)
	if err != nil {
		return nil, err
	}
	if len(txs) == 0 && id != (chain.Hash{}) {
		switch status, err := s.client.Transaction(ctx, id); {
		case err != nil:
			return nil, err
		case status.Lag() != "":
			return nil, passing(CodeBehind, "the outbox does not have transaction %s, and the node at %s may not have it yet, because %s: wait, or use another node", id, s.client.Redacted(), status.Behind)
		case status.Transaction.IsZero():
			return nil, fmt.Errorf("neither the outbox nor the node has transaction %s: check key, data directory and node; the record may have another id by now, so look for it at %s/v1/accounts/%s/history before you send it again", id, s.client.Redacted(), s.from)
		case status.Transaction.From != s.from:
			return nil, fmt.Errorf("transaction %s is from %s: sign with that key", id, status.Transaction.From)
		default:
			txs = append(txs, status.Transaction.Transaction)
		}
	}
	if err := rules.VerifyTransactions(txs); err != nil {
		return nil, err
	}
	items := make([]*item, len(txs))
	for i, tx := range txs {
		items[i] = &item{Sent: Sent{State: SendUnknown, Transaction: tx}, want: *tx, normal: tx.Data, resumed: true}
	}
	return s.await(ctx, opts, items)
}

// stored returns the record of the outbox with an id, or all for the zero id, by nonce and age.
func (s *Sender) stored(ctx context.Context, rules *chain.Rules, id chain.Hash) (txs []*chain.Transaction, err error) {
	box := outbox.New(s.boxDir(rules), rules)
	if err := box.Lock(ctx, s.cfg.RetryFor); err != nil {
		return nil, err
	}
	defer box.Unlock()
	for _, e := range box.Entries() {
		if e.To == "" && (id == chain.Hash{} || id == e.ID()) {
			txs = append(txs, e.Transaction)
		}
	}
	return txs, nil
}

// unsent is like stored, for the nonces from the node's next one on. The latest come first.
func (s *Sender) unsent(ctx context.Context, rules *chain.Rules, id chain.Hash) ([]*chain.Transaction, error) {
	account, err := s.client.Account(ctx, s.from)
	if err != nil {
		return nil, err
	}
	txs, err := s.stored(ctx, rules, id)
	slices.Reverse(txs)
	return slices.DeleteFunc(txs, func(tx *chain.Transaction) bool { return tx.Nonce < account.NextNonce }), err
}
