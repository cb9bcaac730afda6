package mempool

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// TestFloodOfOneKeyDoesNotDelayAnother keeps a pool as full as one key can. After each block, another
// key sends a record by the same way. Blocks have space for four records.
func TestFloodOfOneKeyDoesNotDelayAnother(t *testing.T) {
	free := func(sender int, nonce uint64, size int) *chain.Transaction {
		return chain.NewTransaction(chain.Transaction{From: senderAddress(sender), Nonce: nonce, Data: strings.Repeat("x", size)})
	}
	for name, row := range map[string]struct {
		sources []chain.Source
		size    int
	}{
		"through the API":       {[]chain.Source{api}, 100},
		"through a peer":        {[]chain.Source{gossip("x")}, 100},
		"through several peers": {[]chain.Source{gossip("x"), gossip("y"), gossip("z")}, 100},
		"of larger records":     {[]chain.Source{api}, 1000},
	} {
		t.Run(name, func(t *testing.T) {
			rng, small := rand.New(rand.NewPCG(1, 2)), free(0, 0, 100)
			m := &model{p: New(Config{MaxPerSender: 4096, MaxBytes: 4 * 8 * 30 * costOf(small)}), accounts: map[chain.Address]chain.Account{}}
			var nonce uint64
			for block := 1; block <= 60; block++ {
				for _, src := range row.sources {
					for {
						_, err := m.p.Add(free(0, nonce, row.size), src, m.accounts[senderAddress(0)], start)
						if errors.Is(err, chain.ErrPolicy) {
							break
						} else if nonce++; err != nil {
							t.Fatal(err)
						}
					}
				}
				other := free(block, 0, 100)
				if _, err := m.p.Add(other, row.sources[rng.IntN(len(row.sources))], chain.Account{}, start); err != nil {
					t.Fatalf("block %d: %v", block, err)
				}
				_, nonce = m.p.Sender(senderAddress(0), m.accounts[senderAddress(0)])
				txs, err := m.p.Select(overlay(m.view), TemplateLimits{Bytes: 1 << 20, ZeroFeeBytes: uint64(5 * len(small.Raw()))})
				if err != nil || !slices.Contains(txs, other) || len(txs) < 2 {
					t.Fatalf("block %d has %d records, and must have both keys': %v", block, len(txs), err)
				}
				m.p.UpdateTip([]Step{m.apply(t, txs)}, start)
			}
			check(t, m.p)
		})
	}
}

func TestTwoJobsThroughOneNodeShareTheBlocks(t *testing.T) {
	m := &model{p: New(Config{}), accounts: map[chain.Address]chain.Account{}}
	for sender := range 2 {
		for nonce := range uint64(60) {
			mustAdd(t, m.p, pays(senderAddress(sender), nonce, 0), chain.Account{})
		}
	}
	if senders, bytes := m.p.Free(); senders != 2 || bytes != m.p.Bytes() {
		t.Errorf("got %d senders and %d bytes, want 2 and %d", senders, bytes, m.p.Bytes())
	}
	txs, err := m.p.Select(overlay(m.view), TemplateLimits{Bytes: 1 << 20, ZeroFeeBytes: m.p.Bytes() / 4})
	all := len(txs)
	if second := len(slices.DeleteFunc(txs, func(tx *chain.Transaction) bool { return tx.From == senderAddress(0) })); err != nil || second < all/2-1 || second > all/2+1 {
		t.Errorf("the second job has %d of %d, %v", second, all, err)
	}
}

// TestLargeAndSmallRecordsBothGetTheirTurn has the default budget and a block each second. One key
// floods records of 32 kB, each of which needs the budget of 21 blocks. New keys send small ones.
func TestLargeAndSmallRecordsBothGetTheirTurn(t *testing.T) {
	for _, perBlock := range []int{1, 8} { // 8 are more than the whole budget
		m := &model{p: New(Config{}), accounts: map[chain.Address]chain.Account{}}
		for nonce := range uint64(12) {
			mustAdd(t, m.p, chain.NewTransaction(chain.Transaction{From: senderAddress(0), Nonce: nonce, Data: strings.Repeat("x", 32<<10)}), chain.Account{})
		}
		var budget uint64
		var large int
		sent := map[chain.Address]int{}
		for block := range 200 {
			for i := 0; i < perBlock && len(sent) < 16; i++ {
				from := senderAddress(1 + block*perBlock + i)
				mustAdd(t, m.p, chain.NewTransaction(chain.Transaction{From: from, Data: strings.Repeat("x", 100)}), chain.Account{})
				sent[from] = block
			}
			budget += 1600
			txs, err := m.p.Select(overlay(m.view), TemplateLimits{Bytes: 1 << 20, ZeroFeeBytes: budget})
			if err != nil {
				t.Fatal(err)
			}
			for _, tx := range txs {
				budget -= uint64(len(tx.Raw()))
				if delete(sent, tx.From); tx.From == senderAddress(0) {
					large++
				}
			}
			for _, at := range sent {
				if perBlock == 1 && block-at >= 2 {
					t.Fatalf("a small record is in none of the blocks %d to %d", at, block)
				}
			}
			m.p.UpdateTip([]Step{m.apply(t, txs)}, start)
		}
		if large < 4 {
			t.Errorf("with %d small records a block, want half of the budget for the large ones, got %d of them", perBlock, large)
		}
	}
}
