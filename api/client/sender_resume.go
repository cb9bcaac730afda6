package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// Resume continues a transaction whose outcome is not known, and waits like Send. It takes the transaction from
// SenderConfig.Dir or from the node, even from a block that the node has reverted. The nonce stays, so you can repeat
// the call. It follows a replacement, and succeeds whichever version the chain takes.
//
// If the node lacks the transaction and a new one would pay a higher fee, Resume raises the fee and reports that to
// [Client.OnWarning]. A transaction to the system account keeps its fee.
//
// The zero id means all records in SenderConfig.Dir, but no payment. If Resume cannot begin, it returns only an error.
func (s *Sender) Resume(ctx context.Context, opts SendOptions, id chain.Hash) ([]Sent, error) {
	ctx = KeepTrying(guard.OnlyTrusted(ctx), s.cfg.RetryFor, nil)
	rules, err := s.fetchRules(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := s.readOutbox(ctx, rules)
	if err != nil {
		return nil, err
	}
	var asked []*chain.Transaction
	if id == (chain.Hash{}) {
		asked = stored.selectByID(id)
	} else {
		tx, err := s.locate(ctx, rules, &stored, id)
		if err != nil {
			return nil, err
		}
		asked = append(asked, tx)
	}
	txs := make([]*chain.Transaction, len(asked))
	for i, tx := range asked {
		if txs[i], err = s.currentVersion(ctx, stored, tx); err != nil {
			return nil, err
		}
	}
	if err := rules.VerifyTransactions(txs); err != nil {
		return nil, err
	}
	if err := s.checkDisplacement(ctx, stored, txs); err != nil {
		return nil, err
	}
	if err := sendhook.Confirm(ctx, txs); err != nil {
		return nil, err
	}
	items := make([]*item, len(txs))
	for i, tx := range txs {
		it := &item{State: SendUnknown, Transaction: tx, want: *tx, normal: tx.Data, resumed: true}
		// Like Replace, the call is done if the original of a replacement wins.
		it.pinned = stored.hasReplacement(tx) && stored.timesSent(tx) == 1
		it.isAmbiguous = tx.To != "" && stored.timesSent(tx) > 1
		it.versions = stored.versionsOf(asked[i])
		items[i] = it
	}
	return s.await(ctx, opts, items)
}

// currentVersion returns the replacement of a transaction if the node has one, and otherwise the transaction itself.
func (s *Sender) currentVersion(ctx context.Context, stored storedTxs, tx *chain.Transaction) (*chain.Transaction, error) {
	for _, e := range slices.Backward(withNonce(stored.replacements, tx.Nonce)) {
		isSuperseded := stored.hasReplacement(tx) && e.Fee < tx.Fee // by tx itself
		if isSuperseded || !stored.areVersions(tx, e.Transaction) {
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
	return tx, nil
}

// checkDisplacement looks for pending transactions that the key has sent since with the nonces of some dropped ones, and with
// lower fees. Nobody may be waiting for them any more, so they would be lost without a word. It refuses a payment or a
// replacement that would displace one, and only warns if an original record would.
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
			s.client.warn(Diagnosis{Code: CodeReleasesPayments, Detail: taken + ", and this record may displace it: afterwards, " + s.adviseResume(ctx, rival.Transaction)})
			break
		}
	}
	return nil
}

// adviseResume returns the advice for a transaction that may have been dropped. It predicts nothing, because only Resume
// has the facts.
func (s *Sender) adviseResume(ctx context.Context, tx *chain.Transaction) string {
	commands := sendhook.Commands(ctx, s.from)
	if tx.Amount > 0 {
		commands = commands.ForPayment()
	}
	return resumeAdvice(commands, tx.ID())
}

func resumeAdvice(commands gapadvice.Commands, id chain.Hash) string {
	return fmt.Sprintf("run %s, which completes that transaction or says what has become of it", commands.Resume(id.String()))
}

// keepResumed adds a transaction that is resumed alone to the outbox, which lacks it if it comes from a reverted block, or
// if checkNode has just cleared the outbox. The transaction then holds its nonce, and a later call knows it as the original
// of the replacement that raiseFees makes.
func (d *driver) keepResumed(context.Context) error {
	for _, it := range d.filter(func(it *item) bool { return it.resumed && len(it.job.items) == 1 && d.lacksNonce(it) }) {
		stored := storedIn(d.box)
		if len(stored.selectByID(it.Transaction.ID())) == 0 {
			_, _ = d.box.Add([]*chain.Transaction{it.Transaction}) // The same bytes are safe to submit even if this fails.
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
