package client

import (
	"context"
	"slices"
	"sort"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
)

// storedTxs is what Resume and Replace find in the outbox. Both lists are ordered by nonce and age.
type storedTxs struct {
	originals    []outbox.Entry
	replacements []outbox.Entry
	openFiles    []outbox.Reservation
}

func storedIn(box *outbox.Outbox) storedTxs {
	return storedTxs{box.Entries(), box.Replacements(), box.Reservations()}
}

func (s *Sender) readOutbox(ctx context.Context, rules *chain.Rules) (storedTxs, error) {
	box := outbox.New(s.boxDir(rules), rules)
	if err := box.Lock(ctx, s.cfg.RetryFor); err != nil {
		return storedTxs{}, err
	}
	defer box.Unlock()
	return storedIn(box), nil
}

// selectByID returns the transaction with an id. For the zero id, it returns the originals of all records.
func (s storedTxs) selectByID(id chain.Hash) (txs []*chain.Transaction) {
	if id == (chain.Hash{}) {
		for _, e := range s.originals {
			if e.To == "" {
				txs = append(txs, e.Transaction)
			}
		}
		return txs
	}
	for _, e := range slices.Concat(s.originals, s.replacements) {
		if e.ID() == id {
			return []*chain.Transaction{e.Transaction}
		}
	}
	return nil
}

// add inserts a transaction that only the node has, as the latest one with its nonce.
func (s *storedTxs) add(tx *chain.Transaction, isReplacement bool) {
	if len(s.selectByID(tx.ID())) > 0 {
		return
	}
	entries := &s.originals
	if isReplacement {
		entries = &s.replacements
	}
	at := sort.Search(len(*entries), func(i int) bool { return (*entries)[i].Nonce > tx.Nonce })
	*entries = slices.Insert(*entries, at, outbox.Entry{Transaction: tx})
}

// versionsOf returns the ids of a transaction, and of the replacements that are certain to be versions of it.
func (s storedTxs) versionsOf(tx *chain.Transaction) []chain.Hash {
	ids := []chain.Hash{tx.ID()}
	for _, e := range withNonce(s.replacements, tx.Nonce) {
		if s.areVersions(tx, e.Transaction) {
			ids = append(ids, e.ID())
		}
	}
	return ids
}

// hasReplacement reports whether a transaction is among the replacements.
func (s storedTxs) hasReplacement(tx *chain.Transaction) bool {
	return slices.ContainsFunc(withNonce(s.replacements, tx.Nonce), func(e outbox.Entry) bool { return e.ID() == tx.ID() })
}

// timesSent counts the originals with the nonce and the content of a transaction. There are two if a node has dropped one,
// and the key has then sent an equal one. Both may be meant, and a replacement does not show which of them it replaces.
func (s storedTxs) timesSent(tx *chain.Transaction) int {
	ids := map[chain.Hash]bool{}
	for _, e := range withNonce(s.originals, tx.Nonce) {
		if hasSameContent(e.Transaction, tx) {
			ids[e.ID()] = true
		}
	}
	return len(ids)
}

// areVersions reports whether two transactions with one nonce are versions of what the key has sent once.
func (s storedTxs) areVersions(a, b *chain.Transaction) bool {
	return hasSameContent(a, b) && s.timesSent(a) <= 1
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
