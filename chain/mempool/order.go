package mempool

import (
	"cmp"
	"container/heap"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// key is a position in the pool's order.
type key struct {
	waiting  bool
	priority uint64  // 0: none
	rate     float64 // units per byte
	turn     uint64  // the latest up to here
	arrival  uint64  // the latest up to here
}

func (k key) before(o key) bool {
	if k.waiting != o.waiting {
		return o.waiting
	}
	if k.priority != o.priority {
		return k.priority > o.priority
	}
	return cmp.Or(cmp.Compare(o.rate, k.rate), cmp.Compare(k.turn, o.turn), cmp.Compare(k.arrival, o.arrival)) < 0
}

// sender holds the transactions of one address.
type sender struct {
	address  chain.Address
	account  chain.Account // at the tip
	list     []*entry      // by nonce, none below account.Nonce
	spent    uint64        // what the list takes from the balance; it may wrap round only while a reorg is being applied
	ready    int           // list[:ready] have no gap before them; the others wait
	packages []feePackage  // of list[:ready], best first
	last     key           // of the end of the list

	priorityOrders int // how many of its orders have priority; known while the list has an order
	priority       int // list[:priority] go before other transactions

	// Indexes in the queues of Pool; −1: not in it.
	bestAt, worstAt, worstZeroFeeAt int
}

// feePackage is a run of a sender's ready entries that pays a higher rate together than any
// shorter run from its start. The packages of a sender have falling rates. Before them, the
// entries with priority form one package.
type feePackage struct {
	key
	from, to  int // list[from:to]
	fee, size uint64
}

func newSender(a chain.Address, acc chain.Account) *sender {
	return &sender{address: a, account: acc, bestAt: -1, worstAt: -1, worstZeroFeeAt: -1}
}

// find returns the index of a nonce in the list, or where it would be.
func (s *sender) find(nonce uint64) (int, bool) {
	if n := len(s.list); n == 0 || s.list[n-1].tx.Nonce < nonce { // where new transactions go
		return n, false
	} else if s.list[0].tx.Nonce == nonce { // where blocks take them
		return 0, true
	}
	return slices.BinarySearchFunc(s.list, nonce, func(e *entry, n uint64) int { return cmp.Compare(e.tx.Nonce, n) })
}

// at returns the entry with a nonce, or nil.
func (s *sender) at(nonce uint64) *entry {
	if i, ok := s.find(nonce); ok {
		return s.list[i]
	}
	return nil
}

// nextNonce returns the first nonce that no ready entry uses.
func (s *sender) nextNonce() uint64 { return s.account.Nonce + uint64(s.ready) }

// order computes ready, packages and last from list and account.
func (s *sender) order() {
	s.ready, s.packages = 0, s.packages[:0]
	s.orderRest()
}

// orderRest is order for a list whose ready entries have not changed.
func (s *sender) orderRest() {
	for s.ready < len(s.list) && s.list[s.ready].tx.Nonce == s.nextNonce() {
		s.extend()
	}
	for i, e := range s.list[s.ready:] {
		if i == 0 {
			s.last = key{true, 0, e.rate, e.turn, e.seq}
		}
		s.last = key{true, 0, min(s.last.rate, e.rate), max(s.last.turn, e.turn), max(s.last.arrival, e.seq)}
	}
}

// extend makes the entry after the ready ones ready too.
func (s *sender) extend() {
	i, e := s.ready, s.list[s.ready]
	s.ready++
	if e.fee == 0 { // a sender has one share, however many origins bring its transactions
		var turn uint64 // the latest before e
		if n := len(s.packages); n > 0 {
			turn = s.packages[n-1].turn
		}
		e.turn = max(e.turn, turn+e.cost)
	}
	next := feePackage{key{false, 0, e.rate, e.turn, e.seq}, i, i + 1, e.fee, uint64(len(e.tx.Raw()))}
	for n := len(s.packages); n > 0 && (i < s.priority || s.packages[n-1].priority == 0 && next.rate > s.packages[n-1].rate); n-- {
		next = s.packages[n-1].join(next)
		s.packages = s.packages[:n-1]
	}
	if i < s.priority {
		next.priority = priorityOf(next.size)
	}
	if n := len(s.packages); n > 0 {
		next.turn, next.arrival = max(next.turn, s.packages[n-1].turn), max(next.arrival, s.packages[n-1].arrival)
	}
	s.packages = append(s.packages, next)
	s.last = next.key
}

func (c feePackage) join(next feePackage) feePackage {
	c.to = next.to
	c.fee += next.fee
	c.size += next.size
	c.rate = rateOf(c.fee, c.size)
	c.turn, c.arrival = max(c.turn, next.turn), max(c.arrival, next.arrival)
	return c
}

// spendable is what is left of a balance while it pays one transaction after another.
type spendable uint64

// pay subtracts a transaction's amount and fee. It returns false if there is too little.
func (left *spendable) pay(tx *chain.Transaction) bool {
	if tx.Amount > canonical.MaxInteger || tx.Fee > canonical.MaxInteger || tx.Amount+tx.Fee > uint64(*left) {
		return false
	}
	*left -= spendable(debitOf(tx))
	return true
}

// debitOf returns what a transaction takes from its sender's balance.
func debitOf(tx *chain.Transaction) uint64 {
	if tx.To == tx.From || tx.To == "" {
		return tx.Fee
	}
	return tx.Fee + tx.Amount
}

// checkBalance checks that the balance pays for all entries and tx, which replaces the one
// with its nonce. Its error matches chain.ErrInvalidState.
func (s *sender) checkBalance(tx *chain.Transaction) error {
	if tx.Amount == 0 && tx.Fee == 0 {
		return nil
	}
	at, taken := s.find(tx.Nonce)
	later := s.list[at:]
	if taken {
		later = later[1:]
	}
	earlier := s.spent // A new transaction usually goes to the end, and then the list is not read.
	for _, e := range s.list[at:] {
		earlier -= debitOf(e.tx)
	}
	left := spendable(s.account.Balance - earlier) // there is enough, or those entries would not be here
	ok := left.pay(tx)
	for _, e := range later {
		ok = ok && left.pay(e.tx)
	}
	if ok {
		return nil
	}
	return lowBalance(tx, s.account.Balance, earlier, later)
}

// lowBalance returns the refusal of tx, whose terms add up to more than the balance. earlier is what the transactions
// before tx take. A payment to oneself needs its amount when it is executed, and leaves that amount to the later ones.
func lowBalance(tx *chain.Transaction, balance, earlier uint64, later []*entry) error {
	taken := earlier
	pending := earlier // what the other transactions need
	for _, e := range later {
		pending = max(pending, taken+e.tx.Amount+e.tx.Fee)
		taken += debitOf(e.tx)
	}
	want := fmt.Sprintf("amount %d + fee %d", tx.Amount, tx.Fee)
	returnsAmount := debitOf(tx) != tx.Amount+tx.Fee
	if returnsAmount {
		left := spendable(balance - earlier)
		if left.pay(tx) { // Only a later one fails.
			want = fmt.Sprintf("fee %d", tx.Fee)
		} else {
			pending = earlier
		}
	}
	if pending > 0 {
		want += fmt.Sprintf(" + %d pending", pending)
	}
	return chain.InvalidState(chain.RuleBalance, want, balance)
}

// walk visits the packages of the pool, best first, in O(log n) for each. The pool must not
// change meanwhile.
type walk struct {
	heap []*sender // Pool.best
	open queue[candidate]
}

// candidate is a package that may be the next.
type candidate struct {
	feePackage
	sender *sender
	number int // of the package
	node   int // index in heap, whose children come after it; −1 if they did
}

func newWalk(best []*sender) *walk {
	w := &walk{heap: best}
	w.open.less = func(a, b candidate) bool { return a.before(b.key) }
	w.push(0)
	return w
}

func (w *walk) push(node int) {
	if node < len(w.heap) {
		s := w.heap[node]
		heap.Push(&w.open, candidate{s.packages[0], s, 0, node})
	}
}

// next returns the best package that is left. The next one of its sender comes only after a
// call of more.
func (w *walk) next() (candidate, bool) {
	if len(w.open.items) == 0 {
		return candidate{}, false
	}
	c := w.open.pop()
	if c.node >= 0 {
		w.push(2*c.node + 1)
		w.push(2*c.node + 2)
	}
	return c, true
}

func (w *walk) more(c candidate) {
	if i := c.number + 1; i < len(c.sender.packages) {
		w.open.push(candidate{c.sender.packages[i], c.sender, i, -1})
	}
}

// demote returns the rest of a package to the walk, without priority.
func (w *walk) demote(c candidate, taken int) {
	c.priority, c.from, c.node = 0, c.from+taken, -1
	heap.Push(&w.open, c)
}

func (c candidate) entries() []*entry { return c.sender.list[c.from:c.to] }

// Entries returns the first limit transactions in the pool's order. Those that wait behind a
// gap come last.
func (p *Pool) Entries(limit int) []Entry {
	p.mu.RLock()
	defer p.mu.RUnlock()
	limit = min(limit, len(p.ids))
	list := make([]Entry, 0, max(limit, 0))
	add := func(entries []*entry) {
		for _, e := range entries[:min(len(entries), limit-len(list))] {
			list = append(list, e.export())
		}
	}
	w := newWalk(p.best.items)
	for len(list) < limit {
		c, ok := w.next()
		if !ok {
			break
		}
		add(c.entries())
		w.more(c)
	}
	if len(list) < limit {
		var waiting []*sender
		for _, s := range p.senders {
			if s.ready < len(s.list) {
				waiting = append(waiting, s)
			}
		}
		slices.SortFunc(waiting, func(a, b *sender) int {
			if a.last.before(b.last) {
				return -1
			}
			return 1
		})
		for _, s := range waiting {
			add(s.list[s.ready:])
		}
	}
	return list
}

// Position returns how many transactions would be mined before this one. It returns false if
// the transaction is not in the pool or waits behind a gap. The whole backlog has the position
// after those in memory.
func (p *Pool) Position(id chain.Hash) (int, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if q := p.backlog.ids[id]; q != nil && !q.gap {
		return len(p.ids), true
	}
	e := p.ids[id]
	if e == nil || e.waiting {
		return 0, false
	}
	at, _ := e.sender.find(e.tx.Nonce)
	own := slices.IndexFunc(e.sender.packages, func(c feePackage) bool { return at < c.to })
	k, n := e.sender.packages[own].key, at
	for _, s := range p.best.items {
		if s == e.sender {
			continue
		}
		for _, c := range s.packages {
			if k.before(c.key) {
				break
			}
			n += c.to - c.from
		}
	}
	return n, true
}

// queue is a heap whose items may know their index in it. The least comes first.
type queue[T any] struct {
	items []T
	less  func(a, b T) bool
	index func(T) *int // nil if items do not know it
}

func (q *queue[T]) Len() int           { return len(q.items) }
func (q *queue[T]) Less(i, j int) bool { return q.less(q.items[i], q.items[j]) }

func (q *queue[T]) Swap(i, j int) {
	q.items[i], q.items[j] = q.items[j], q.items[i]
	q.setIndex(i, i)
	q.setIndex(j, j)
}

func (q *queue[T]) setIndex(i, to int) {
	if q.index != nil {
		*q.index(q.items[i]) = to
	}
}

// Push implements heap.Interface.
func (q *queue[T]) Push(x any) {
	q.items = append(q.items, x.(T))
	q.setIndex(len(q.items)-1, len(q.items)-1)
}

// Pop implements heap.Interface.
func (q *queue[T]) Pop() any {
	last := len(q.items) - 1
	x := q.items[last]
	q.setIndex(last, -1)
	clear(q.items[last:])
	q.items = q.items[:last]
	return x
}

// push is heap.Push without a copy of x on the heap.
func (q *queue[T]) push(x T) {
	q.items = append(q.items, x)
	q.setIndex(len(q.items)-1, len(q.items)-1)
	heap.Fix(q, len(q.items)-1)
}

// pop is heap.Pop, likewise.
func (q *queue[T]) pop() T {
	x, last := q.items[0], len(q.items)-1
	q.Swap(0, last)
	q.setIndex(last, -1)
	clear(q.items[last:])
	if q.items = q.items[:last]; last > 0 {
		heap.Fix(q, 0)
	}
	return x
}

// set adds x, moves it to its new place, or removes it. Items must know their index.
func (q *queue[T]) set(x T, in bool) {
	switch at := *q.index(x); {
	case in && at < 0:
		heap.Push(q, x)
	case in:
		heap.Fix(q, at)
	case at >= 0:
		heap.Remove(q, at)
	}
}
