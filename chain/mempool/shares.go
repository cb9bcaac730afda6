package mempool

import (
	"container/heap"
	"maps"
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Organisations share the bytes of blocks. The turns of entries cannot ensure
// that: they follow the order of arrival, which differs between validators. So shares counts what the
// blocks of all validators have given to each organisation.
type shares struct {
	bytes map[string]uint64 // by organisation; none is below level
	level uint64            // the least of those that wait, so that nobody saves up a share
}

func (s *shares) of(organisation string) uint64 { return max(s.bytes[organisation], s.level) }

// countShares follows new blocks, after the pool has.
func (p *Pool) countShares(steps []Step, accounts map[chain.Address]chain.Account) {
	s, sent := &p.shares, map[chain.Address]uint64{}
	for _, step := range steps {
		for _, tx := range step.Block.Transactions {
			if !step.Revert && tx.To != chain.SystemAddress {
				sent[tx.From] += uint64(len(tx.Raw()))
			}
		}
	}
	if s.bytes == nil {
		s.bytes = map[string]uint64{}
	}
	for key, bytes := range sent {
		name := accounts[key].Writer().Organisation
		s.bytes[name] = s.of(name) + bytes
	}
	least := uint64(math.MaxUint64)
	for _, sender := range p.best.items {
		least = min(least, s.of(sender.organisation()))
	}
	if len(p.best.items) == 0 { // so nobody is owed anything
		least = 0
		clear(s.bytes)
	}
	s.level = least
	maps.DeleteFunc(s.bytes, func(_ string, bytes uint64) bool { return bytes <= least })
}

func (s *sender) organisation() string { return s.list[0].origin.source.Peer }

// shareWalk is a walk in which orders come first, and then the organisation that has had the least.
type shareWalk struct {
	groups []*shareGroup
	last   *shareGroup // of the last candidate
}

// shareGroup is the candidates of one organisation.
type shareGroup struct {
	walk
	bytes uint64 // with those of this walk
}

func (p *Pool) newShareWalk() *shareWalk {
	groups := map[string]*shareGroup{}
	for _, s := range p.best.items {
		name := s.organisation()
		if groups[name] == nil {
			groups[name] = &shareGroup{*newWalk(nil), p.shares.of(name)}
		}
		heap.Push(&groups[name].open, candidate{s.packages[0], s, 0, -1})
	}
	return &shareWalk{groups: slices.Collect(maps.Values(groups))}
}

// due returns the bytes that the organisation will have had with its next candidate.
func (g *shareGroup) due() uint64 { return g.bytes + g.open.items[0].size }

func (g *shareGroup) before(other *shareGroup) bool {
	a, b := g.open.items[0], other.open.items[0]
	if a.priority > 0 || b.priority > 0 || g.due() == other.due() {
		return a.before(b.key)
	}
	return g.due() < other.due()
}

func (w *shareWalk) next() (candidate, bool) {
	w.last = nil
	for _, g := range w.groups {
		if g.open.Len() > 0 && (w.last == nil || g.before(w.last)) {
			w.last = g
		}
	}
	if w.last == nil {
		return candidate{}, false
	}
	return w.last.next()
}

func (w *shareWalk) more(c candidate) {
	if c.priority == 0 {
		w.last.bytes += c.size
	}
	w.last.more(c)
}

func (w *shareWalk) demote(c candidate, taken int) { w.last.demote(c, taken) }

func (w *shareWalk) passed(c candidate) (bytes uint64) {
	due := w.last.bytes + c.size
	for _, g := range w.groups {
		bytes += g.bytes - min(g.bytes, due)
	}
	return max(bytes, c.entries()[0].passed) // which also counts the other keys of its organisation
}
