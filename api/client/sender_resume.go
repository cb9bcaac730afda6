package client

import (
	"context"
	"fmt"
	"slices"
	"sort"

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
	entries, err := s.readOutbox(ctx, rules)
	if err != nil {
		return nil, err
	}
	txs := selectStored(entries, id)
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
	if err := s.checkDisplacement(ctx, entries, txs); err != nil {
		return nil, err
	}
	items := make([]*item, len(txs))
	for i, tx := range txs {
		// Like Replace, the call is done if the original of a replacement wins.
		isReplacement := slices.ContainsFunc(withNonce(entries, tx.Nonce), func(e outbox.Entry) bool { return replaces(tx, e.Transaction) })
		items[i] = &item{Sent: Sent{State: SendUnknown, Transaction: tx}, want: *tx, normal: tx.Data, resumed: true, pinned: isReplacement}
	}
	return s.await(ctx, opts, items)
}

// readOutbox returns the entries of the outbox by nonce and age.
func (s *Sender) readOutbox(ctx context.Context, rules *chain.Rules) ([]outbox.Entry, error) {
	box := outbox.New(s.boxDir(rules), rules)
	if err := box.Lock(ctx, s.cfg.RetryFor); err != nil {
		return nil, err
	}
	defer box.Unlock()
	return box.Entries(), nil
}

// selectStored returns the transaction of the outbox with an id. For the zero id, it returns all records, except those whose
// replacements are there too.
func selectStored(entries []outbox.Entry, id chain.Hash) (txs []*chain.Transaction) {
	for _, e := range entries {
		isReplaced := func(other outbox.Entry) bool { return replaces(other.Transaction, e.Transaction) }
		if id == e.ID() || id == (chain.Hash{}) && e.To == "" && !slices.ContainsFunc(withNonce(entries, e.Nonce), isReplaced) {
			txs = append(txs, e.Transaction)
		}
	}
	return txs
}

// withNonce returns those entries of the outbox that have one nonce.
func withNonce(entries []outbox.Entry, nonce uint64) []outbox.Entry {
	from := sort.Search(len(entries), func(i int) bool { return entries[i].Nonce >= nonce })
	to := sort.Search(len(entries), func(i int) bool { return entries[i].Nonce > nonce })
	return entries[from:to]
}

// hasSameContent reports whether two transactions of a key differ at most in their nonces and fees.
func hasSameContent(a, b *chain.Transaction) bool {
	return a.To == b.To && a.Amount == b.Amount && a.Data == b.Data
}

// replaces reports whether a transaction is another one of its nonce with a higher fee.
func replaces(tx, original *chain.Transaction) bool {
	return hasSameContent(tx, original) && tx.Fee > original.Fee
}

// checkDisplacement looks for pending transactions that the key has sent since with the nonces of some dropped ones, and with
// lower fees. Nobody may be waiting for them any more, so they would be lost without a word. It refuses a payment that
// would displace one, and warns of a record, which earlier releases resume in any case.
func (s *Sender) checkDisplacement(ctx context.Context, entries []outbox.Entry, txs []*chain.Transaction) error {
	for _, tx := range txs {
		for _, rival := range withNonce(entries, tx.Nonce) {
			// The result of one that is resumed too says what has become of it.
			if hasSameContent(rival.Transaction, tx) || rival.Fee >= tx.Fee || slices.Contains(txs, rival.Transaction) {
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
			if tx.To != "" {
				return fmt.Errorf("%s, and this payment would displace it: repeat the command once that one is in a block", taken)
			}
			s.client.warn(Diagnosis{Code: CodeReleasesPayments, Detail: taken + ", and this record may displace it: resume that one afterwards"})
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
		_, _ = box.Add(txs)
	}
}

// unsent is like selectStored, for the nonces from the node's next one on. The latest come first.
func (s *Sender) unsent(ctx context.Context, rules *chain.Rules, id chain.Hash) ([]*chain.Transaction, error) {
	account, err := s.client.Account(ctx, s.from)
	if err != nil {
		return nil, err
	}
	entries, err := s.readOutbox(ctx, rules)
	txs := selectStored(entries, id)
	slices.Reverse(txs)
	return slices.DeleteFunc(txs, func(tx *chain.Transaction) bool { return tx.Nonce < account.NextNonce }), err
}
