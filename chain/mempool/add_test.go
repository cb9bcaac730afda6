package mempool

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

func TestAddRefusesWithTheRightErrorAndRule(t *testing.T) {
	a, b := senderAddress(1), senderAddress(2)
	acc := chain.Account{Balance: 100, Nonce: 5}
	move := func(nonce, amount, fee uint64, to chain.Address) *chain.Transaction {
		return chain.NewTransaction(chain.Transaction{From: a, To: to, Nonce: nonce, Amount: amount, Fee: fee})
	}
	pending := move(5, 50, 10, b)
	for _, row := range []struct {
		name string
		cfg  Config
		tx   *chain.Transaction
		want error
		rule chain.Rule
		text string
	}{
		{"the same again", Config{}, pending, chain.ErrKnown, "", "waits in the mempool"},
		{"used nonce", Config{}, move(4, 0, 1, ""), chain.ErrInvalidState, chain.RuleNonce, "6, got "},
		{"nonce beyond the window", Config{}, move(69, 0, 1, ""), chain.ErrInvalidState, chain.RuleNonce, "want 6 (or up to 68"},
		{"last nonce of all", Config{}, move(canonical.MaxInteger, 0, 1, ""), chain.ErrInvalidState, chain.RuleOverflow, ""},
		{"overdraft with what is pending", Config{}, move(6, 30, 11, b), chain.ErrInvalidState, chain.RuleBalance, "amount 30 + fee 11 + 60 pending, got 100"},
		{"overdraft behind a gap", Config{}, move(8, 41, 0, b), chain.ErrInvalidState, chain.RuleBalance, ""},
		{"replacement that later ones cannot afford", Config{}, move(5, 90, 11, b), chain.ErrInvalidState, chain.RuleBalance, ""},
		{"sum that overflows", Config{}, move(6, 1<<64-1, 2, b), chain.ErrInvalidState, chain.RuleBalance, ""},
		{"replacement with the same fee", Config{}, move(5, 1, 10, b), chain.ErrPolicy, "", "want a fee of at least 11; to send another, nonce 6"},
		{"below the minimum fee", Config{MinFee: 2}, move(6, 0, 1, ""), chain.ErrPolicy, "", "fee 1 is below this node's minimum: want at least 2 for"},
		{"no fee with a minimum fee", Config{MinFee: 1}, move(6, 0, 0, ""), chain.ErrPolicy, "", "want at least 1"},
		{"more than a sender may have", Config{MaxPerSender: 1}, move(6, 0, 1, ""), chain.ErrPolicy, "", "1 transactions of this sender wait already"},
		{"larger than the pool", Config{MaxBytes: 3000}, chain.NewTransaction(chain.Transaction{From: b, Nonce: 5, Fee: 100, Data: strings.Repeat("x", 3000)}), chain.ErrPolicy, "", "more than the whole mempool holds"},
		{"a full pool behind a gap", Config{MaxBytes: 9000}, move(7, 0, 1, ""), chain.ErrPolicy, "", "send nonce 6 first"},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := New(row.cfg)
			mustAdd(t, p, pending, acc)
			_, err := p.Add(row.tx, api, acc, start)
			if !errors.Is(err, row.want) || !strings.Contains(fmt.Sprint(err), row.text) {
				t.Fatalf("want %v with %q, got %v", row.want, row.text, err)
			}
			var rule *chain.RuleError
			if errors.As(err, &rule) != (row.rule != "") || rule != nil && rule.Rule != row.rule {
				t.Fatalf("want rule %q, got %v", row.rule, err)
			}
			check(t, p)
			if p.Len() != 1 || !p.Has(pending.ID()) {
				t.Fatal("a refused transaction changed the pool")
			}
		})
	}
}

func TestReplacementCostsTenPercentAndOneUnit(t *testing.T) {
	for _, row := range []struct {
		old, fee uint64
		ok       bool
	}{
		{0, 0, false},
		{0, 1, true},
		{1, 1, false},
		{1, 2, true},
		{10, 11, true},
		{11, 12, false},
		{11, 13, true},
		{100, 109, false},
		{100, 110, true},
		{101, 111, false},
		{101, 112, true},
	} {
		p := New(Config{})
		old := pays(senderAddress(1), 0, row.old)
		mustAdd(t, p, old, rich(0))
		tail := pays(senderAddress(1), 1, 5)
		mustAdd(t, p, tail, rich(0))
		better := chain.NewTransaction(chain.Transaction{From: senderAddress(1), Fee: row.fee, Data: "better"})
		added, err := p.Add(better, api, rich(0), start)
		check(t, p)
		if (err == nil) != row.ok {
			t.Fatalf("fee %d over %d: want ok=%v, got %v", row.fee, row.old, row.ok, err)
		}
		if !row.ok {
			continue
		}
		out, left := p.Removal(old.ID())
		if added.Replaced != old || !left || out != (Removal{Reason: RemovedReplaced, By: better.ID()}) || p.Len() != 2 || added.Waiting || added.Unblocked != nil {
			t.Fatalf("fee %d over %d: %+v, removal %v", row.fee, row.old, added, out)
		}
	}
}

func TestTransactionsWaitUntilTheNonceGapCloses(t *testing.T) {
	p := New(Config{})
	a := senderAddress(1)
	var txs []*chain.Transaction
	for n := range uint64(5) {
		txs = append(txs, pays(a, n, 1))
	}
	for _, n := range []int{4, 2, 1} {
		if added := mustAdd(t, p, txs[n], rich(0)); !added.Waiting || added.Unblocked != nil {
			t.Fatalf("nonce %d: %+v", n, added)
		}
		if _, ok := p.Position(txs[n].ID()); ok {
			t.Fatalf("nonce %d has a position behind a gap", n)
		}
	}
	if _, got := p.Sender(a, rich(0)); got != 0 {
		t.Fatalf("want the next nonce to be the gap, 0, got %d", got)
	}
	added := mustAdd(t, p, txs[0], rich(0))
	if added.Waiting || len(added.Unblocked) != 2 || added.Unblocked[0] != txs[1] || added.Unblocked[1] != txs[2] {
		t.Fatalf("closing the first gap: %+v", added)
	}
	if _, got := p.Sender(a, rich(0)); got != 3 {
		t.Fatalf("want next nonce 3, got %d", got)
	}
	if added := mustAdd(t, p, txs[3], rich(0)); len(added.Unblocked) != 1 || added.Unblocked[0] != txs[4] {
		t.Fatalf("closing the second gap: %+v", added)
	}
	if got := p.senders[a].list; len(got) != 5 || got[4].waiting || got[4].tx != txs[4] {
		t.Fatalf("sender's list: %v", got)
	}
}

func TestTransferToOneselfCostsOnlyItsFee(t *testing.T) {
	p := New(Config{})
	a := senderAddress(1)
	acc := chain.Account{Balance: 10}
	for n := range uint64(10) {
		mustAdd(t, p, chain.NewTransaction(chain.Transaction{From: a, To: a, Nonce: n, Amount: 9 - n, Fee: 1}), acc)
	}
	_, err := p.Add(pays(a, 10, 1), api, acc, start)
	if !errors.Is(err, chain.ErrInvalidState) {
		t.Fatalf("want the balance to be used up, got %v", err)
	}
}

func TestTransactionsWithoutFeeAreLimitedBySenderAndPeer(t *testing.T) {
	p := New(Config{MaxPerSender: 3, MaxBytes: 4 * 8 * 5 * costOf(pays(senderAddress(0), 0, 0))})
	added := func(s int, n uint64, src chain.Source) bool {
		_, err := p.Add(pays(senderAddress(s), n, 0), src, chain.Account{}, start)
		check(t, p)
		if err != nil && !errors.Is(err, chain.ErrPolicy) {
			t.Fatal(err)
		}
		return err == nil
	}
	for _, row := range []struct {
		sender int
		nonce  uint64
		src    chain.Source
		want   bool
	}{
		{1, 0, gossip("x"), true},
		{1, 1, gossip("x"), true},
		{1, 2, gossip("x"), true},
		{1, 3, gossip("x"), false}, // the sender's fourth
		{1, 3, api, false},
		{2, 0, gossip("x"), true},
		{2, 1, gossip("x"), true},
		{3, 0, gossip("x"), false}, // the peer's sixth
		{3, 0, gossip("y"), true},
		{3, 1, api, true},
	} {
		if got := added(row.sender, row.nonce, row.src); got != row.want {
			t.Fatalf("sender %d nonce %d from %+v: want %v, got %v", row.sender, row.nonce, row.src, row.want, got)
		}
	}
}

// TestOriginsTakeTurnsWithTransactionsWithoutFee lets one origin fill the share of the pool
// for transactions without a fee. Another origin can still add transactions, and they are
// mined next. When both have the same number in the pool, neither can add more.
func TestOriginsTakeTurnsWithTransactionsWithoutFee(t *testing.T) {
	const share = 40
	p := New(Config{MaxBytes: 4*share*costOf(pays(senderAddress(0), 0, 0)) + 10})
	sender := 0
	add := func(src chain.Source) (*chain.Transaction, Added, error) {
		sender++
		tx := pays(senderAddress(sender), 0, 0)
		added, err := p.Add(tx, src, chain.Account{}, start)
		check(t, p)
		return tx, added, err
	}
	var flood []*chain.Transaction
	for range share {
		tx, _, err := add(api)
		if err != nil {
			t.Fatal(err)
		}
		flood = append(flood, tx)
	}
	if _, _, err := add(api); !errors.Is(err, chain.ErrPolicy) || !strings.Contains(err.Error(), "share") {
		t.Fatalf("one more of the origin that filled the share: got %v", err)
	}
	var want []*chain.Transaction // by turns
	for i := range 5 {
		tx, added, err := add(gossip("x"))
		if err != nil || len(added.Evicted) != 1 || added.Evicted[0] != flood[share-1-i] {
			t.Fatalf("number %d of another peer: want the last of the flood evicted, got %+v, %v", i, added, err)
		}
		want = append(want, flood[i], tx)
	}
	if p.minRate.at(start) != 0 {
		t.Error("the flood raised the minimum fee rate")
	}
	view := func(chain.Address) (chain.Account, error) { return chain.Account{}, nil }
	block := func(n int) []*chain.Transaction {
		t.Helper()
		txs, err := p.Select(overlay(view), TemplateLimits{Bytes: 1 << 20, ZeroFeeBytes: uint64(n * (len(flood[0].Raw()) + 1))})
		if err != nil || len(txs) != n {
			t.Fatalf("want a block of %d, got %d, %v", n, len(txs), err)
		}
		return txs
	}
	txs := block(len(want))
	if !slices.Equal(txs, want) {
		t.Error("the block does not take turns")
	}
	m := &model{p: p, accounts: map[chain.Address]chain.Account{}}
	p.UpdateTip([]Step{m.apply(t, txs)}, start)
	check(t, p)
	for range 10 { // the flood continues
		if _, _, err := add(api); err != nil {
			t.Fatal(err)
		}
	}
	tx, _, err := add(gossip("y"))
	if err != nil || !slices.Contains(block(2), tx) {
		t.Errorf("a newcomer after the block is not in the next one: %v", err)
	}
	if _, err := p.Add(pays(senderAddress(0), 0, 1), gossip("x"), rich(0), start); err != nil {
		t.Errorf("a transaction that pays: %v", err)
	}
}

func TestFullPoolDropsTheCheapestAndRaisesTheMinimumFee(t *testing.T) {
	one := costOf(pays(senderAddress(0), 0, 10))
	p := New(Config{MaxBytes: 10*one + one/2})
	var txs []*chain.Transaction
	for i := range 10 {
		txs = append(txs, pays(senderAddress(i), 0, uint64(10+i)))
		mustAdd(t, p, txs[i], rich(0))
	}
	if p.minRate.at(start) != 0 {
		t.Fatal("want no minimum rate before the mempool is full")
	}
	if _, err := p.Add(pays(senderAddress(20), 0, 10), api, rich(0), start); !errors.Is(err, chain.ErrPolicy) || p.minRate.at(start) != 0 || !strings.Contains(err.Error(), "want at least 11") {
		t.Fatalf("the newest of the cheapest: want it refused without a minimum rate, got %v, minimum rate %g", err, p.minRate.at(start))
	}
	check(t, p)
	added := mustAdd(t, p, pays(senderAddress(21), 0, 50), rich(0))
	if len(added.Evicted) != 1 || added.Evicted[0] != txs[0] {
		t.Fatalf("want the cheapest evicted, got %+v", added)
	}
	if out, ok := p.Removal(txs[0].ID()); !ok || out.Reason != RemovedEvicted {
		t.Fatalf("removal of the evicted: %v", out)
	}
	size := len(txs[0].Raw())
	least := p.MinFee(size, start)
	if least != 11 {
		t.Fatalf("want a minimum fee of 11, got %d", least)
	}
	_, err := p.Add(pays(senderAddress(22), 0, least-1), api, rich(0), start)
	if !errors.Is(err, chain.ErrPolicy) || !strings.Contains(err.Error(), "want at least 11") {
		t.Fatalf("below the minimum rate: %v", err)
	}
	first := p.minRate.at(start)
	for i, want := range []float64{first, first / 2, first / 4, first / 8} {
		for _, early := range []time.Duration{0, 9 * time.Minute} {
			if got := p.minRate.at(start.Add(time.Duration(i)*10*time.Minute + early)); got != want {
				t.Fatalf("minimum rate after %d half-lives: want %g, got %g", i, want, got)
			}
		}
	}
	if got := p.minRate.at(start.Add(24 * time.Hour)); got != 0 {
		t.Fatalf("want no minimum rate after a day, got %g", got)
	}
	if got := p.minRate.at(start.Add(-time.Hour)); got != first {
		t.Fatalf("a clock set back: want %g, got %g", first, got)
	}
}

func TestLastNoncesAreEvictedFirst(t *testing.T) {
	one := costOf(pays(senderAddress(0), 0, 10))
	p := New(Config{MaxBytes: 6*one + one/2})
	var chained []*chain.Transaction // a low first fee and high later ones, 20 each on average
	for n, fee := range []uint64{2, 29, 29} {
		chained = append(chained, pays(senderAddress(1), uint64(n), fee))
		mustAdd(t, p, chained[n], rich(0))
	}
	for i := range 3 {
		mustAdd(t, p, pays(senderAddress(2+i), 0, 25), rich(0))
	}
	for i, want := range []*chain.Transaction{chained[2], chained[1], chained[0]} {
		added := mustAdd(t, p, pays(senderAddress(10+i), 0, 100), rich(0))
		if len(added.Evicted) != 1 || added.Evicted[0] != want {
			t.Fatalf("eviction %d: want nonce %d, got %+v", i, want.Nonce, added)
		}
	}
}

func TestWaitingTransactionsAreDroppedFirstAndRaiseNoMinimumFee(t *testing.T) {
	one := costOf(pays(senderAddress(0), 0, 10))
	p := New(Config{MaxBytes: 16*one + one/2})
	for i := range 2 {
		mustAdd(t, p, pays(senderAddress(i), 7, 1000+uint64(i)), rich(0))
	}
	if _, err := p.Add(pays(senderAddress(2), 7, 1000), api, rich(0), start); !errors.Is(err, chain.ErrPolicy) {
		t.Fatalf("a third behind a gap, over an eighth of the pool: %v", err)
	}
	added := mustAdd(t, p, pays(senderAddress(3), 7, 2000), rich(0))
	if len(added.Evicted) != 1 || added.Evicted[0].From != senderAddress(0) {
		t.Fatalf("one with a higher fee behind a gap: %+v", added)
	}
	for i := range 14 {
		mustAdd(t, p, pays(senderAddress(10+i), 0, 1), rich(0))
	}
	for i := range 2 {
		added := mustAdd(t, p, pays(senderAddress(30+i), 0, 0), rich(0))
		if len(added.Evicted) != 1 || added.Evicted[0].Nonce != 7 {
			t.Fatalf("want a waiting one evicted, got %+v", added)
		}
	}
	if got := p.minRate.at(start); got != 0 {
		t.Fatalf("want no minimum rate, got %g", got)
	}
}

func TestRefusedTransactionLeavesThePoolAsItWas(t *testing.T) {
	one := costOf(pays(senderAddress(0), 0, 10))
	p := New(Config{MaxBytes: 20 * one})
	for i := range 20 {
		mustAdd(t, p, pays(senderAddress(i), 0, uint64(1+i)), rich(0))
	}
	giant := chain.NewTransaction(chain.Transaction{From: senderAddress(5), Nonce: 1, Fee: 190, Data: strings.Repeat("x", 5000)})
	if rateOf(190, uint64(len(giant.Raw()))) < rateOf(8, uint64(len(pays(senderAddress(0), 0, 8).Raw()))) {
		t.Fatal("want a transaction that only the last check refuses")
	}
	if _, err := p.Add(giant, gossip("x"), rich(0), start); !errors.Is(err, chain.ErrPolicy) {
		t.Fatalf("want it refused, got %v", err)
	}
	check(t, p)
	if p.Len() != 20 || p.minRate.at(start) != 0 || p.removed.Len() != 0 {
		t.Fatalf("want an unchanged pool, got %d transactions, minimum rate %g, %d removals", p.Len(), p.minRate.at(start), p.removed.Len())
	}
}

func TestExpiryIsReportedAndBlocksLaterNonces(t *testing.T) {
	p := New(Config{})
	first, second := pays(senderAddress(1), 0, 1), pays(senderAddress(1), 1, 1)
	mustAdd(t, p, first, rich(0))
	if _, err := p.Add(second, api, rich(0), start.Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if got := p.Expire(start.Add(3*time.Hour - 1)); got != nil {
		t.Fatalf("expired early: %v", got)
	}
	if got := p.Expire(start.Add(3 * time.Hour)); len(got) != 1 || got[0] != first {
		t.Fatalf("want the first to expire, got %v", got)
	}
	check(t, p)
	if out, ok := p.Removal(first.ID()); !ok || out.Reason != RemovedExpired {
		t.Fatalf("removal: %v", out)
	}
	if e, ok := p.Get(second.ID()); !ok || !e.Waiting {
		t.Fatal("the second does not wait for the first's nonce")
	}
	added := mustAdd(t, p, pays(senderAddress(1), 0, 2), rich(0))
	if len(added.Unblocked) != 1 || added.Unblocked[0] != second {
		t.Fatalf("want the second ready, got %+v", added)
	}
}

func TestPoolCopiesTransactions(t *testing.T) {
	rules := testRules(t)
	signed := rules.Sign(chain.Transaction{Fee: 1}, make([]byte, 32))
	decode := func(raw []byte) *chain.Transaction {
		tx, err := rules.DecodeTransaction(raw)
		if err != nil {
			t.Fatal(err)
		}
		return tx
	}
	p := New(Config{})
	alone := decode(signed.Raw())
	mustAdd(t, p, alone, rich(0))
	if p.Verified(alone.ID()) != alone {
		t.Fatal("want a verified transaction recognised by its pointer")
	}
	p = New(Config{})
	buffer := append(append(make([]byte, 0, 1<<20), signed.Raw()...), "more"...)
	mustAdd(t, p, decode(buffer[:len(signed.Raw())]), rich(0))
	e, _ := p.Get(signed.ID())
	if raw := e.Transaction.Raw(); cap(raw) > maxCap(e.Transaction) || &raw[0] == &buffer[0] {
		t.Fatal("the pool keeps a megabyte in memory for one transaction")
	}
	if p.Verified(signed.ID()) != nil {
		t.Fatal("a copy counts as verified")
	}
}

func TestRestoreAddsStoredTransactions(t *testing.T) {
	p := New(Config{})
	for s := range 20 {
		for n := range uint64(5) {
			tx := pays(senderAddress(s), n*uint64(1+s%2), uint64(s))
			if _, err := p.Add(tx, gossip("x"), rich(0), start.Add(time.Duration(s)*time.Minute)); err != nil {
				t.Fatal(err)
			}
		}
	}
	again := New(Config{MaxPerSender: 2, MinFee: 100})
	for _, e := range p.Entries(math.MaxInt) {
		if _, err := again.Restore(e.Transaction, e.Source, rich(0), e.Seen, start.Add(time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	check(t, again)
	if again.Len() != 100 || again.Bytes() != p.Bytes() || again.waiting != p.waiting {
		t.Fatalf("want %+v, got %+v", numbersOf(p), numbersOf(again))
	}
	for _, e := range p.Entries(math.MaxInt) {
		if got, ok := again.Get(e.Transaction.ID()); !ok || got != e {
			t.Fatalf("want %+v, got %+v", e, got)
		}
	}
}

func TestMinimumFeesAreExactAndNeverOverflow(t *testing.T) {
	for _, size := range []int{253, 300, 999, 1_000_000, 8_388_608} {
		for _, fee := range []uint64{0, 1, 2, 3, 7, 1000, 1 << 40} {
			if got := feeFor(rateOf(fee, uint64(size)), size); got != fee {
				t.Errorf("fee %d for %d bytes: got a rate that costs %d", fee, size, got)
			}
		}
	}
	p := New(Config{MinFee: 3})
	for size, want := range map[int]uint64{253: 3, 1000: 3, 1001: 6, 10_000: 30} {
		if got := p.MinFee(size, start); got != want {
			t.Errorf("minimum fee of %d bytes: want %d, got %d", size, want, got)
		}
	}
	if got := New(Config{MinFee: math.MaxUint64}).MinFee(5000, start); got < canonical.MaxInteger {
		t.Errorf("want a minimum fee that no one can pay, got %d", got)
	}
}
