package mempool

import (
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// DropAll removes all transactions, also from the backlog, because no block will follow. It returns their ids.
func (p *Pool) DropAll() []chain.Hash {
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
