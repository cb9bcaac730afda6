package ledger

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/internal/decoded"
)

// A program can pass the ledger values that it has built itself, or decoded for another chain. The ledger reads their
// bytes as a peer would. What came from the API or from a peer has been decoded, and is not checked again.

func (l *Ledger) isDecoded(t *chain.Transaction) bool {
	return decoded.IsFor(t, l.rules.Genesis().Hash)
}

// decodeBuiltBlock returns a block as this chain's decoder has accepted it.
func (l *Ledger) decodeBuiltBlock(b *chain.Block) (*chain.Block, error) {
	isBuilt := func(t *chain.Transaction) bool { return !l.isDecoded(t) }
	if decoded.IsFor(b, l.rules.Genesis().Hash) && !slices.ContainsFunc(b.Transactions, isBuilt) {
		return b, nil
	}
	read, err := l.txs.DecodeBlock(b.Raw())
	if err != nil {
		return nil, fmt.Errorf("block %s: %w", b.Hash, err)
	}
	return read, nil
}

// checkBuiltTransactions sets the results of the transactions that DecodeTransaction refuses, and returns the list to go
// on with. It changes neither the given list nor its transactions, which the caller may still be reading.
func (l *Ledger) checkBuiltTransactions(given []*chain.Transaction, results []Added) []*chain.Transaction {
	isUnchecked := func(t *chain.Transaction) bool { return !l.isDecoded(t) || !t.Verified() }
	if !slices.ContainsFunc(given, isUnchecked) {
		return given
	}
	txs := slices.Clone(given)
	copies := map[int]*chain.Transaction{} // by index
	for i, t := range given {
		if !isUnchecked(t) {
			continue
		}
		read, err := l.rules.DecodeUnverified(t.Raw())
		if err != nil {
			results[i].Err = err
			continue
		}
		copies[i] = read
		if read.Data != t.Data { // Its bytes have U+FFFD in place of invalid UTF-8, and that is what peers index.
			txs[i] = read
		}
	}
	if l.rules.VerifyTransactions(slices.Collect(maps.Values(copies))) == nil {
		return txs
	}
	for i, read := range copies { // A batch names only its first wrong signature.
		if broken, ok := errors.AsType[*chain.RuleError](l.rules.VerifyTransactions([]*chain.Transaction{read})); ok {
			results[i].Err = broken
		}
	}
	return txs
}
