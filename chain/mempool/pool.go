// Package mempool holds the transactions that wait for a block, in memory.
//
// All of them have one order: first those that could be mined now, by what a miner earns
// per byte, then those that wait behind a gap in their sender's nonces. Templates are
// filled from the front, and a full pool drops from the back. Transactions of one sender
// are in the order of their nonces, and in packages that are worth most when they are mined
// together, so that a high fee also pays for the transactions before it. Orders of
// validators go before all others, within limits.
//
// Transactions without a fee take turns by origin (a peer, or this node's API): each origin
// gets as many bytes into blocks as any other. If a peer floods the pool, its own
// transactions are mined last and dropped first. The senders of one origin take turns likewise.
//
// On a chain with organisations, they take the turns, and fees count for nothing.
//
// A reorg can revert more than a pool holds. With Config.Load, the rest waits on the caller's
// disk as a backlog, and moves into memory as blocks make space.
//
// A Pool has no clock, reads no disk itself, and checks no signatures.
//
// The API of this package may change in any release.
package mempool

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// Config limits what a pool keeps. A field that is zero has its default.
type Config struct {
	MaxBytes     uint64 // of memory for all transactions; 64 MiB
	MaxPerSender uint64 // transactions, and nonces from the account's next; 64
	MinFee       uint64 // units for each 1,000 bytes begun; 0 accepts transactions without a fee

	// CheckOrder returns why an order to the system account cannot be executed at the tip, although
	// it is its sender's next transaction. It is nil on chains without validators.
	CheckOrder func(*chain.Transaction) error
	// IsValidator reports whether an address is a validator at the tip. If it or CheckOrder is
	// nil, no order has priority.
	IsValidator func(chain.Address) bool
	// CheckWriter returns why a key with this account may not write at the tip. It is nil on chains
	// without organisations. If it is set, fees count for nothing, and organisations take turns.
	CheckWriter func(chain.Address, chain.Account) error
	// Load reads a transaction that was added or reverted, and not mined or dropped since. It must
	// be safe for concurrent use. If it is nil, there is no backlog, and a reorg evicts what does
	// not fit. The backlog counts as part of the pool, except for Entries, IDs and Select.
	Load func(id chain.Hash) (*chain.Transaction, error)
}

// Shares of MaxBytes. Of the share for transactions without a fee, one peer gets an eighth.
func (c *Config) maxWaiting() uint64        { return c.MaxBytes / 8 }
func (c *Config) maxZeroFeePerPeer() uint64 { return c.maxZeroFee() / 8 }

func (c *Config) maxZeroFee() uint64 {
	if c.hasOrganisations() {
		return c.MaxBytes
	}
	return c.MaxBytes / 4
}

// Pool holds the transactions that wait for a block. It is safe for concurrent use.
type Pool struct {
	mu      sync.RWMutex // guards all fields
	cfg     Config
	senders map[chain.Address]*sender
	ids     map[chain.Hash]*entry
	origins map[chain.Source]*origin

	best         queue[*sender]      // those with a ready transaction, best first
	worst        queue[*sender]      // all, by the end of their list, worst first
	worstZeroFee queue[*sender]      // those whose last transaction has no fee and no priority, worst first
	ages         queue[*entry]       // oldest first
	orders       map[*entry]struct{} // to the system account, if there is one

	minRate minFeeRate
	removed lru.Cache[chain.Hash, Removal]
	added   []chain.Hash // a ring of the last keptAdded ids that entered the pool
	entered uint64       // how many ever did
	seq     uint64

	// Those of removed that can be submitted again:
	droppedIDs   lru.Cache[slot, chain.Hash] // the latest for each sender and nonce
	droppedSlots lru.Cache[chain.Hash, slot]

	bytes   uint64 // of canonical form
	memory  uint64 // sum of cost
	waiting uint64 // part of memory: behind a gap
	zeroFee uint64 // part of memory: without a fee
	served  uint64 // bytes without a fee that all blocks took, divided by the number of origins
	shares  shares

	backlog         backlog
	reverted        uint64    // part of memory: reverted
	revertedZeroFee uint64    // part of reverted: without a fee
	revertedMined   time.Time // when a block last took a reverted transaction
}

// New returns an empty pool.
func New(cfg Config) *Pool {
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, 64<<20)
	cfg.MaxPerSender = cmp.Or(cfg.MaxPerSender, 64)
	removed, err := lru.New[chain.Hash, Removal](keptRemoved)
	if err != nil {
		panic(err) // the size is not positive
	}
	worseEnd := func(a, b *sender) bool { return b.last.before(a.last) }
	p := &Pool{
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
			less:  func(a, b *entry) bool { return a.since.Before(b.since) },
			index: func(e *entry) *int { return &e.ageAt },
		},
	}
	p.droppedIDs, _ = lru.New[slot, chain.Hash](keptRemoved) // The size is checked above.
	p.droppedSlots, _ = lru.New[chain.Hash, slot](keptRemoved)
	return p
}

// Len returns the number of transactions.
func (p *Pool) Len() int {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return len(p.ids) + len(p.backlog.ids)
}

// Bytes returns the sum of the transactions' canonical sizes.
func (p *Pool) Bytes() uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.bytes + p.backlog.bytes
}

// Has reports whether a transaction is in the pool.
func (p *Pool) Has(id chain.Hash) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.has(id)
}

func (p *Pool) has(id chain.Hash) bool { return p.ids[id] != nil || p.backlog.ids[id] != nil }

// Get returns a transaction of the pool.
func (p *Pool) Get(id chain.Hash) (Entry, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if e := p.ids[id]; e != nil {
		return e.export(), true
	}
	if q := p.backlog.ids[id]; q != nil {
		if tx, err := p.cfg.Load(id); err == nil {
			return Entry{Transaction: tx, Seen: q.since, Waiting: q.gap}, true
		}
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
	if q := p.backlog.senders[a]; q != nil {
		count = len(q.txs)
	}
	s := p.senderAt(a, account)
	return count + len(s.list), p.backlog.nextNonce(s)
}
