// Package hooks connects the parts of a node that act on the end of a ledger, without adding to their public API. A type
// embeds a hook under an unexported name, and other packages of this module call the hook's function.
package hooks

import "github.com/lp2pnode/lp2pnode/chain"

// Pool is the hook of mempool.Pool.
type Pool struct{ dropAll func() []chain.Hash }

// NewPool returns the hook that serves DropAll.
func NewPool(dropAll func() []chain.Hash) Pool { return Pool{dropAll} }

func (p *Pool) poolHook() *Pool { return p }

// DropAll empties a mempool.Pool, and returns the ids of the transactions that it had.
func DropAll(pool interface{ poolHook() *Pool }) []chain.Hash { return pool.poolHook().dropAll() }

// Finality is the hook of ledger.Finality.
type Finality struct{ wouldEnd func(chain.Cursor) bool }

// NewFinality returns the hook that serves WouldEnd.
func NewFinality(wouldEnd func(chain.Cursor) bool) Finality { return Finality{wouldEnd} }

func (f *Finality) finalityHook() *Finality { return f }

// WouldEnd reports whether a decision for a stored block would be the last one of a ledger.Finality.
func WouldEnd(finality interface{ finalityHook() *Finality }, c chain.Cursor) bool {
	return finality.finalityHook().wouldEnd(c)
}
