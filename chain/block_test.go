package chain_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// sameVerdict fails unless a decoder and canonical.Unmarshal agree on whether raw is
// canonical.
func sameVerdict[T any](t *testing.T, raw []byte, decode func([]byte) error) {
	t.Helper()
	err := decode(raw)
	broken, _ := errors.AsType[*chain.RuleError](err)
	refused := broken != nil && broken.Rule == chain.RuleForm && bytes.HasPrefix([]byte(broken.Want), []byte("a canonical "))
	if slow := canonical.Unmarshal(raw, new(T)); refused != (slow != nil) {
		t.Fatalf("%q\ndecoder: %v\ncanonical.Unmarshal: %v", raw, err, slow)
	}
}

func decoders(t testing.TB) (transaction, header func([]byte) error) {
	r := easy(t, nil)
	transaction = func(raw []byte) error {
		_, err := r.DecodeTransaction(raw)
		return err
	}
	header = func(raw []byte) error {
		_, err := r.DecodeHeader(raw)
		return err
	}
	return transaction, header
}

// TestScannersAgreeWithReflection changes, drops and doubles each byte of canonical
// objects.
func TestScannersAgreeWithReflection(t *testing.T) {
	tier.Need(t, tier.Slow)
	v := readVectors(t)
	transaction, header := decoders(t)
	each := func(raw []byte, validate func([]byte)) {
		validate(raw)
		for i := range raw {
			for _, c := range []byte(" \"\\0aAe1,:}\x00\x1f\x7f\x80\xc3") {
				changed := bytes.Clone(raw)
				changed[i] = c
				validate(changed)
			}
			validate(append(bytes.Clone(raw[:i]), raw[i+1:]...))
			validate(append(bytes.Clone(raw[:i+1]), raw[i:]...))
		}
	}
	for _, tx := range v.Transactions {
		if len(tx.Canonical) > 1000 {
			continue
		}
		each([]byte(tx.Canonical), func(raw []byte) { sameVerdict[chain.Transaction](t, raw, transaction) })
	}
	for _, not := range v.NotTransactions {
		sameVerdict[chain.Transaction](t, []byte(not.Bytes), transaction)
	}
	raw, _, err := chain.SplitBlock([]byte(v.Blocks[1].Canonical))
	if err != nil {
		t.Fatal(err)
	}
	each(raw, func(raw []byte) { sameVerdict[chain.Header](t, raw, header) })
}

func FuzzScannersAgreeWithReflection(f *testing.F) {
	v := readVectors(f)
	for _, tx := range v.Transactions {
		f.Add([]byte(tx.Canonical))
	}
	for _, not := range v.NotTransactions {
		f.Add([]byte(not.Bytes))
	}
	for _, b := range v.Blocks {
		raw, _, err := chain.SplitBlock([]byte(b.Canonical))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw)
	}
	transaction, header := decoders(f)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if len(raw) > chain.MaxHeaderBytes {
			return
		}
		sameVerdict[chain.Transaction](t, raw, transaction)
		sameVerdict[chain.Header](t, raw, header)
	})
}

// TestCacheDoesNotChangeVerdicts changes, drops and doubles each byte of a block with
// half of its transactions in the cache.
func TestCacheDoesNotChangeVerdicts(t *testing.T) {
	r := easy(t, nil)
	var txs []*chain.Transaction
	ids := map[chain.Hash]*chain.Transaction{}
	for i, data := range []string{`},{"amount":`, "", `\`, `[{"amount":0`} {
		tx := r.Sign(chain.Transaction{Nonce: uint64(i), Data: data}, alice.seed)
		if txs = append(txs, tx); i%2 == 0 {
			ids[tx.ID()] = tx
		}
	}
	known := func(id chain.Hash) *chain.Transaction { return ids[id] }
	good := child(r.GenesisState(), txs, nil).Raw()
	block, err := r.DecodeBlockWithCache(good, known)
	if err != nil {
		t.Fatal(err)
	}
	for i, tx := range block.Transactions {
		if taken := tx == txs[i]; taken != (i%2 == 0) || tx.ID() != txs[i].ID() || !bytes.Equal(tx.Raw(), txs[i].Raw()) {
			t.Errorf("transaction %d: from the cache %t, got id %s, want %s", i, taken, tx.ID(), txs[i].ID())
		}
	}
	same := func(raw []byte) {
		_, err := r.DecodeBlock(raw)
		if _, cached := r.DecodeBlockWithCache(raw, known); fmt.Sprint(cached) != fmt.Sprint(err) {
			t.Fatalf("%q\nwithout cache: %v\nwith cache: %v", raw, err, cached)
		}
	}
	from := bytes.Index(good, []byte(`"transactions":`))
	for i := from; i < len(good); i++ {
		for _, c := range []byte(" \"\\0a,:{}[]\x00") {
			changed := bytes.Clone(good)
			changed[i] = c
			same(changed)
		}
		same(append(bytes.Clone(good[:i]), good[i+1:]...))
		same(append(bytes.Clone(good[:i+1]), good[i:]...))
	}
}

func TestRawTransactionsAreThoseOfTheArray(t *testing.T) {
	v := readVectors(t)
	var want []string
	for _, tx := range v.Transactions {
		var got []string
		for i, raw := range chain.RawTransactions([]byte("[" + strings.Join(want, ",") + "]")) {
			if i != uint64(len(got)) {
				t.Errorf("want number %d, got %d", len(got), i)
			}
			got = append(got, string(raw))
		}
		if !slices.Equal(got, want) {
			t.Errorf("want %q, got %q", want, got)
		}
		want = append(want, tx.Canonical)
	}
}

func TestLimitsAreReachable(t *testing.T) {
	longest := strings.Repeat("x", 97_000)
	for _, row := range []struct {
		what string
		do   func(s fixture) error
	}{
		{"a note of 256 bytes", func(s fixture) error {
			return s.header(func(h *chain.Header) { h.Data = strings.Repeat("é", 128) })
		}},
		{"a nonce of MaxInteger", func(s fixture) error {
			return s.header(func(h *chain.Header) { h.Nonce = maxInteger })
		}},
		{"a timestamp of MaxInteger", func(s fixture) error {
			return s.header(func(h *chain.Header) { h.Timestamp = maxInteger })
		}},
		{"a timestamp one after the parent's", func(s fixture) error {
			return s.header(func(h *chain.Header) { h.Timestamp = s.state.Tip.Timestamp + 1 })
		}},
		{"max_data_bytes of data", func(s fixture) error {
			return s.txs(alice, chain.Transaction{Nonce: 3, Data: longest})
		}},
		{"the whole balance", func(s fixture) error {
			return s.txs(bob, chain.Transaction{To: erin.address, Amount: 7, Fee: 3})
		}},
		{"the whole balance, to the sender itself", func(s fixture) error {
			return s.txs(bob, chain.Transaction{To: bob.address, Amount: 10})
		}},
		{"a balance of MaxInteger", func(s fixture) error {
			return s.txs(alice, chain.Transaction{Nonce: 3, To: dave.address, Amount: 5})
		}},
		{"a record by a new account", func(s fixture) error {
			return s.txs(newKey("frank"), chain.Transaction{Data: "here I am"})
		}},
		{"a receiver and miner whose key is not on the curve", func(s fixture) error {
			nowhere := chain.AddressOf(append([]byte{2}, make([]byte, 31)...))
			s.accounts[carol.address] = chain.Account{Balance: 1}
			tx := s.rules.Sign(chain.Transaction{To: nowhere, Amount: 1}, carol.seed)
			return s.validate(child(s.state, []*chain.Transaction{tx}, func(h *chain.Header) { h.Miner = nowhere }).Raw())
		}},
	} {
		t.Run(row.what, func(t *testing.T) {
			if err := row.do(newFixture(t)); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestLargestTransactionFitsTheLargestBlock checks that a block has 2100 bytes around its
// transactions (protocol §5).
func TestLargestTransactionFitsTheLargestBlock(t *testing.T) {
	s := newFixture(t)
	most := int(s.rules.Params.MaxBlockBytes) - 2100
	around := len(s.rules.Sign(chain.Transaction{Nonce: 3}, alice.seed).Raw())
	sign := func(size int) *chain.Transaction {
		escaped := (size - around) / 6 // escapes of six bytes each, so that data stays within its limit
		return s.rules.Sign(chain.Transaction{
			Nonce: 3,
			Data:  strings.Repeat("\x01", escaped) + strings.Repeat("x", size-around-6*escaped),
		}, alice.seed)
	}
	if tx := sign(most); len(tx.Raw()) != most {
		t.Fatalf("made a transaction of %d bytes, want %d", len(tx.Raw()), most)
	} else if _, err := s.rules.DecodeTransaction(tx.Raw()); err != nil {
		t.Fatalf("a transaction of %d bytes: %v", most, err)
	}
	_, err := s.rules.DecodeTransaction(sign(most + 1).Raw())
	wantRule(t, err, chain.RuleSize, chain.ErrInvalid)

	widest := chain.Header{
		Data: strings.Repeat("\x01", chain.MaxNoteBytes), Difficulty: maxInteger, Height: maxInteger, Miner: alice.address,
		Nonce: maxInteger, Timestamp: maxInteger, TxCount: maxInteger, Version: chain.Version,
	}
	if empty := chain.NewBlock(widest, nil); len(empty.Raw()) > 2100 {
		t.Errorf("got %d bytes around the transactions of a block, want 2100", len(empty.Raw()))
	}
}

func TestShortestTransactionHas253Bytes(t *testing.T) {
	r := easy(t, nil)
	shortest := r.Sign(chain.Transaction{}, alice.seed).Raw()
	if len(shortest) != chain.MinTransactionBytes {
		t.Fatalf("got a shortest transaction of %d bytes, want %d", len(shortest), chain.MinTransactionBytes)
	}
	if _, err := r.DecodeTransaction(shortest); err != nil {
		t.Error(err)
	}
}

func TestBlockOfExactlyMaxBlockBytesIsValid(t *testing.T) {
	s := newFixture(t)
	var txs []*chain.Transaction
	left := int(s.rules.Params.MaxBlockBytes) - len(child(s.state, nil, nil).Raw())
	for n := uint64(3); left > 0; n++ {
		tx := s.rules.Sign(chain.Transaction{Nonce: n}, alice.seed)
		if rest := left - len(tx.Raw()) - 8; rest < 60_000 { // the last one fills the block, minus the bytes of a longer tx_count
			tx = s.rules.Sign(chain.Transaction{Nonce: n, Data: strings.Repeat("x", rest)}, alice.seed)
			left = 0
		} else {
			left -= len(tx.Raw()) + 1
		}
		txs = append(txs, tx)
	}
	// Trim or stretch the note until the size is exact.
	note := int(s.rules.Params.MaxBlockBytes) - len(child(s.state, txs, nil).Raw())
	if note < 0 || note > chain.MaxNoteBytes {
		t.Fatalf("got a note of %d bytes, want a valid length", note)
	}
	for _, row := range []struct {
		note int
		fits bool
	}{{note, true}, {note + 1, false}} {
		b := child(s.state, txs, func(h *chain.Header) { h.Data = strings.Repeat("x", row.note) })
		err := s.validate(b.Raw())
		if row.fits && (err != nil || uint64(len(b.Raw())) != s.rules.Params.MaxBlockBytes) {
			t.Errorf("a block of %d bytes: got %v, want it accepted", len(b.Raw()), err)
		} else if !row.fits {
			wantRule(t, err, chain.RuleSize, chain.ErrInvalid)
		}
	}
}

// allocated returns how many bytes one call of f allocates.
func allocated(f func()) uint64 {
	const runs = 4
	var before, after runtime.MemStats
	f()
	runtime.ReadMemStats(&before)
	for range runs {
		f()
	}
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) / runs
}

// TestJunkAllocatesLittle checks that a decoder stops at the first element that is not a
// transaction (protocol §1).
func TestJunkAllocatesLittle(t *testing.T) {
	r := easy(t, func(p *chain.Params) { p.MaxBlockBytes = 2 << 20 })
	state := r.GenesisState()
	const size = 1 << 20
	repeat := func(s string) string { return strings.Repeat(s, size/len(s)) }
	for _, row := range []struct {
		what, list string
		bytes      uint64
	}{
		{"empty objects", "[" + repeat("{},") + "{}]", 16 << 10},
		{"zeros", "[" + repeat("0,") + "0]", 16 << 10},
		{"nulls", "[" + repeat("null,") + "null]", 16 << 10},
		{"empty strings", "[" + repeat(`"",`) + `""]`, 16 << 10},
		{"open lists", repeat("["), 512 << 10}, // the parser's stack, 10000 deep
		{"open objects", "[" + repeat(`{"a":`), 4 << 20},
		{"spaces", "[" + repeat(" ") + "]", 16 << 10},
		{"one long string", `["` + repeat("x") + `"]`, 16 << 10},
		{"one long unknown field", `[{"` + repeat("x") + `":0}]`, 2 << 20},
		{"one list of empty objects", "[[" + repeat("{},") + "{}]]", 16 << 10},
	} {
		t.Run(row.what, func(t *testing.T) {
			h := child(state, nil, func(h *chain.Header) { h.TxCount = maxInteger }).Header
			raw := chain.JoinBlock(h.Canonical(), []byte(row.list))
			var err error
			if got := allocated(func() { _, err = r.DecodeBlock(raw) }); got > row.bytes {
				t.Errorf("%d bytes allocated for %d bytes of junk, want at most %d", got, len(raw), row.bytes)
			} else {
				t.Logf("%d bytes allocated", got)
			}
			wantRule(t, err, chain.RuleForm, chain.ErrInvalid)
		})
	}
}

func TestJunkIsRefusedAtItsFirstElement(t *testing.T) {
	tier.Need(t, tier.Slow)
	r := easy(t, func(p *chain.Params) { p.MaxBlockBytes = 2 << 20 })
	state := r.GenesisState()
	h := child(state, nil, func(h *chain.Header) { h.TxCount = 1 << 20 }).Header
	// A sync.Pool loses objects at each collection, and at random under the race detector. There, only
	// about one try in a hundred has no such loss.
	cost := func(n, tries int, enough float64) float64 {
		raw := chain.JoinBlock(h.Canonical(), []byte("["+strings.Repeat("{},", n)+"{}]"))
		least := math.Inf(1)
		for ; tries > 0 && least > enough; tries-- {
			least = min(least, testing.AllocsPerRun(1, func() { _, _ = r.DecodeBlock(raw) }))
		}
		return least
	}
	few := cost(1, 2000, 0)
	if many := cost(300_000, 2000, few+2); many > few+2 {
		t.Errorf("got %v allocations for two junk elements and %v for 300,000, want the same", few, many)
	}
}

func TestReceiptAllocatesInProportion(t *testing.T) {
	raw := readVectors(t).receipt(t, 0)
	for _, filler := range []string{`null,`, `{},`, `"",`, `0,`} {
		junk := bytes.Replace(raw, []byte(`"history_proof":[`), []byte(`"history_proof":[`+strings.Repeat(filler, 1<<20/len(filler))), 1)
		var err error
		got := allocated(func() { _, err = chain.DecodeReceipt(junk) })
		wantRule(t, err, chain.RuleForm, chain.ErrInvalid)
		t.Logf("%s %d", filler, got)
		if got > 16<<10 {
			t.Errorf("%d bytes allocated for %d bytes of %s", got, len(junk), filler)
		}
	}
}

func TestErrorsStayShort(t *testing.T) {
	r := easy(t, nil)
	long := strings.Repeat("x", 90_000)
	for _, raw := range []string{
		long, `{"` + long + `":0}`, `{"amount":` + strings.Repeat("9", 90_000) + `}`, `{"data":"` + long + `"}`, `{"from":"` + long + `"}`,
	} {
		if _, err := r.DecodeTransaction([]byte(raw)); err == nil || len(err.Error()) > 1000 {
			t.Errorf("%.20s…: got an error of %d bytes", raw, len(fmt.Sprint(err)))
		}
	}
}
