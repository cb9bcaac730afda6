package mempool

import (
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// Gap is a missing nonce of a sender, behind which transactions are stranded. It is left when a
// transaction leaves the pool without a block, for example a payment that a reorg has made unaffordable.
type Gap struct {
	From     chain.Address
	Nonce    uint64 // the first one that is missing
	Missing  uint64 // the number of nonces that are missing below the last transaction
	Stranded int    // the number of transactions with higher nonces
	Amount   uint64 // the sum of what they pay
}

// Gap returns the gap of a sender. Stranded is 0 if it has none.
func (p *Pool) Gap(from chain.Address) Gap {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.gap(from)
}

func (p *Pool) gap(from chain.Address) Gap {
	s, q := p.senders[from], p.backlog.senders[from]
	if s == nil && q == nil {
		return Gap{From: from}
	}
	if s == nil {
		s = p.senderAt(from, q.account)
	}
	g := Gap{From: from, Nonce: p.backlog.nextNonce(s)}
	last := g.Nonce
	count := func(nonce, amount uint64) {
		if nonce > g.Nonce {
			g.Stranded++
			last = max(last, nonce)
			g.Amount = min(g.Amount+amount, canonical.MaxInteger)
		}
	}
	for _, e := range s.list[s.ready:] {
		count(e.tx.Nonce, e.tx.Amount)
	}
	if q != nil {
		for nonce, e := range q.txs {
			count(nonce, e.amount)
		}
	}
	g.Missing = last - g.Nonce + 1 - uint64(g.Stranded)
	return g
}

// Gaps returns at most limit gaps. Those that reorgs have left come first.
func (p *Pool) Gaps(limit int) (gaps []Gap) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	var inMemory []chain.Address
	for from, s := range p.senders {
		if s.ready < len(s.list) && p.backlog.senders[from] == nil {
			inMemory = append(inMemory, from)
		}
	}
	slices.Sort(inMemory)
	for _, from := range slices.Concat(slices.Sorted(maps.Keys(p.backlog.senders)), inMemory) {
		if len(gaps) >= limit {
			break
		}
		if g := p.gap(from); g.Stranded > 0 {
			gaps = append(gaps, g)
		}
	}
	return gaps
}

// BacklogIDs returns the ids of at most limit transactions that wait on disk only, by sender and
// nonce. Entries leaves these out, and Get reads them.
func (p *Pool) BacklogIDs(limit int) (ids []chain.Hash) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, from := range slices.Sorted(maps.Keys(p.backlog.senders)) {
		if len(ids) >= limit {
			break
		}
		txs := p.backlog.senders[from].txs
		for _, nonce := range slices.Sorted(maps.Keys(txs))[:min(len(txs), limit-len(ids))] {
			ids = append(ids, txs[nonce].id)
		}
	}
	return ids
}
