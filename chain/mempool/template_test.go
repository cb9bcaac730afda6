package mempool

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

func TestTemplateTakesTheHighestFeeRateInNonceOrder(t *testing.T) {
	p := New(Config{})
	poor := []*chain.Transaction{pays(senderAddress(1), 0, 1), pays(senderAddress(1), 1, 99)} // 50 each, together
	mid := pays(senderAddress(2), 0, 40)
	falling := []*chain.Transaction{pays(senderAddress(3), 0, 60), pays(senderAddress(3), 1, 10)}
	free := pays(senderAddress(4), 0, 0)
	for _, tx := range []*chain.Transaction{free, mid, poor[0], poor[1], falling[0], falling[1]} {
		mustAdd(t, p, tx, rich(0))
	}
	view := func(chain.Address) (chain.Account, error) { return rich(0), nil }
	want := []*chain.Transaction{falling[0], poor[0], poor[1], mid, falling[1], free}
	var size uint64
	for i, last := range want {
		size += uint64(len(last.Raw()))
		if i > 0 {
			size++
		}
		got, err := p.Select(overlay(view), TemplateLimits{Bytes: size, ZeroFeeBytes: size})
		if err != nil || !slices.Equal(got, want[:i+1]) {
			t.Fatalf("%d bytes: want the first %d, got %d, %v", size, i+1, len(got), err)
		}
	}
}

func TestTemplateSkipsTransactionsThatDoNotFit(t *testing.T) {
	p := New(Config{})
	overflows := chain.NewTransaction(chain.Transaction{From: senderAddress(1), To: senderAddress(9), Amount: 2, Fee: 50})
	large := chain.NewTransaction(chain.Transaction{From: senderAddress(2), Fee: 5000, Data: strings.Repeat("x", 3000)})
	small := pays(senderAddress(3), 0, 1)
	for _, tx := range []*chain.Transaction{overflows, pays(senderAddress(1), 1, 50), large, pays(senderAddress(2), 1, 50), small} {
		mustAdd(t, p, tx, rich(0))
	}
	view := func(a chain.Address) (chain.Account, error) {
		if a == senderAddress(9) {
			return chain.Account{Balance: canonical.MaxInteger - 1}, nil
		}
		return rich(0), nil
	}
	got, err := p.Select(overlay(view), TemplateLimits{Bytes: 3000})
	if err != nil || len(got) != 1 || got[0] != small {
		t.Fatalf("want only the small one, got %d, %v", len(got), err)
	}
	if p.Len() != 5 {
		t.Fatalf("want all five to stay, got %d", p.Len())
	}
	broken := errors.New("disk failed")
	_, err = p.Select(overlay(func(chain.Address) (chain.Account, error) { return chain.Account{}, broken }), TemplateLimits{Bytes: 3000})
	if !errors.Is(err, broken) {
		t.Fatalf("want the view's error, got %v", err)
	}
}

// TestTemplateCanBeExecutedNearTheLimitOfBalances lets accounts with almost the highest
// balance pay one another, the miner among them. A block of what Select returns can be
// executed. Select fails only if the miner's balance cannot hold the reward, even after its
// own payments.
func TestTemplateCanBeExecutedNearTheLimitOfBalances(t *testing.T) {
	rules := testRules(t)
	rules.Params.Reward = 50
	rapid.Check(t, func(t *rapid.T) {
		near := rapid.OneOf(rapid.Uint64Range(0, 200), rapid.Uint64Range(canonical.MaxInteger-200, canonical.MaxInteger))
		accounts := map[chain.Address]chain.Account{}
		for i := range 4 {
			accounts[senderAddress(i)] = chain.Account{Balance: near.Draw(t, "balance")}
		}
		view := func(a chain.Address) (chain.Account, error) { return accounts[a], nil }
		p, miner := New(Config{}), senderAddress(0)
		for i := range rapid.IntRange(0, 12).Draw(t, "transactions") {
			from := senderAddress(rapid.IntRange(0, 3).Draw(t, "from"))
			_, nonce := p.Sender(from, accounts[from])
			tx := chain.NewTransaction(chain.Transaction{
				From: from, To: senderAddress(rapid.IntRange(0, 3).Draw(t, "to")), Nonce: nonce, Data: fmt.Sprint(i),
				Amount: near.Draw(t, "amount"), Fee: rapid.OneOf(rapid.Uint64Range(0, 60), near).Draw(t, "fee"),
			})
			if _, err := p.Add(tx, api, accounts[from], start); err != nil && !errors.Is(err, chain.ErrInvalidState) {
				t.Fatal(err)
			}
		}
		txs, err := p.Select(overlay(view), TemplateLimits{Bytes: 100_000, ZeroFeeBytes: 100_000, Miner: miner, Reward: 50})
		if errors.Is(err, chain.ErrInvalidState) && accounts[miner].Balance+50 > canonical.MaxInteger {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := rules.Execute(chain.NewBlock(chain.Header{Height: 1, Miner: miner}, txs), view); err != nil {
			t.Fatalf("a template of %d transactions: %v", len(txs), err)
		}
	})
}

// TestRichMinerMinesAgainOnceItPays gives the miner a balance that cannot hold the reward. A
// payment of its own in the same block makes it possible.
func TestRichMinerMinesAgainOnceItPays(t *testing.T) {
	p, miner := New(Config{}), senderAddress(1)
	view := func(a chain.Address) (chain.Account, error) {
		if a == miner {
			return chain.Account{Balance: canonical.MaxInteger - 10}, nil
		}
		return rich(0), nil
	}
	space := TemplateLimits{Bytes: 10_000, Miner: miner, Reward: 50}
	mustAdd(t, p, pays(senderAddress(2), 0, 30), rich(0))
	if _, err := p.Select(overlay(view), space); !errors.Is(err, chain.ErrInvalidState) {
		t.Fatalf("want the rule overflow, got %v", err)
	}
	away := chain.NewTransaction(chain.Transaction{From: miner, To: senderAddress(3), Amount: 40, Fee: 50})
	mustAdd(t, p, away, chain.Account{Balance: canonical.MaxInteger - 10})
	if txs, err := p.Select(overlay(view), space); err != nil || len(txs) != 1 || txs[0] != away {
		t.Fatalf("want its payment alone, got %d, %v", len(txs), err)
	}
}

// TestSpaceForZeroFeesDoesNotDelayTransactionsThatPay starts with two large records without a
// fee, for which there is no space. Transactions that pay are still selected, and so is a
// record whose sender pays for it with a later one. Small records without a fee get half of the
// space until there is enough for the large one before them.
func TestSpaceForZeroFeesDoesNotDelayTransactionsThatPay(t *testing.T) {
	p := New(Config{})
	record := func(from int, size int) *chain.Transaction {
		return chain.NewTransaction(chain.Transaction{From: senderAddress(from), Data: strings.Repeat("x", size)})
	}
	large, paidFor, paying := record(1, 5000), record(2, 5000), pays(senderAddress(2), 1, 10)
	small, second, cheap := record(3, 10), record(4, 10), pays(senderAddress(5), 0, 1)
	for _, tx := range []*chain.Transaction{large, paidFor, paying, small, second, cheap} {
		mustAdd(t, p, tx, rich(0))
	}
	view := func(chain.Address) (chain.Account, error) { return rich(0), nil }
	for bytes, want := range map[uint64][]*chain.Transaction{
		0:                                {cheap, paidFor, paying},
		2 * uint64(len(small.Raw())+1):   {cheap, paidFor, paying, small},
		uint64(len(large.Raw())) + 1:     {cheap, paidFor, paying, large},
		uint64(len(large.Raw())) + 1_000: {cheap, paidFor, paying, large, small, second},
	} {
		got, err := p.Select(overlay(view), TemplateLimits{Bytes: 100_000, ZeroFeeBytes: bytes})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("space for %d bytes without fee: want %d transactions, got %d, %v", bytes, len(want), len(got), err)
		}
	}
}

// TestLargeRecordWithoutFeeIsMinedAmongSmallOnes publishes more small records without a fee
// than there is space for. Another peer's record that is larger than the space of one block is
// still mined soon.
func TestLargeRecordWithoutFeeIsMinedAmongSmallOnes(t *testing.T) {
	const perBlock = 16_000
	m := &model{p: New(Config{}), accounts: map[chain.Address]chain.Account{}}
	add := func(from, size int, peer string) *chain.Transaction {
		tx := chain.NewTransaction(chain.Transaction{From: senderAddress(from), Data: strings.Repeat("x", size)})
		if _, err := m.p.Add(tx, gossip(peer), chain.Account{}, start); err != nil {
			t.Fatal(err)
		}
		return tx
	}
	large, space, small := (*chain.Transaction)(nil), uint64(0), 0
	for block := range 20 {
		for i := range 60 {
			add(1000+60*block+i, 100, "sensors")
		}
		if block == 0 {
			large = add(1, 32<<10, "camera")
		}
		space += perBlock
		txs, err := m.p.Select(overlay(m.view), TemplateLimits{Bytes: 990_000, ZeroFeeBytes: space})
		if err != nil {
			t.Fatal(err)
		}
		for _, tx := range txs {
			space -= uint64(len(tx.Raw()))
		}
		m.p.UpdateTip([]Step{m.apply(t, txs)}, start)
		if slices.Contains(txs, large) {
			t.Logf("mined in block %d, after %d small records", block+1, small)
			return
		}
		small += len(txs)
	}
	t.Errorf("not mined in 20 blocks, but %d small records were", small)
}
