package mempool

import (
	"maps"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxRefillMisses is how many transactions one refill may read and then find no space for.
const maxRefillMisses = 64

// hasSpaceForReverted reports whether one more reverted transaction may be in memory. They get
// half of the pool and half of the share without a fee, so that new ones find space too.
func (p *Pool) hasSpaceForReverted(s *sender, nonce, fee, cost uint64) bool {
	switch {
	case nonce-s.account.Nonce >= p.cfg.MaxPerSender:
		return false
	case s.priority > s.ready: // an order waits for it
		return true
	case fee == 0 && p.revertedZeroFee > 0 && p.revertedZeroFee+cost > p.cfg.maxZeroFee()/2:
		return false
	}
	return p.reverted == 0 || p.reverted+cost <= p.cfg.MaxBytes/2
}

// refill moves transactions from the backlog into memory, and returns the entries that became
// ready. It drops those that can no longer become valid.
func (p *Pool) refill(now time.Time, result *TipUpdate) (ready []*entry) {
	addresses := slices.Collect(maps.Keys(p.backlog.senders))
	for _, a := range addresses {
		p.unloadWaiting(p.senders[a], now)
	}
	misses := 0
	for _, a := range addresses {
		q := p.backlog.senders[a]
		s := p.senderAt(a, q.account)
		for next := p.backlog.next(s); next != nil && q.refusal == nil && misses < maxRefillMisses; next = p.backlog.next(s) {
			if !p.hasSpaceForReverted(s, s.nextNonce(), next.fee, uint64(next.cost)) {
				break
			}
			before := s.ready
			var err error
			if q.refusal, err = p.loadNext(s, next.id, now); err != nil {
				misses++
				break
			}
			ready = append(ready, s.list[before:s.ready]...)
		}
	}
	p.pruneBacklog(now, result)
	return ready
}

// unloadWaiting moves the entries that wait for the backlog into it. In memory they would take the
// space and the balance that the earlier ones need. Orders of validators stay for their priority.
func (p *Pool) unloadWaiting(s *sender, now time.Time) {
	if s == nil || s.ready == len(s.list) || p.backlog.next(s) == nil {
		return
	}
	for _, e := range slices.Backward(slices.Clone(s.list[s.ready:])) {
		if !p.cfg.isExempt(s, e.tx) {
			p.unlink(e)
			p.backlog.add(e.tx, s.account, now)
		}
	}
	p.refresh(s)
}

// loadNext moves a sender's next transaction into memory. It returns a refusal if the transaction
// cannot be executed at the tip, and an error if it has no space or cannot be read.
func (p *Pool) loadNext(s *sender, id chain.Hash, now time.Time) (refusal *Removal, err error) {
	tx, err := p.cfg.Load(id)
	if err != nil {
		return nil, err
	}
	if s.checkBalance(tx) != nil {
		return &Removal{Reason: RemovedInvalid}, nil
	}
	if err := p.cfg.checkOrder(s, tx); isRefusal(err) {
		return &Removal{Reason: RemovedInvalid, Why: err.Error()}, nil
	}
	e := p.newEntry(s, tx, chain.Source{}, now)
	e.reverted = true
	_, err = p.insert(e, true, now)
	return nil, err
}

// pruneBacklog drops the transactions that have waited behind a gap for maxAge. It drops those that
// cannot be executed once no reverted transaction is left that could change that.
func (p *Pool) pruneBacklog(now time.Time, result *TipUpdate) {
	var refused []*sender
	more := false // transactions wait only for space
	for a, q := range p.backlog.senders {
		s := p.senderAt(a, q.account)
		if q.gap = p.backlog.next(s) == nil; !q.gap {
			q.since = now
		}
		switch {
		case now.Sub(q.since) >= maxAge:
			for nonce := range q.txs {
				p.forget(a, nonce, Removal{Reason: RemovedExpired}, result)
			}
		case q.gap:
		case q.refusal != nil:
			refused = append(refused, s)
		default:
			more = true
		}
	}
	changesOthers := func(e *entry) bool { return e.reverted && !e.waiting && e.tx.To != "" }
	if len(refused) == 0 || more || slices.ContainsFunc(p.ages.items, changesOthers) {
		return
	}
	for _, s := range refused {
		q := p.backlog.senders[s.address]
		p.forget(s.address, s.nextNonce(), *q.refusal, result)
		q.gap = true
	}
}
