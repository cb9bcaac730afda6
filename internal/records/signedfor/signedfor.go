// Package signedfor finds the chain of a transaction. A receipt does not name its chain, but the sender's
// signature covers the genesis hash.
package signedfor

import (
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
)

// ErrOtherChain is why a node cannot answer about a transaction that is signed for another chain.
var ErrOtherChain = errors.New("its chain has another genesis file")

// Chain returns the first of these chains for which the sender has signed a transaction, or nil. It skips nil entries.
func Chain(tx chain.Transaction, candidates ...*chain.Rules) *chain.Rules {
	for _, rules := range candidates {
		if rules != nil && rules.VerifyTransactions([]*chain.Transaction{chain.NewTransaction(tx)}) == nil {
			return rules
		}
	}
	return nil
}
