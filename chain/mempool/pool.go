// Package mempool holds the transactions that wait for a block, in memory.
//
// All of them have one order: first those that could be mined now, by what a miner earns
// per byte, then those that wait behind a gap in their sender's nonces. Templates are
// filled from the front, and a full pool drops from the back. Transactions of one sender
// are in the order of their nonces, and in packages that are worth most when they are mined
// together, so that a high fee also pays for the transactions before it.
//
// Transactions without a fee take turns by origin (a peer, or this node's API): each origin
// gets as many bytes into blocks as any other. If a peer floods the pool, its own
// transactions are mined last and dropped first.
//
// A Pool has no clock, reads no disk, and checks no signatures.
package mempool

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Config limits what a pool keeps. A field that is zero has its default.
type Config struct {
	MaxBytes     uint64 // of memory for all transactions; 64 MiB
	MaxPerSender uint64 // transactions, and nonces from the account's next; 64
	MinFee       uint64 // units for each 1,000 bytes begun; 0 accepts transactions without a fee

	// CheckOrder returns why an order to the register cannot be executed at the tip, although
	// it is its sender's next transaction. It is nil on chains without validators.
	CheckOrder func(*chain.Transaction) error
}

// Shares of MaxBytes. Of the share for transactions without a fee, one peer gets an eighth.
func (c *Config) maxWaiting() uint64        { return c.MaxBytes / 8 }
func (c *Config) maxZeroFee() uint64        { return c.MaxBytes / 4 }
func (c *Config) maxZeroFeePerPeer() uint64 { return c.maxZeroFee() / 8 }

// maxAge is how long a transaction may wait.
const maxAge = 3 * time.Hour

// Pool holds the transactions that wait for a block. It is safe for concurrent use.
type Pool struct {
	mu      sync.RWMutex // guards all fields
	cfg     Config
	senders map[chain.Address]*sender
	ids     map[chain.Hash]*entry
	origins map[chain.Source]*origin

	best         queue[*sender]      // those with a ready transaction, best first
	worst        queue[*sender]      // all, by the end of their list, worst first
	worstZeroFee queue[*sender]      // those whose last transaction has no fee, worst first
	ages         queue[*entry]       // oldest first
	orders       map[*entry]struct{} // to the register, if there is one

	minRate minFeeRate
	removed *lru.Cache[chain.Hash, Removal]
	added   []chain.Hash // a ring of the last keptAdded ids that entered the pool
	entered uint64       // how many ever did
	seq     uint64

	bytes   uint64 // of canonical form
	memory  uint64 // sum of cost
	waiting uint64 // part of memory: behind a gap
	zeroFee uint64 // part of memory: without a fee
	served  uint64 // bytes without a fee that all blocks took, divided by the number of origins
}

// How many ids the pool remembers.
const (
	keptRemoved = 8192
	keptAdded   = 8192
)

// New returns an empty pool.
func New(cfg Config) *Pool {
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, 64<<20)
	cfg.MaxPerSender = cmp.Or(cfg.MaxPerSender, 64)
	removed, err := lru.New[chain.Hash, Removal](keptRemoved)
	if err != nil {
		panic(err) // the size is not positive
	}
	worseEnd := func(a, b *sender) bool { return b.last.before(a.last) }
	return &Pool{
		cfg:     cfg,
		senders: map[chain.Address]*sender{},
		ids:     map[chain.Hash]*entry{},
		origins: map[chain.Source]*origin{},
		orders:  map[*entry]struct{}{},
		removed: removed,
		added:   make([]chain.Hash, keptAdded),
		best: queue[*sender]{
			less:  func(a, b *sender) bool { return a.packages[0].before(b.packages[0].key) },
			index: func(s *sender) *int { return &s.bestAt },
		},
		worst:        queue[*sender]{less: worseEnd, index: func(s *sender) *int { return &s.worstAt }},
		worstZeroFee: queue[*sender]{less: worseEnd, index: func(s *sender) *int { return &s.worstZeroFeeAt }},
		ages: queue[*entry]{
			less:  func(a, b *entry) bool { return a.seen.Before(b.seen) },
			index: func(e *entry) *int { return &e.ageAt },
		},
	}
}

// entryOverhead is what a small transaction costs in memory beside its canonical bytes and
// its data. TestMemoryStaysWithinTheCap measures it.
const entryOverhead = 1024

// Entry is a transaction in the pool.
type Entry struct {
	Transaction *chain.Transaction
	Seen        time.Time    // when it came first
	Source      chain.Source // from whom it came first; zero after a reorg
	Waiting     bool         // behind a gap in its sender's nonces: it cannot be mined or relayed yet
}

// entry is an Entry with its places in the pool.
type entry struct {
	tx      *chain.Transaction
	seen    time.Time
	origin  *origin
	sender  *sender
	seq     uint64 // order of arrival; no two are equal
	turn    uint64 // order among transactions without a fee; 0 if it has one
	cost    uint64 // bytes of memory
	rate    float64
	ageAt   int  // index in Pool.ages
	waiting bool // set by refresh
	shared  bool // tx is verified, so more than one block may hold it
}

func (e *entry) export() Entry { return Entry{e.tx, e.seen, e.origin.source, e.waiting} }

// origin counts the transactions from one source. What a peer published and what this node
// fetched from its pool are two origins, so that a flood that the peer published does not
// hold up the others' transactions in its pool.
type origin struct {
	source  chain.Source
	entries int
	zeroFee uint64 // bytes of memory of the entries without a fee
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
	o := p.origins[src]
	if o == nil {
		o = &origin{source: src}
	}
	e := &entry{
		tx: tx, seen: seen, origin: o, sender: s, seq: p.seq, cost: costOf(tx),
		rate: rateOf(tx.Fee, uint64(len(tx.Raw()))), ageAt: -1,
	}
	if tx.Fee == 0 {
		e.turn = p.served + o.zeroFee + e.cost
	}
	return e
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
	}
	p.count(e, 1)
}

// unlink removes e. The caller calls refresh(e.sender) next.
func (p *Pool) unlink(e *entry) {
	s := e.sender
	at, _ := s.find(e.tx.Nonce)
	s.list = slices.Delete(s.list, at, at+1)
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
	p.bytes += uint64(by * len(e.tx.Raw()))
	p.memory += cost
	if e.waiting {
		p.waiting += cost
	}
	if e.tx.Fee == 0 {
		p.zeroFee += cost
		e.origin.zeroFee += cost
	}
}

// refresh updates a sender's place after its list or account changed, and returns the
// entries whose gap has closed.
func (p *Pool) refresh(s *sender) (unblocked []*entry) {
	s.order()
	for i, e := range s.list {
		switch waits := i >= s.ready; {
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
	p.worstZeroFee.set(s, len(s.list) > 0 && s.list[len(s.list)-1].tx.Fee == 0)
	if len(s.list) == 0 {
		delete(p.senders, s.address)
	}
	return unblocked
}

// evict removes entries from the back of the order until the limits hold, and those without
// a fee take at most zeroFee bytes. It fails if the next one to remove would be newcomer.
// top is a rate just above the best that was removed.
func (p *Pool) evict(newcomer *entry, zeroFee uint64) (out []*entry, top float64, ok bool) {
	for {
		full := p.memory > p.cfg.MaxBytes || p.waiting > p.cfg.maxWaiting()
		if !full && p.zeroFee <= zeroFee {
			return out, top, true
		}
		from := p.worst.items
		if !full {
			from = p.worstZeroFee.items
		}
		if len(from) == 0 {
			return out, top, false
		}
		s := from[0]
		e := s.list[len(s.list)-1]
		if e == newcomer {
			return out, top, false
		}
		if full && !e.waiting {
			top = max(top, s.last.rate+rateStep)
		}
		p.unlink(e)
		p.refresh(s)
		out = append(out, e)
	}
}

// enforceLimits evicts what is too much, and returns it.
func (p *Pool) enforceLimits(now time.Time) []*chain.Transaction {
	out, top, _ := p.evict(nil, math.MaxUint64)
	if top > 0 {
		p.minRate.raise(top, now)
	}
	return p.noteRemoved(out, Removal{Reason: RemovedEvicted})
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

// Step is one block that leaves or joins the best chain, with the changes of accounts that
// its execution made.
type Step struct {
	Revert bool
	Block  *chain.Block
	Diff   chain.Diff
}

// TipUpdate is what a change of the best chain did to the pool.
type TipUpdate struct {
	Restored  []*chain.Transaction // of reverted blocks, and can be mined again: others may lack them
	Unblocked []*chain.Transaction // waited for a nonce that is used now: relay them
	Dropped   []*chain.Transaction // no longer valid, or no space
}

// slot is what only one transaction of a chain can have.
type slot struct {
	from  chain.Address
	nonce uint64
}

// netChange is the net effect of a sequence of steps.
type netChange struct {
	accounts map[chain.Address]chain.Account // at the new tip
	mined    map[slot]chain.Hash             // transactions of the blocks that joined
	reverted map[chain.Hash]*chain.Transaction
}

func sum(steps []Step) netChange {
	accounts, txs := 0, 0 // as many as the largest block has
	for _, step := range steps {
		accounts, txs = max(accounts, len(step.Diff)), max(txs, len(step.Block.Transactions))
	}
	c := netChange{
		accounts: make(map[chain.Address]chain.Account, accounts),
		mined:    make(map[slot]chain.Hash, txs),
		reverted: map[chain.Hash]*chain.Transaction{},
	}
	for _, step := range steps {
		for _, d := range step.Diff {
			if step.Revert {
				c.accounts[d.Address] = d.Old
			} else {
				c.accounts[d.Address] = d.New
			}
		}
		for _, tx := range step.Block.Transactions {
			if step.Revert {
				delete(c.mined, slot{tx.From, tx.Nonce})
				c.reverted[tx.ID()] = tx
			} else {
				c.mined[slot{tx.From, tx.Nonce}] = tx.ID()
				delete(c.reverted, tx.ID())
			}
		}
	}
	return c
}

// UpdateTip updates the pool after a change of the best chain: first the reverted blocks from
// the tip down, then the new ones upwards. It removes mined transactions, others with the
// same nonces, and those that their sender's balance no longer pays for. It adds reverted
// transactions that were not mined again and are still valid, whatever the minimum fee and
// the limits per sender. Of orders, it removes those that the register no longer accepts.
func (p *Pool) UpdateTip(steps []Step, now time.Time) TipUpdate {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := sum(steps)
	var result TipUpdate
	zeroFee, origins := p.zeroFee, uint64(0)
	for _, o := range p.origins {
		if o.zeroFee > 0 {
			origins++
		}
	}
	touched := p.updateAccounts(c, &result)
	p.served += (zeroFee - p.zeroFee) / max(1, origins)
	restored := p.restoreReverted(c, touched, now, &result)
	result.Dropped = append(result.Dropped, p.dropOrders(touched)...)
	var unblocked []*entry
	for _, a := range slices.Sorted(maps.Keys(touched)) {
		result.Dropped = append(result.Dropped, p.dropUnpaid(touched[a])...)
		unblocked = append(unblocked, p.refresh(touched[a])...)
	}
	result.Dropped = append(result.Dropped, p.enforceLimits(now)...)
	result.Unblocked = p.present(unblocked)
	result.Restored = p.present(slices.DeleteFunc(restored, func(e *entry) bool { return e.waiting }))
	for _, tx := range result.Restored {
		p.noteAdded(tx.ID())
	}
	return result
}

// updateAccounts gives the senders in the pool their new accounts, and removes transactions
// whose nonces are used. It returns the senders to refresh.
func (p *Pool) updateAccounts(c netChange, result *TipUpdate) map[chain.Address]*sender {
	touched := make(map[chain.Address]*sender, min(len(c.accounts), len(p.senders)))
	for a, acc := range c.accounts {
		s := p.senders[a]
		if s == nil {
			continue
		}
		touched[a] = s
		s.account = acc
		for len(s.list) > 0 && s.list[0].tx.Nonce < acc.Nonce {
			tx := s.list[0].tx
			p.unlink(s.list[0])
			if by := c.mined[slot{a, tx.Nonce}]; by != tx.ID() {
				result.Dropped = append(result.Dropped, tx)
				p.removed.Add(tx.ID(), Removal{Reason: RemovedReplaced, By: by})
			}
		}
	}
	return touched
}

// restoreReverted adds reverted transactions that were not mined again, as copies, because
// their bytes are parts of blocks. It adds their senders to those to refresh.
func (p *Pool) restoreReverted(c netChange, touched map[chain.Address]*sender, now time.Time, result *TipUpdate) []*entry {
	reverted := slices.SortedFunc(maps.Values(c.reverted), func(a, b *chain.Transaction) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Nonce, b.Nonce))
	})
	var restored []*entry
	for _, tx := range reverted {
		s := p.senders[tx.From]
		if s == nil {
			s = newSender(tx.From, c.accounts[tx.From])
		}
		touched[tx.From] = s
		by, replaced := c.mined[slot{tx.From, tx.Nonce}]
		if e := s.at(tx.Nonce); e != nil {
			by, replaced = e.tx.ID(), true
		}
		if replaced || tx.Nonce < s.account.Nonce {
			result.Dropped = append(result.Dropped, tx)
			p.removed.Add(tx.ID(), Removal{Reason: RemovedReplaced, By: by})
			continue
		}
		e := p.newEntry(s, chain.NewTransaction(*tx), chain.Source{}, now)
		p.link(e)
		restored = append(restored, e)
	}
	return restored
}

// dropUnpaid removes the transactions that the sender's balance does not pay for, in the
// order of their nonces. Later ones then wait.
func (p *Pool) dropUnpaid(s *sender) []*chain.Transaction {
	var out []*entry
	left := spendable(s.account.Balance)
	for _, e := range s.list {
		if !left.pay(e.tx) {
			out = append(out, e)
		}
	}
	for _, e := range out {
		p.unlink(e)
	}
	return p.noteRemoved(out, Removal{Reason: RemovedInvalid})
}

func (c *Config) isOrder(tx *chain.Transaction) bool {
	return c.CheckOrder != nil && tx.To == chain.RegisterAddress
}

// checkOrder checks an order if it is the sender's next transaction. What later ones need can
// still happen: they are checked when their turn comes.
func (c *Config) checkOrder(s *sender, tx *chain.Transaction) error {
	if !c.isOrder(tx) || tx.Nonce != s.account.Nonce {
		return nil
	}
	return c.CheckOrder(tx)
}

// dropOrders removes the orders that would be next and cannot be executed. Later transactions
// of their senders then wait. It adds the senders to those to refresh.
func (p *Pool) dropOrders(touched map[chain.Address]*sender) (out []*chain.Transaction) {
	for e := range p.orders {
		if err := p.cfg.checkOrder(e.sender, e.tx); errors.Is(err, chain.ErrInvalidState) {
			p.unlink(e)
			touched[e.sender.address] = e.sender
			p.removed.Add(e.tx.ID(), Removal{Reason: RemovedInvalid, Why: err.Error()})
			out = append(out, e.tx)
		}
	}
	return out
}

// RemovalReason is why a transaction left the pool, other than into a block.
type RemovalReason string

// The reasons.
const (
	RemovedReplaced RemovalReason = "replaced" // another transaction has its sender and nonce
	RemovedExpired  RemovalReason = "expired"  // it waited too long
	RemovedEvicted  RemovalReason = "evicted"  // the pool was full
	RemovedInvalid  RemovalReason = "invalid"  // its sender's balance no longer pays for it, or the register no longer accepts it
)

// Removal is what happened to a transaction.
type Removal struct {
	Reason RemovalReason
	By     chain.Hash // of RemovedReplaced: the other transaction, if it is known
	Why    string     // of RemovedInvalid: what the register says of an order; "" if the balance is too low
}

// Removal returns why a transaction left lately. It may be in a block after all, so look
// there first.
func (p *Pool) Removal(id chain.Hash) (Removal, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.ids[id] != nil {
		return Removal{}, false
	}
	return p.removed.Peek(id)
}

// Expire removes the transactions that have waited for maxAge, and returns all that were
// removed: the later ones of their senders now wait, and there is less space for those.
func (p *Pool) Expire(now time.Time) []*chain.Transaction {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []*entry
	for len(p.ages.items) > 0 && now.Sub(p.ages.items[0].seen) >= maxAge {
		e := p.ages.items[0]
		p.unlink(e)
		p.refresh(e.sender)
		out = append(out, e)
	}
	return append(p.noteRemoved(out, Removal{Reason: RemovedExpired}), p.enforceLimits(now)...)
}

// ExpiresSoon reports whether an entry has less than a sixth of its time left. It is then not
// offered to peers: one that got it earlier may have dropped and forgotten it, and would
// take it for a new one.
func (e Entry) ExpiresSoon(now time.Time) bool {
	return now.Sub(e.Seen) > maxAge-maxAge/6
}

// Len returns the number of transactions.
func (p *Pool) Len() int {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return len(p.ids)
}

// Bytes returns the sum of the transactions' canonical sizes.
func (p *Pool) Bytes() uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.bytes
}

// Has reports whether a transaction is in the pool.
func (p *Pool) Has(id chain.Hash) bool {
	_, ok := p.Get(id)
	return ok
}

// Get returns a transaction of the pool.
func (p *Pool) Get(id chain.Hash) (Entry, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if e := p.ids[id]; e != nil {
		return e.export(), true
	}
	return Entry{}, false
}

// IDs returns the ids of all transactions, in no order.
func (p *Pool) IDs() []chain.Hash {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return slices.AppendSeq(make([]chain.Hash, 0, len(p.ids)), maps.Keys(p.ids))
}

// Verified returns the pool's transaction with this id for use in a block, or nil. Its
// signature was checked.
func (p *Pool) Verified(id chain.Hash) *chain.Transaction {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if e := p.ids[id]; e != nil && e.shared {
		return e.tx
	}
	return nil
}

// Sender returns how many transactions of an address are in the pool, and the first nonce
// that neither the chain nor a transaction that could be mined uses. account is the
// address's at the tip.
func (p *Pool) Sender(a chain.Address, account chain.Account) (count int, nextNonce uint64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if s := p.senders[a]; s != nil {
		return len(s.list), s.nextNonce()
	}
	return 0, account.Nonce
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
