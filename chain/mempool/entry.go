package mempool

import (
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// entryOverhead is what a small transaction costs in memory beside its canonical bytes and
// its data. TestMemoryStaysWithinTheCap measures it.
const entryOverhead = 1072

// Entry is a transaction in the pool.
type Entry struct {
	Transaction *chain.Transaction
	Seen        time.Time    // when it came first
	Source      chain.Source // from whom it came first; zero after a reorg
	Waiting     bool         // behind a gap in its sender's nonces: it cannot be mined or relayed yet

	paused time.Duration // since Seen; it does not count towards expiry
}

// entry is an Entry with its places in the pool.
type entry struct {
	tx       *chain.Transaction
	seen     time.Time
	since    time.Time // from when its age counts
	source   chain.Source
	origin   *origin
	fee      uint64 // as Config.feeOf ranks it
	sender   *sender
	seq      uint64 // order of arrival; no two are equal
	turn     uint64 // order among transactions without a fee; 0 if it has one
	passed   uint64 // bytes without a fee that were mined ahead of it although it was due
	cost     uint64 // bytes of memory
	rate     float64
	ageAt    int  // index in Pool.ages
	waiting  bool // set by refresh
	wasFirst bool // in turn, after a block
	reverted bool // or displaced by a reorg: it goes to the backlog instead of being evicted
	shared   bool // tx is verified, so more than one block may hold it
}

func (e *entry) export() Entry {
	return Entry{e.tx, e.seen, e.source, e.waiting, e.since.Sub(e.seen)}
}

// origin counts the transactions from one source. What a peer published and what this node
// fetched from its pool are two origins, so that a flood that the peer published does not
// hold up the others' transactions in its pool.
type origin struct {
	source  chain.Source
	entries int
	zeroFee uint64 // bytes of memory of the entries without a fee

	shares map[chain.Address]share // the same by sender
	single uint64                  // part of zeroFee: of senders with one entry
	busy   uint64                  // number of senders with several
}

// costOf returns the bytes of memory that a transaction takes in the pool, which holds its
// data twice, raw and decoded.
func costOf(tx *chain.Transaction) uint64 {
	return uint64(min(cap(tx.Raw()), maxCap(tx)) + len(tx.Data) + entryOverhead)
}

// maxCap is the largest buffer that the pool keeps for a transaction's bytes.
func maxCap(tx *chain.Transaction) int { return 2*len(tx.Raw()) + 512 }

func (p *Pool) newEntry(s *sender, tx *chain.Transaction, src chain.Source, seen time.Time) *entry {
	p.seq++
	key, fee := p.cfg.originKey(s, src), p.cfg.feeOf(tx)
	o := p.origins[key]
	if o == nil {
		o = &origin{source: key, shares: map[chain.Address]share{}}
	}
	e := &entry{
		tx: tx, seen: seen, since: seen, source: src, origin: o, fee: fee, sender: s, seq: p.seq, cost: costOf(tx),
		rate: rateOf(fee, uint64(len(tx.Raw()))), ageAt: -1,
	}
	if fee == 0 {
		e.turn = p.turnOf(e)
	}
	return e
}

// senderAt returns the sender with an address, or a new one with its account.
func (p *Pool) senderAt(a chain.Address, account chain.Account) *sender {
	if s := p.senders[a]; s != nil {
		return s
	}
	return newSender(a, account)
}

// link adds e. The caller calls refresh(e.sender) next.
func (p *Pool) link(e *entry) {
	s := e.sender
	at, _ := s.find(e.tx.Nonce)
	s.list = slices.Insert(s.list, at, e)
	p.senders[s.address] = s
	p.ids[e.tx.ID()] = e
	p.origins[e.origin.source] = e.origin
	p.ages.set(e, true)
	if p.cfg.isOrder(e.tx) {
		p.orders[e] = struct{}{}
		s.priorityOrders = p.cfg.priorityOrders(s)
	}
	p.count(e, 1)
}

// unlink removes e. The caller calls refresh(e.sender) next.
func (p *Pool) unlink(e *entry) {
	s := e.sender
	at, _ := s.find(e.tx.Nonce)
	if at == 0 { // as for each transaction of a block, so the others must not move
		s.list[0], s.list = nil, s.list[1:]
	} else {
		s.list = slices.Delete(s.list, at, at+1)
	}
	delete(p.ids, e.tx.ID())
	p.ages.set(e, false)
	if p.cfg.isOrder(e.tx) {
		delete(p.orders, e)
	}
	p.count(e, -1)
	if e.origin.entries == 0 {
		delete(p.origins, e.origin.source)
	}
}

// count adds e to the sums (by = 1), or subtracts it (by = -1).
func (p *Pool) count(e *entry, by int) {
	cost := uint64(by) * e.cost // wraps round for -1, and so do the sums
	e.origin.entries += by
	e.sender.spent += uint64(by) * debitOf(e.tx)
	p.bytes += uint64(by * len(e.tx.Raw()))
	p.memory += cost
	if e.reverted {
		p.reverted += cost
		if e.fee == 0 {
			p.revertedZeroFee += cost
		}
	}
	if e.waiting {
		p.waiting += cost
	}
	if e.fee == 0 {
		p.zeroFee += cost
		e.origin.zeroFee += cost
		e.origin.countShare(e, by)
	}
}

// refresh updates a sender's place after its list or account changed, and returns the
// entries whose gap has closed.
func (p *Pool) refresh(s *sender) (unblocked []*entry) {
	s.priority = p.cfg.countPriority(s)
	s.order()
	return p.place(s, 0)
}

// refreshAfter is refresh for a sender whose only change is the new entry e. In the usual case
// that e comes after the ready entries, it does not look at those.
func (p *Pool) refreshAfter(e *entry) (unblocked []*entry) {
	s, ready := e.sender, e.sender.ready
	if s.priorityOrders > 0 || s.priority > 0 || e.tx.Nonce < s.nextNonce() {
		return p.refresh(s)
	}
	s.orderRest()
	return p.place(s, ready)
}

// place marks which entries of an ordered sender wait, from an index on, and moves the sender to
// its places in the queues. It returns the entries that wait no longer.
func (p *Pool) place(s *sender, from int) (unblocked []*entry) {
	for i, e := range s.list[from:] {
		switch waits := from+i >= s.ready; {
		case waits && !e.waiting:
			p.waiting += e.cost
			e.waiting = true
		case !waits && e.waiting:
			p.waiting -= e.cost
			e.waiting = false
			unblocked = append(unblocked, e)
		}
	}
	p.best.set(s, s.ready > 0)
	p.worst.set(s, len(s.list) > 0)
	p.worstZeroFee.set(s, len(s.list) > s.priority && s.list[len(s.list)-1].fee == 0)
	if len(s.list) == 0 {
		delete(p.senders, s.address)
	}
	return unblocked
}

// present returns the transactions of those entries that are still in the pool.
func (p *Pool) present(entries []*entry) []*chain.Transaction {
	var txs []*chain.Transaction
	for _, e := range entries {
		if p.ids[e.tx.ID()] == e {
			txs = append(txs, e.tx)
		}
	}
	return txs
}
