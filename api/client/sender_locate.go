package client

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxSuccessors bounds how many replacements of replacements the node can make a Sender look up.
const maxSuccessors = 20

// locate returns the transaction that Resume is asked for, from the outbox or from the node. It adds to stored the
// versions that only the node has, so that the same rules tell a replacement from a later equal transaction.
func (s *Sender) locate(ctx context.Context, rules *chain.Rules, stored *storedTxs, id chain.Hash) (*chain.Transaction, error) {
	if txs := stored.selectByID(id); len(txs) > 0 {
		// The node's answer only saves a wait here, so a failure is left to the driver, which knows how long to try.
		once := KeepTrying(unconfirmed(ctx), 0, nil)
		if status, err := s.client.Transaction(once, id); err == nil {
			successor, _ := s.client.successor(once, status)
			s.noteReplacement(rules, stored, successor)
		}
		return txs[0], nil
	}
	status, err := s.client.Transaction(ctx, id)
	if err != nil {
		return nil, err
	}
	if tx := status.Transaction.Transaction; tx != nil {
		return tx, s.checkOwn(tx)
	}
	successor, err := s.client.successor(ctx, status)
	if err != nil {
		return nil, err
	}
	tx, err := s.client.findReverted(ctx, id)
	if err != nil {
		return nil, err
	}
	if tx == nil {
		return nil, s.explainForgotten(ctx, rules, status, successor)
	}
	stored.add(tx, s.isReplacement(rules, tx))
	s.noteReplacement(rules, stored, successor)
	return tx, s.checkOwn(tx)
}

// noteReplacement adds a successor to stored if this key has signed it as a replacement. successor may be nil.
func (s *Sender) noteReplacement(rules *chain.Rules, stored *storedTxs, successor *TxStatus) {
	if successor != nil && s.isReplacement(rules, successor.Transaction.Transaction) {
		stored.add(successor.Transaction.Transaction, true)
	}
}

// checkOwn returns an error if another key has signed a transaction.
func (s *Sender) checkOwn(tx *chain.Transaction) error {
	if tx.From != s.from {
		return fmt.Errorf("transaction %s is from %s: sign with that key", tx.ID(), tx.From)
	}
	return nil
}

// successor returns the status of the pending or included transaction that has taken the nonce of a replaced one. It
// returns nil if the node remembers none.
func (c *Client) successor(ctx context.Context, status *TxStatus) (_ *TxStatus, err error) {
	for range maxSuccessors {
		if status.ReplacedBy == (chain.Hash{}) {
			break
		}
		if status, err = c.Transaction(unconfirmed(ctx), status.ReplacedBy); err != nil {
			return nil, err
		}
		if !status.Transaction.IsZero() {
			return status, nil
		}
	}
	return nil, nil
}

// explainForgotten returns the error for a transaction whose bytes nobody has kept. An id shows neither the nonce nor the
// content, so only the user can tell whether the chain has another version. successor may be nil.
func (s *Sender) explainForgotten(ctx context.Context, rules *chain.Rules, status, successor *TxStatus) error {
	if status.Lag() != "" {
		return passing(CodeBehind, "the outbox does not have transaction %s, and the node at %s may not have it yet, because %s: wait, or use another node", status.ID, s.client.Redacted(), status.Behind)
	}
	forgotten := fmt.Sprintf("neither the outbox nor the node has kept transaction %s", status.ID)
	if successor == nil {
		return fmt.Errorf("%s, so it cannot be resumed: check that you sent it with this key, data directory and node; if so, wait until the key has "+
			"nothing pending, and send it again unless %s/v1/accounts/%s/history has it, perhaps with another id", forgotten, s.client.Redacted(), s.from)
	}
	winner := successor.Transaction.Transaction
	if err := s.checkOwn(winner); err != nil {
		return err
	}
	taken := fmt.Sprintf("%s, and its nonce has gone to transaction %s, which %s", forgotten, winner.ID(), describeContent(winner))
	if !successor.settled(hasValidators(rules)) {
		return fmt.Errorf("%s: repeat the command once that one is settled", taken)
	}
	if _, err := s.client.IsLost(ctx, status.ID); err != nil { // Another node of a list may have it in its chain.
		return err
	}
	return fmt.Errorf("%s; if that is yours with another fee, you are done; otherwise yours is lost, so send yours again, "+
		"unless it is a record that a waiting command has sent again by itself", taken)
}

// describeContent returns words by which a user can recognise a transaction.
func describeContent(tx *chain.Transaction) string {
	switch {
	case tx.To == "":
		return fmt.Sprintf("records %.80q", tx.Data)
	case tx.Data == "":
		return fmt.Sprintf("pays %d to %s", tx.Amount, tx.To)
	}
	return fmt.Sprintf("pays %d to %s with the text %.80q", tx.Amount, tx.To, tx.Data)
}
