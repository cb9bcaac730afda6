package mempool

import (
	"maps"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/wiring"
)

// wires are the functions that only the other parts of a node call.
type wires struct {
	// DropAll empties the Pool, and returns the ids of the transactions that it had.
	DropAll func() []chain.Hash
	// DropInvalid removes a transaction that Select has returned, and returns all that were removed, as Expire does.
	DropInvalid func(id chain.Hash, why error, now time.Time) []*chain.Transaction
}

type wired = wiring.Wires[wires]

// dropAll removes all transactions, also from the backlog, because no block will follow. It returns their ids.
func (p *Pool) dropAll() []chain.Hash {
	p.mu.Lock()
	defer p.mu.Unlock()
	why := Removal{Reason: RemovedExpired}
	var result TipUpdate
	for a, q := range p.backlog.senders {
		for nonce := range q.txs {
			p.forget(a, nonce, why, &result)
		}
	}
	for _, s := range slices.Collect(maps.Values(p.senders)) {
		out := slices.Clone(s.list)
		for _, e := range slices.Backward(out) {
			p.unlink(e)
		}
		p.refresh(s)
		for _, tx := range p.noteRemoved(out, why) {
			result.DroppedIDs = append(result.DroppedIDs, tx.ID())
		}
	}
	return result.DroppedIDs
}
