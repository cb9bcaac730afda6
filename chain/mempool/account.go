package mempool

import (
	"cmp"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// EntriesOf returns the latest transactions from and to an address, the latest first, and the number of all of them.
// It does not search the backlog, whose receivers are only on disk, and returns its length as unsearched.
func (p *Pool) EntriesOf(a chain.Address, limit int) (list []Entry, count, unsearched int) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	var found []*entry
	for _, s := range p.senders {
		for _, e := range s.list {
			if s.address == a || e.tx.To == a {
				found = append(found, e)
			}
		}
	}
	slices.SortFunc(found, func(x, y *entry) int { return cmp.Or(y.seen.Compare(x.seen), cmp.Compare(y.seq, x.seq)) })
	for _, e := range found[:min(len(found), limit)] {
		list = append(list, e.export())
	}
	return list, len(found), len(p.backlog.ids)
}

// Debit returns the coins that the transactions of an address will take from its balance. The backlog does not know the
// receivers, so a payment to oneself counts in full there.
func (p *Pool) Debit(a chain.Address) (coins uint64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if s := p.senders[a]; s != nil {
		coins = s.spent
	}
	if q := p.backlog.senders[a]; q != nil {
		for _, e := range q.txs {
			coins = min(coins+e.amount+e.fee, canonical.MaxInteger)
		}
	}
	return coins
}
