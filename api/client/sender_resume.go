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
// The zero id means all records in SenderConfig.Dir, but no payment. If Resume cannot begin, it returns only an error.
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

// stored returns the transaction of the outbox with an id. For the zero id, it returns all records by nonce and age, except
// those whose replacements are there too.
func (s *Sender) stored(ctx context.Context, rules *chain.Rules, id chain.Hash) (txs []*chain.Transaction, err error) {
	box := outbox.New(s.boxDir(rules), rules)
	if err := box.Lock(ctx, s.cfg.RetryFor); err != nil {
		return nil, err
	}
	defer box.Unlock()
	entries := box.Entries()
	for i, e := range entries {
		isAmongAll := id == chain.Hash{} && e.To == "" && !isReplacedBy(entries[i+1:], e.Transaction)
		if isAmongAll || id == e.ID() {
			txs = append(txs, e.Transaction)
		}
	}
	return txs, nil
}

// isReplacedBy reports whether one of the entries that follow a record in the outbox is that record with a higher fee.
func isReplacedBy(later []outbox.Entry, tx *chain.Transaction) bool {
	for _, e := range later {
		if e.Nonce != tx.Nonce {
			break
		}
		if e.To == tx.To && e.Data == tx.Data && e.Fee > tx.Fee {
			return true
		}
	}
	return false
}

// keepReplacements adds transactions to the outbox, so that Resume finds them by their own ids if a node drops them. They
// are on their way already, and the entries of their originals hold their nonces, so a failure is no reason to stop.
func (s *Sender) keepReplacements(ctx context.Context, rules *chain.Rules, txs []*chain.Transaction) {
	box := outbox.New(s.boxDir(rules), rules)
	if box.Lock(ctx, lockWait) == nil {
		defer box.Unlock()
		_, _ = box.Add(txs)
	}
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
