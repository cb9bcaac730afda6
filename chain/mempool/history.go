package mempool

import "github.com/lp2pnode/lp2pnode/chain"

// How many ids the pool remembers.
const (
	keptRemoved = 8192
	keptAdded   = 8192
)

// RemovalReason is why a transaction left the pool, other than into a block.
type RemovalReason string

// The reasons.
const (
	RemovedReplaced RemovalReason = "replaced" // another transaction has its sender and nonce
	RemovedExpired  RemovalReason = "expired"  // it waited too long
	RemovedEvicted  RemovalReason = "evicted"  // the pool was full
	RemovedInvalid  RemovalReason = "invalid"  // its sender's balance no longer pays for it, or the system account no longer accepts it
	RemovedRevoked  RemovalReason = "revoked"  // its key was revoked, or its organisation removed
)

// Removal is what happened to a transaction.
type Removal struct {
	Reason RemovalReason
	By     chain.Hash // of RemovedReplaced: the other transaction, if it is known
	Why    string     // of RemovedInvalid and RemovedRevoked: the broken rule; "" if the balance is too low
}

// Removal returns why a transaction left lately. It may be in a block after all, so look
// there first.
func (p *Pool) Removal(id chain.Hash) (Removal, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.has(id) {
		return Removal{}, false
	}
	return p.removed.Peek(id)
}

// noteRemoved remembers why entries were removed, and returns their transactions.
func (p *Pool) noteRemoved(entries []*entry, why Removal) []*chain.Transaction {
	var txs []*chain.Transaction
	for _, e := range entries {
		p.removed.Add(e.tx.ID(), why)
		txs = append(txs, e.tx)
	}
	return txs
}

// noteAdded remembers that a transaction entered the pool.
func (p *Pool) noteAdded(id chain.Hash) {
	p.added[p.entered%keptAdded] = id
	p.entered++
}

// AddedSince returns the ids of at most n transactions that entered the pool after the
// position after, in their order, and the position of the last one. It forgets old ones.
// With n = 0 it returns the present position.
func (p *Pool) AddedSince(after uint64, n int) (ids []chain.Hash, last uint64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if n <= 0 || after > p.entered {
		return nil, p.entered
	}
	after = max(after, p.entered-min(p.entered, keptAdded))
	for ; after < p.entered && len(ids) < n; after++ {
		ids = append(ids, p.added[after%keptAdded])
	}
	return ids, after
}
