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

// DroppedAt returns the id of the last transaction with a sender and nonce that has left the pool, if that one can be
// submitted again and is no evicted record. Otherwise it returns zero. The caller has to know that the nonce is unused.
func (p *Pool) DroppedAt(from chain.Address, nonce uint64) chain.Hash {
	p.mu.RLock()
	defer p.mu.RUnlock()
	id, _ := p.droppedIDs.Peek(slot{from, nonce})
	return id
}

// DroppedNonce returns the sender and the nonce of a transaction that counts as dropped for DroppedAt.
func (p *Pool) DroppedNonce(id chain.Hash) (from chain.Address, nonce uint64, found bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	at, found := p.droppedSlots.Peek(id)
	return at.from, at.nonce, found
}

// remember notes why a transaction was removed, and also its nonce if it can be submitted again.
func (p *Pool) remember(id chain.Hash, at slot, why Removal) {
	p.rememberReason(id, at, why)
	if why.Why == "" && why.Reason != RemovedReplaced {
		p.droppedIDs.Add(at, id)
		p.droppedSlots.Add(id, at)
	}
}

// rememberReason notes why a transaction was removed. No earlier one with its nonce counts as dropped any more.
func (p *Pool) rememberReason(id chain.Hash, at slot, why Removal) {
	p.removed.Add(id, why)
	p.droppedIDs.Remove(at)
	p.droppedSlots.Remove(id)
}

// noteRemoved remembers why entries were removed, and returns their transactions.
func (p *Pool) noteRemoved(entries []*entry, why Removal) []*chain.Transaction {
	var txs []*chain.Transaction
	for _, e := range entries {
		at := slot{e.tx.From, e.tx.Nonce}
		if why.Reason == RemovedEvicted && e.tx.Amount == 0 { // A flood of records must not make the pool forget payments.
			p.rememberReason(e.tx.ID(), at, why)
		} else {
			p.remember(e.tx.ID(), at, why)
		}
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
