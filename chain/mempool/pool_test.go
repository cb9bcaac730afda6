package mempool

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func newModel(cfg Config, balances ...uint64) *model {
	m := &model{p: New(cfg), accounts: map[chain.Address]chain.Account{}, now: start}
	for i, b := range balances {
		m.accounts[senderAddress(i)] = chain.Account{Balance: b}
	}
	return m
}

func (m *model) mustAdd(t testing.TB, tx *chain.Transaction) Added {
	t.Helper()
	return mustAdd(t, m.p, tx, m.accounts[tx.From])
}

func TestBlockRemovesItsTransactionsAndConflictingOnes(t *testing.T) {
	m := newModel(Config{}, 0, 100, 100)
	mined, rival, next, waits := pays(senderAddress(1), 0, 1), pays(senderAddress(2), 0, 1), pays(senderAddress(2), 1, 1), pays(senderAddress(2), 3, 1)
	for _, tx := range []*chain.Transaction{mined, rival, next, waits} {
		m.mustAdd(t, tx)
	}
	foreign, gap := pays(senderAddress(2), 0, 5), pays(senderAddress(2), 2, 7)
	moved := m.p.UpdateTip([]Step{m.apply(t, []*chain.Transaction{mined, foreign})}, start)
	check(t, m.p)
	if len(moved.Dropped) != 1 || moved.Dropped[0] != rival || moved.Unblocked != nil || moved.Restored != nil {
		t.Fatalf("after the first block: %+v", moved)
	}
	if out, ok := m.p.Removal(rival.ID()); !ok || out != (Removal{Reason: RemovedReplaced, By: foreign.ID()}) {
		t.Fatalf("the removal of the conflicting one: %+v", out)
	}
	if _, ok := m.p.Removal(mined.ID()); ok || m.p.Has(mined.ID()) {
		t.Fatal("a mined transaction has a removal or is still here")
	}
	moved = m.p.UpdateTip([]Step{m.apply(t, []*chain.Transaction{next, gap})}, start)
	check(t, m.p)
	if len(moved.Unblocked) != 1 || moved.Unblocked[0] != waits || m.p.Len() != 1 {
		t.Fatalf("after the block that closes the gap: %+v", moved)
	}
}

func TestReorgRestoresValidTransactions(t *testing.T) {
	m := newModel(Config{MaxPerSender: 4}, 0, 100, 100)
	var first, second []*chain.Transaction
	for n := range uint64(4) {
		first = append(first, pays(senderAddress(1), n, 0)) // more than one sender may have without a fee
	}
	for n := range uint64(4) {
		second = append(second, pays(senderAddress(1), 4+n, 0))
	}
	spent := chain.NewTransaction(chain.Transaction{From: senderAddress(2), To: senderAddress(1), Amount: 90, Fee: 1})
	first = append(first, spent)
	m.p.UpdateTip([]Step{m.apply(t, first)}, start)
	m.p.UpdateTip([]Step{m.apply(t, second)}, start)
	tail := pays(senderAddress(1), 8, 150) // spends a balance that the reorg reverts
	m.mustAdd(t, tail)
	later := pays(senderAddress(1), 9, 1)
	m.mustAdd(t, later)

	elsewhere := chain.NewTransaction(chain.Transaction{From: senderAddress(2), To: senderAddress(3), Amount: 90, Fee: 2})
	moved := m.p.UpdateTip([]Step{m.revert(), m.revert(), m.apply(t, []*chain.Transaction{first[0], elsewhere})}, start)
	check(t, m.p)
	if len(moved.Restored) != 7 || moved.Restored[0].ID() != first[1].ID() || moved.Restored[6].ID() != second[3].ID() {
		t.Fatalf("want the seven not mined again, older nonces first, got %+v", moved.Restored)
	}
	if &moved.Restored[0].Raw()[0] == &first[1].Raw()[0] || m.p.Verified(first[1].ID()) != nil {
		t.Fatal("a restored transaction keeps its block in memory, or counts as verified")
	}
	if len(moved.Dropped) != 2 || moved.Dropped[0] != spent || moved.Dropped[1] != tail {
		t.Fatalf("want the used nonce and the unaffordable one dropped, got %+v", moved.Dropped)
	}
	for tx, want := range map[*chain.Transaction]Removal{spent: {Reason: RemovedReplaced, By: elsewhere.ID()}, tail: {Reason: RemovedInvalid}} {
		if out, ok := m.p.Removal(tx.ID()); !ok || out != want {
			t.Fatalf("removal: want %+v, got %+v", want, out)
		}
	}
	if e, ok := m.p.Get(later.ID()); !ok || !e.Waiting {
		t.Fatal("want the nonces after the dropped one to wait")
	}
	txs, err := m.p.Select(overlay(m.view), TemplateLimits{Bytes: 1 << 20, ZeroFeeBytes: 1 << 20})
	if err != nil || len(txs) != 7 || txs[0] == moved.Restored[0] {
		t.Fatalf("want a template of the seven, as copies, got %d, %v", len(txs), err)
	}
}

func TestRevertAndApplyOfTheSameBlockChangesNothing(t *testing.T) {
	m := newModel(Config{}, 0, 100)
	var txs []*chain.Transaction
	for n := range uint64(3) {
		txs = append(txs, pays(senderAddress(1), n, 1))
		m.mustAdd(t, txs[n])
	}
	m.p.UpdateTip([]Step{m.apply(t, txs[:2])}, start)
	moved := m.p.UpdateTip([]Step{m.revert(), m.apply(t, txs[:2])}, start)
	check(t, m.p)
	if m.p.Len() != 1 || m.p.Verified(txs[2].ID()) != txs[2] || moved.Unblocked != nil || moved.Dropped != nil || moved.Restored != nil {
		t.Fatalf("got %d in the pool, %+v", m.p.Len(), moved)
	}
}

func testRules(t testing.TB) *chain.Rules {
	t.Helper()
	rules, err := chain.NewRules(chain.Params{
		BlockIntervalMS:   10_000,
		ChainID:           "pool-test",
		Consensus:         "pow",
		InitialDifficulty: 1,
		MaxBlockBytes:     1_000_000,
		MaxDataBytes:      32 << 10,
		RetargetWindow:    45,
	})
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

// decoded returns a decoded copy of tx with its own strings.
func decoded(tx *chain.Transaction) *chain.Transaction {
	c := *tx
	c.From, c.To, c.Data = chain.Address(strings.Clone(string(c.From))), chain.Address(strings.Clone(string(c.To))), strings.Clone(c.Data)
	return chain.NewTransaction(c)
}

func heapBytes() uint64 {
	runtime.GC()
	runtime.GC() // the second call frees the content of a sync.Pool
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// TestMemoryStaysWithinTheCap fills a pool with the transactions that need most memory beside
// their bytes, and compares its count with the heap.
func TestMemoryStaysWithinTheCap(t *testing.T) {
	tier.Need(t, tier.Slow)
	const cap, each = 4 << 20, 8_000
	for _, row := range []struct {
		name string
		make func(i int) *chain.Transaction
	}{
		{"one sender without fee", func(i int) *chain.Transaction {
			return chain.NewTransaction(chain.Transaction{From: senderAddress(0), Nonce: uint64(i % 100), Data: fmt.Sprint(i)})
		}},
		{"a sender each, without fee", func(i int) *chain.Transaction { return pays(senderAddress(i), 0, 0) }},
		{"a sender each, paying", func(i int) *chain.Transaction {
			return chain.NewTransaction(chain.Transaction{From: senderAddress(i), To: senderAddress(i + 1), Fee: uint64(1 + i)})
		}},
		{"a sender each, behind a gap", func(i int) *chain.Transaction { return pays(senderAddress(i), 1, uint64(1+i)) }},
		{"large data", func(i int) *chain.Transaction {
			return chain.NewTransaction(chain.Transaction{From: senderAddress(i), Fee: uint64(100 * (1 + i)), Data: strings.Repeat("x", 4000)})
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			p, err := New(Config{MaxBytes: cap}), error(nil)
			before := heapBytes()
			for i := range each {
				src := gossip(strings.Clone("12D3KooWNobody"))
				if _, err := p.Add(decoded(row.make(i)), src, rich(0), start); err != nil && !errors.Is(err, chain.ErrPolicy) && !errors.Is(err, chain.ErrInvalidState) {
					t.Fatal(err)
				}
			}
			if p.removed, err = lru.New[chain.Hash, Removal](1); err != nil { // it has its own limit
				t.Fatal(err)
			}
			used := int64(heapBytes()) - int64(before)
			t.Logf("%d of %d taken: counted %d bytes, used %d", p.Len(), each, p.memory, used)
			if p.memory > cap || used > int64(p.memory)+64<<10 { // the size of an empty pool
				t.Fatalf("used %d bytes, counted %d, cap %d", used, p.memory, cap)
			}
			if _, err := p.Add(pays(senderAddress(each+7), 0, p.MinFee(300, start)+2*each*100), gossip("other"), rich(0), start); err != nil {
				t.Fatalf("another sender's transaction: %v", err)
			}
			check(t, p)
			runtime.KeepAlive(p)
		})
	}
}
