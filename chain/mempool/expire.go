package mempool

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxAge is how long a transaction may wait.
const maxAge = 3 * time.Hour

// Expire removes the transactions that have waited for maxAge, and returns all that were
// removed: the later ones of their senders now wait, and there is less space for those.
// Reverted transactions can need longer, so they stay while blocks take any of them.
func (p *Pool) Expire(now time.Time) []*chain.Transaction {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []*entry
	for len(p.ages.items) > 0 && now.Sub(p.ages.items[0].since) >= maxAge {
		e := p.ages.items[0]
		if e.since.Before(p.revertedMined) && (e.reverted && !e.waiting || p.backlog.next(e.sender) != nil) {
			e.since = p.revertedMined
			p.ages.set(e, true)
			continue
		}
		p.unlink(e)
		p.refresh(e.sender)
		out = append(out, e)
	}
	return append(p.noteRemoved(out, Removal{Reason: RemovedExpired}), p.enforceLimits(false, now)...)
}

// WaitingSince returns since when the oldest transaction has waited that is not behind a gap, and false if there is none.
// The time is zero if a reorg has put transactions back, because their first arrival is not known any more.
func (p *Pool) WaitingSince() (since time.Time, found bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.reverted > 0 || len(p.backlog.ids) > 0 {
		return time.Time{}, true
	}
	var visit func(at int)
	visit = func(at int) { // ages is a binary heap, so nothing below an entry is older than it.
		if at >= len(p.ages.items) {
			return
		}
		if e := p.ages.items[at]; e.waiting {
			visit(2*at + 1)
			visit(2*at + 2)
		} else if !found || e.since.Before(since) {
			since, found = e.since, true
		}
	}
	visit(0)
	return since, found
}

// PauseExpiry makes a past period not count towards expiry. Pass periods in their order, each once.
func (p *Pool) PauseExpiry(from, to time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	skip := func(t time.Time) time.Time { return t.Add(max(0, min(to.Sub(from), to.Sub(t)))) }
	for _, e := range p.ages.items { // their order stays
		e.since = skip(e.since)
	}
	for _, q := range p.backlog.senders {
		q.since = skip(q.since)
	}
	p.revertedMined = skip(p.revertedMined)
}

// ExpiresSoon reports whether an entry has less than a sixth of its time left. It is then not
// offered to peers: one that got it earlier may have dropped and forgotten it, and would
// take it for a new one.
func (e Entry) ExpiresSoon(now time.Time) bool {
	return now.Sub(e.Seen)-e.paused > maxAge-maxAge/6
}
