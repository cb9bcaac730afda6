package mempool

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lp2pnode/lp2pnode/chain"
)

// disk holds transactions for Config.Load.
type disk map[chain.Hash]*chain.Transaction

func (d disk) save(tx *chain.Transaction) *chain.Transaction {
	d[tx.ID()] = tx
	return tx
}

func (d disk) load(id chain.Hash) (*chain.Transaction, error) { return d[id], nil }

func checkBacklog(t fatal, p *Pool) {
	t.Helper()
	count, bytes, reverted := 0, uint64(0), uint64(0)
	for a, q := range p.backlog.senders {
		for nonce, e := range q.txs {
			if p.backlog.ids[e.id] != q || nonce < q.account.Nonce || p.senderAt(a, q.account).at(nonce) != nil {
				t.Fatalf("nonce %d of %s in the backlog: not indexed, used, or also in memory", nonce, a)
			}
			count, bytes = count+1, bytes+uint64(e.size)
		}
	}
	for _, e := range p.ids {
		if e.reverted {
			reverted += e.cost
		}
	}
	if count != len(p.backlog.ids) || bytes != p.backlog.bytes || reverted != p.reverted {
		t.Fatalf("want sums %d, %d and %d, got %d, %d and %d", count, bytes, reverted, len(p.backlog.ids), p.backlog.bytes, p.reverted)
	}
}

// TestEveryRevertedTransactionIsMinedAgain reverts records of any size and fee into a small pool.
func TestEveryRevertedTransactionIsMinedAgain(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := disk{}
		m := newModel(Config{MaxBytes: 16_000, MaxPerSender: 4, Load: d.load}, 1000, 1000, 1000)
		for range rapid.IntRange(1, 30).Draw(t, "blocks") {
			from := senderAddress(rapid.IntRange(0, 2).Draw(t, "from"))
			m.apply(t, []*chain.Transaction{d.save(chain.NewTransaction(chain.Transaction{
				From: from, Nonce: m.accounts[from].Nonce, Fee: rapid.Uint64Range(0, 3).Draw(t, "fee"),
				Data: strings.Repeat("x", rapid.IntRange(0, 2500).Draw(t, "data")),
			}))})
		}
		var steps []Step
		for len(m.blocks) > 0 {
			steps = append(steps, m.revert())
		}
		for left := len(d); left > 0; {
			m.p.UpdateTip(steps, start)
			check(t, m.p)
			txs, err := m.p.Select(overlay(m.view), TemplateLimits{Bytes: 3000, ZeroFeeBytes: 3000})
			if err != nil || len(txs) == 0 || m.p.Len() != left {
				t.Fatalf("%d are left: %d in the pool, %d in the template, %v", left, m.p.Len(), len(txs), err)
			}
			steps, left = []Step{m.apply(t, txs)}, left-len(txs)
		}
	})
}

func TestNewTransactionsCannotFillTheDiskBehindABacklog(t *testing.T) {
	d := disk{}
	m := newModel(Config{MaxBytes: 16_000, MaxPerSender: 1000, Load: d.load})
	m.apply(t, []*chain.Transaction{d.save(pays(senderAddress(1), 0, 0)), d.save(pays(senderAddress(1), 1, 0))})
	m.p.UpdateTip([]Step{m.revert()}, start)
	var err error
	for nonce := uint64(2); err == nil; nonce++ {
		_, err = m.p.Add(d.save(pays(senderAddress(1), nonce, 0)), api, chain.Account{}, start)
		m.p.UpdateTip(nil, start)
	}
	if got := m.p.backlog.bytes; !errors.Is(err, chain.ErrPolicy) || got < 16_000 || got > 16_300 {
		t.Errorf("want a refusal at 16,000 bytes, got %d, %v", got, err)
	}
}

// BenchmarkLargeReorg reverts 200,000 transactions, and reports the memory of each that waits on disk.
func BenchmarkLargeReorg(b *testing.B) {
	const count = 200_000
	for _, senders := range []int{1, count} {
		b.Run(fmt.Sprint(senders, " senders"), func(b *testing.B) {
			d, block := disk{}, &chain.Block{}
			for i := range count {
				block.Transactions = append(block.Transactions, d.save(pays(senderAddress(i%senders), uint64(i/senders), 0)))
			}
			var p *Pool
			for b.Loop() {
				p = New(Config{MaxPerSender: 4096, Load: d.load})
				p.UpdateTip([]Step{{Revert: true, Block: block}}, start)
			}
			with, waiting := heapBytes(), len(p.backlog.ids)
			p.backlog = backlog{}
			b.ReportMetric(float64(with-heapBytes())/float64(waiting), "B/backlog-tx")
			runtime.KeepAlive(p)
		})
	}
}
