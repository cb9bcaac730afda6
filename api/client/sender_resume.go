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
	stored, err := s.readOutbox(ctx, rules)
	if err != nil {
		return nil, err
	}
	txs := stored.selectByID(id)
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
	if id == (chain.Hash{}) {
		for i, tx := range txs {
			if txs[i], err = s.currentVersion(ctx, stored, tx); err != nil {
				return nil, err
			}
		}
	}
	if err := rules.VerifyTransactions(txs); err != nil {
		return nil, err
	}
	if err := s.checkDisplacement(ctx, stored, txs); err != nil {
		return nil, err
	}
	items := make([]*item, len(txs))
	for i, tx := range txs {
		it := &item{Sent: Sent{State: SendUnknown, Transaction: tx}, want: *tx, normal: tx.Data, resumed: true}
		// Like Replace, the call is done if the original of a replacement wins.
		it.pinned = stored.hasReplacement(tx) && stored.timesSent(tx) == 1
		it.isAmbiguous = tx.To != "" && stored.timesSent(tx) > 1
		items[i] = it
	}
	return s.await(ctx, opts, items)
}

// currentVersion returns the replacement of a record if the node has one, and otherwise the record itself.
func (s *Sender) currentVersion(ctx context.Context, stored storedTxs, original *chain.Transaction) (*chain.Transaction, error) {
	for _, e := range slices.Backward(withNonce(stored.replacements, original.Nonce)) {
		if !stored.areVersions(original, e.Transaction) {
			continue
		}
		status, err := s.client.Transaction(unconfirmed(ctx), e.ID())
		if err != nil {
			return nil, err
		}
		if status.State == StatePending || status.State == StateIncluded {
			return e.Transaction, nil
		}
	}
	return original, nil
}

// checkDisplacement looks for pending transactions that the key has sent since with the nonces of some dropped ones, and with
// lower fees. Nobody may be waiting for them any more, so they would be lost without a word. It refuses a payment or a
// replacement that would displace one, and warns of an original record, which earlier releases resume in any case.
func (s *Sender) checkDisplacement(ctx context.Context, stored storedTxs, txs []*chain.Transaction) error {
	for _, tx := range txs {
		for _, rival := range slices.Concat(withNonce(stored.originals, tx.Nonce), withNonce(stored.replacements, tx.Nonce)) {
			// The result of one that is resumed too says what has become of it.
			if stored.areVersions(rival.Transaction, tx) || rival.Fee >= tx.Fee || slices.Contains(txs, rival.Transaction) {
				continue
			}
			status, err := s.client.Transaction(ctx, rival.ID())
			if err != nil {
				return err
			}
			if status.State != StatePending {
				continue
			}
			taken := fmt.Sprintf("the pending transaction %s has taken nonce %d", rival.ID(), tx.Nonce)
			if tx.To != "" || stored.hasReplacement(tx) {
				return fmt.Errorf("%s, and this one would displace it: repeat the command once the pending one is in a block", taken)
			}
			s.client.warn(Diagnosis{Code: CodeReleasesPayments, Detail: taken + ", and this record may displace it: resume that one afterwards"})
			break
		}
	}
	return nil
}

// keepReplacements adds transactions to the outbox, so that Resume finds them by their own ids if a node drops them. They
// are on their way already, and the entries of their originals hold their nonces, so a failure is no reason to stop.
func (s *Sender) keepReplacements(ctx context.Context, rules *chain.Rules, txs []*chain.Transaction) {
	box := outbox.New(s.boxDir(rules), rules)
	if box.Lock(ctx, lockWait) == nil {
		defer box.Unlock()
		_ = box.AddReplacements(txs)
	}
}

// unsent is like selectByID, for the nonces from the node's next one on. The latest come first.
func (s *Sender) unsent(ctx context.Context, rules *chain.Rules, id chain.Hash) ([]*chain.Transaction, error) {
	account, err := s.client.Account(ctx, s.from)
	if err != nil {
		return nil, err
	}
	stored, err := s.readOutbox(ctx, rules)
	txs := stored.selectByID(id)
	slices.Reverse(txs)
	return slices.DeleteFunc(txs, func(tx *chain.Transaction) bool { return tx.Nonce < account.NextNonce }), err
}
