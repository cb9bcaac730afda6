package mempool

import (
	"crypto/sha256"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

var (
	start = time.UnixMilli(1_800_000_000_000)
	api   = chain.Source{Origin: chain.FromAPI}
)

func gossip(peer string) chain.Source { return chain.Source{Origin: chain.FromGossip, Peer: peer} }

// senderAddress returns the address of a sender by number.
func senderAddress(n int) chain.Address {
	key := sha256.Sum256(fmt.Append(nil, "sender ", n))
	return chain.AddressOf(key[:])
}

// pays returns an unsigned transaction of amount 0. The pool does not check signatures.
func pays(from chain.Address, nonce, fee uint64) *chain.Transaction {
	return chain.NewTransaction(chain.Transaction{From: from, Nonce: nonce, Fee: fee})
}

func rich(nonce uint64) chain.Account { return chain.Account{Balance: 1 << 50, Nonce: nonce} }

// overlay returns an Overlay of a chain without validators.
func overlay(accounts chain.Accounts) *chain.Overlay { return (&chain.Rules{}).NewOverlay(accounts, 1) }

func mustAdd(t testing.TB, p *Pool, tx *chain.Transaction, acc chain.Account) Added {
	t.Helper()
	added, err := p.Add(tx, api, acc, start)
	if err != nil {
		t.Fatalf("add nonce %d fee %d: %v", tx.Nonce, tx.Fee, err)
	}
	check(t, p)
	return added
}

// fatal is the common part of testing.TB and rapid.T.
type fatal interface {
	Helper()
	Fatalf(format string, args ...any)
}

// check checks the invariants of a pool.
func check(t fatal, p *Pool) {
	t.Helper()
	var bytes, memory, waiting, zeroFee uint64
	count, ready := 0, 0
	origins := map[chain.Source]origin{}
	for a, s := range p.senders {
		if s.address != a || len(s.list) == 0 {
			t.Fatalf("sender %s: kept as %s with %d entries", s.address, a, len(s.list))
		}
		checkSender(t, s)
		if got := p.worst.items[s.worstAt]; got != s {
			t.Fatalf("sender %s: index %d in worst belongs to another sender", a, s.worstAt)
		}
		if (s.bestAt >= 0) != (s.ready > 0) || s.bestAt >= 0 && p.best.items[s.bestAt] != s {
			t.Fatalf("sender %s: %d ready, index %d in best", a, s.ready, s.bestAt)
		}
		if s.ready > 0 {
			ready++
		}
		if free := s.list[len(s.list)-1].tx.Fee == 0 && s.priority < len(s.list); free != (s.worstZeroFeeAt >= 0) || free && p.worstZeroFee.items[s.worstZeroFeeAt] != s {
			t.Fatalf("sender %s: index %d in worstZeroFee", a, s.worstZeroFeeAt)
		}
		for _, e := range s.list {
			if p.ids[e.tx.ID()] != e || p.ages.items[e.ageAt] != e || p.origins[e.origin.source] != e.origin {
				t.Fatalf("entry %s: index, age or origin does not lead back to it", e.tx.ID())
			}
			count++
			bytes += uint64(len(e.tx.Raw()))
			memory += e.cost
			o := origins[e.origin.source]
			o.entries++
			if e.waiting {
				waiting += e.cost
			}
			if e.tx.Fee == 0 {
				zeroFee += e.cost
				o.zeroFee += e.cost
			}
			origins[e.origin.source] = o
		}
	}
	if want, got := (numbers{count, bytes, memory, waiting, zeroFee}), numbersOf(p); got != want {
		t.Fatalf("want %+v, got %+v", want, got)
	}
	if memory > p.cfg.MaxBytes || waiting > p.cfg.maxWaiting() {
		t.Fatalf("over a limit: %+v", numbersOf(p))
	}
	if len(p.ages.items) != count || len(p.worst.items) != len(p.senders) || len(p.best.items) != ready || len(p.origins) != len(origins) {
		t.Fatalf("stale index entries: %d ages for %d, %d worst for %d, %d best for %d, %d origins for %d", len(p.ages.items), count, len(p.worst.items), len(p.senders), len(p.best.items), ready, len(p.origins), len(origins))
	}
	for source, o := range origins {
		if got := p.origins[source]; got.entries != o.entries || got.zeroFee != o.zeroFee {
			t.Fatalf("origin %v: want %+v, got %+v", source, o, *got)
		}
		var sum origin
		for _, s := range p.origins[source].shares {
			sum.zeroFee += s.cost
			sum.countSender(s, 1)
		}
		if got := p.origins[source]; got.zeroFee != sum.zeroFee || got.single != sum.single || got.busy != sum.busy {
			t.Fatalf("origin %v: its shares add up to %+v, got %+v", source, sum, *got)
		}
	}
	checkOrder(t, p)
	checkBacklog(t, p)
}

// numbers are the counters of a pool.
type numbers struct {
	transactions                    int
	bytes, memory, waiting, zeroFee uint64
}

func numbersOf(p *Pool) numbers {
	return numbers{p.Len() - len(p.backlog.ids), p.Bytes() - p.backlog.bytes, p.memory, p.waiting, p.zeroFee}
}

func checkSender(t fatal, s *sender) {
	t.Helper()
	left := spendable(s.account.Balance)
	for i, e := range s.list {
		if e.sender != s || e.tx.From != s.address || e.tx.Nonce < s.account.Nonce || i > 0 && e.tx.Nonce <= s.list[i-1].tx.Nonce {
			t.Fatalf("sender %s: entry %d out of order", s.address, i)
		}
		if inLine := e.tx.Nonce == s.account.Nonce+uint64(i); inLine != (i < s.ready) || e.waiting == inLine {
			t.Fatalf("sender %s: nonce %d at %d after account %d: ready %d, waiting %v", s.address, e.tx.Nonce, i, s.account.Nonce, s.ready, e.waiting)
		}
		if !left.pay(e.tx) {
			t.Fatalf("sender %s: balance %d does not pay for entry %d", s.address, s.account.Balance, i)
		}
	}
	if want := s.account.Balance - uint64(left); s.spent != want {
		t.Fatalf("sender %s: its entries take %d, but the kept sum is %d", s.address, want, s.spent)
	}
	at := 0
	for i, c := range s.packages {
		if c.from != at || c.to <= c.from || i > 0 && s.packages[i-1].priority == 0 && s.packages[i-1].rate < c.rate {
			t.Fatalf("sender %s: package %d of %v", s.address, i, s.packages)
		}
		at = c.to
	}
	if at != s.ready {
		t.Fatalf("sender %s: packages end at %d, ready %d", s.address, at, s.ready)
	}
}

// checkOrder checks that Pending returns one order, that Position agrees with it, and that its
// last transaction is evicted first.
func checkOrder(t fatal, p *Pool) {
	t.Helper()
	n := 0
	nonces := map[chain.Address]uint64{}
	waits := false
	for i, e := range p.Entries(math.MaxInt) {
		tx := e.Transaction
		if i != n {
			t.Fatalf("position %d after %d", i, n-1)
		}
		n++
		if last, ok := nonces[tx.From]; ok && tx.Nonce <= last {
			t.Fatalf("position %d: nonce %d after %d", i, tx.Nonce, last)
		}
		nonces[tx.From] = tx.Nonce
		if waits && !e.Waiting {
			t.Fatalf("position %d is ready, after one that waits", i)
		}
		waits = waits || e.Waiting
		if got, ok := p.Position(tx.ID()); ok == e.Waiting || ok && got != i {
			t.Fatalf("position %d (waiting %v): got %d, %v from Position", i, e.Waiting, got, ok)
		}
		if i == len(p.ids)-1 && p.worst.items[0].address != tx.From {
			t.Fatalf("want the last of the order evicted first")
		}
	}
	if n != len(p.ids) {
		t.Fatalf("the order has %d of %d", n, p.Len())
	}
}
