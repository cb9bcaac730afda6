package ledger_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// TestReceiptHasFiveConfirmations checks that a receipt leads to a tip five blocks later, or
// to the last block of a shorter chain.
func TestReceiptHasFiveConfirmations(t *testing.T) {
	w := newWorld(t)
	last, ids := "g", map[int][]chain.Hash{}
	var names []string
	nonce := uint64(0)
	for i := range 40 {
		var txs []*chain.Transaction
		for range i % 4 {
			txs = append(txs, w.pay("alice", "bob", nonce, 1))
			nonce++
		}
		for _, tx := range txs {
			ids[i] = append(ids[i], tx.ID())
		}
		name := fmt.Sprint("n", i)
		w.grow(name, last, txs...)
		names, last = append(names, name), name
	}
	if _, err := w.fetch(names...); err != nil {
		t.Fatal(err)
	}
	height := w.ledger.Tip().Tip.Height
	for i, block := range ids {
		for _, id := range block {
			r, err := w.ledger.Receipt(id)
			if i == 39 {
				if !errors.Is(err, ledger.ErrNoHistory) {
					t.Errorf("in the tip block: want ErrNoHistory, got %v", err)
				}
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			again, err := chain.DecodeReceipt(r.Canonical())
			if err != nil {
				t.Fatalf("block %d: %v", i, err)
			}
			want, err := w.ledger.Store().HashAt(max(again.Header.Height+1, height-5))
			if err != nil || again.Tip.Hash != want || chain.NewTransaction(again.Transaction).ID() != id {
				t.Errorf("block %d: got a receipt of another transaction, or one that leads to block %d (%v)", i, again.Tip.Height, err)
			}
		}
	}
	if _, err := w.ledger.Receipt(chain.Hash{1}); !errors.Is(err, ledger.ErrNotIncluded) {
		t.Errorf("want ErrNotIncluded, got %v", err)
	}
}

// TestReceiptLeadsToTheNextFinalBlock makes blocks b and d final. In b, carol becomes a validator.
func TestReceiptLeadsToTheNextFinalBlock(t *testing.T) {
	w := newValidated(t, vfs.NewMem())
	alice, carol := addressOf(w.rules, "alice"), addressOf(w.rules, "carol")
	first, change, last := w.pay("alice", "bob", 0, 1),
		w.rules.Sign(chain.Transaction{Nonce: 1, To: chain.SystemAddress, Data: chain.ProposeOrder(carol, 1)}, key("alice")),
		w.pay("alice", "bob", 2, 1)
	w.draw("g─a─b─c─d─e", map[string][]*chain.Transaction{"a": {first}, "b": {change}, "d": {last}})
	if _, err := w.fetch("a", "b", "c", "d", "e"); err != nil {
		t.Fatal(err)
	}
	check := func(tx *chain.Transaction, tip string, handovers int) {
		t.Helper()
		r, err := w.ledger.Receipt(tx.ID())
		if err == nil {
			r, err = chain.DecodeReceipt(r.Canonical())
		}
		if err != nil || r.Tip.Hash != w.blocks[tip].Hash {
			t.Fatalf("want a receipt that leads to block %s, got %+v, %v", tip, r, err)
		}
		if final := r.Finality != nil; final != (handovers >= 0) {
			t.Fatalf("proof of finality: %v", final)
		} else if !final {
			return
		}
		if err := w.rules.VerifyFinality(r); err != nil || len(r.Finality.Handovers) != handovers {
			t.Errorf("want a valid proof with %d handovers, got %+v, %v", handovers, r.Finality, err)
		}
	}
	finalize := func(seq uint64, name string, now, next chain.Validators) {
		t.Helper()
		if err := w.finalize(seq, name, now, next); err != nil {
			t.Fatal(err)
		}
	}
	both := chain.Validators{alice: 1, carol: 1}
	check(first, "b", -1)
	finalize(1, "b", w.rules.Params.Validators, both)
	check(first, "b", 0)
	check(change, "c", -1)
	finalize(2, "d", both, both)
	check(first, "b", 0)
	check(change, "d", 1)
	check(last, "e", -1)
}

func TestTransactionHasOneStateAtATime(t *testing.T) {
	w := newWorld(t)
	cheap, dear := w.pay("alice", "bob", 0, 1), w.rules.Sign(chain.Transaction{Fee: 2, Data: "instead"}, key("alice"))
	later := w.pay("alice", "bob", 2, 1)
	w.draw("g─a─b", map[string][]*chain.Transaction{"a": {dear}})
	state := func(tx *chain.Transaction) ledger.TxStatus {
		t.Helper()
		s, err := w.ledger.Transactions().Status(tx.ID())
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	if s := state(cheap); s.State != ledger.TxUnknown {
		t.Errorf("before it was sent: %+v", s)
	}
	for _, tx := range []*chain.Transaction{cheap, later, dear} {
		if err := w.submit(chain.Source{Origin: chain.FromAPI}, tx); err != nil {
			t.Fatal(err)
		}
	}
	if s := state(cheap); s.State != ledger.TxReplaced || s.By != dear.ID() {
		t.Errorf("replaced: %+v", s)
	}
	if s := state(dear); s.State != ledger.TxPending || s.Waiting || s.Position != 0 {
		t.Errorf("pending: %+v", s)
	}
	if s := state(later); s.State != ledger.TxPending || !s.Waiting {
		t.Errorf("waiting for nonce 1: %+v", s)
	}
	if a, err := w.ledger.Account(cheap.From); err != nil || a.NextNonce != 1 || a.Pending != 2 {
		t.Errorf("account: %+v, %v", a, err)
	}
	if err := w.gossip("a", "b"); err != nil {
		t.Fatal(err)
	}
	if s := state(dear); s.State != ledger.TxIncluded || s.Confirmations != 2 || s.Location.Height != 1 {
		t.Errorf("included: %+v", s)
	}
}

// TestTransactionsAreReadWhileTheLedgerIsBusy asks for them while Since holds the ledger's
// lock.
func TestTransactionsAreReadWhileTheLedgerIsBusy(t *testing.T) {
	w := newWorld(t)
	included, pending := w.pay("alice", "bob", 0, 1), w.pay("alice", "bob", 1, 1)
	w.draw("g─a─b", map[string][]*chain.Transaction{"a": {included}})
	if _, err := w.fetch("a", "b"); err != nil {
		t.Fatal(err)
	}
	if err := w.submit(chain.Source{Origin: chain.FromAPI}, pending); err != nil {
		t.Fatal(err)
	}
	asked := 0
	w.read = func() {
		for tx, want := range map[*chain.Transaction]ledger.TxState{included: ledger.TxIncluded, pending: ledger.TxPending} {
			if s, err := w.ledger.Transactions().Status(tx.ID()); err != nil || s.State != want || s.Transaction.ID() != tx.ID() {
				t.Errorf("want %s, got %+v, %v", want, s, err)
			}
			asked++
		}
	}
	if _, _, err := w.ledger.Since(w.blocks["g"].Cursor(), 2); err != nil || asked == 0 {
		t.Errorf("want a block and answers meanwhile, got %d answers and error %v", asked, err)
	}
}

func TestReaderThatKeepsUpGetsItsOwnCopyFromMemory(t *testing.T) {
	w := newWorld(t)
	w.draw(`
		g─a─b
		  └─x─y`, nil)
	reads := 0
	w.read = func() { reads++ }
	for _, step := range []struct{ added, from, want string }{
		{"a", "g", "+a"},
		{"b", "a", "+b"},
		{"x", "a", "+b"},
		{"y", "x", "+y"},
	} {
		if err := w.gossip(step.added); err != nil {
			t.Fatal(err)
		}
		reads = 0
		first, _, err := w.ledger.Since(w.blocks[step.from].Cursor(), 1)
		if err != nil {
			t.Fatal(err)
		}
		first[0].Block.Hash = chain.Hash{}
		got, next := w.steps(step.from, 10)
		rest, _ := w.steps(w.names[next.Hash], 10)
		if got != step.want || rest != "" || reads != 0 {
			t.Errorf("after %s: want %q without a read, got %q and %q with %d", step.added, step.want, got, rest, reads)
		}
	}
	if got, _ := w.steps("b", 10); got != "-b +x +y" {
		t.Errorf("want the reorg for a reader on the other branch, got %q", got)
	}
}

func TestLocatorGoesBackInDoublingStepsToGenesis(t *testing.T) {
	w := newWorld(t)
	last := "g"
	var names []string
	for i := range 60 {
		name := fmt.Sprint("n", i+1)
		w.grow(name, last)
		names, last = append(names, name), name
	}
	if _, err := w.fetch(names...); err != nil {
		t.Fatal(err)
	}
	hashes, err := w.ledger.Locator()
	if err != nil {
		t.Fatal(err)
	}
	var heights []uint64
	for _, h := range hashes {
		r, err := w.store.BlockInfo(h)
		if err != nil {
			t.Fatal(err)
		}
		heights = append(heights, r.Header.Height)
	}
	want := []uint64{60, 59, 58, 57, 56, 55, 54, 53, 52, 51, 49, 45, 37, 21, 0}
	if fmt.Sprint(heights) != fmt.Sprint(want) {
		t.Fatalf("want %v, got %v", want, heights)
	}
	raw, err := w.ledger.RawHeadersAfter([]chain.Hash{{9}, w.blocks["n21"].Hash}, 5)
	if err != nil || len(raw) != 5 {
		t.Fatal(len(raw), err)
	}
	h, err := w.rules.DecodeHeader(raw[0])
	if err != nil || h.Height != 22 {
		t.Fatalf("want height 22 first, got %d, %v", h.Height, err)
	}
}

func TestSinceReturnsEveryChangeInPagesOfAnySize(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b─c─d\n  └─x─y─z─w─v", nil)
	if err := w.gossip("a", "b", "c", "d"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.fetch("x", "y", "z", "w", "v"); err != nil {
		t.Fatal(err)
	}
	for size := 1; size <= 9; size++ {
		var pages []string
		at := "d"
		for {
			part, next := w.steps(at, size)
			if part == "" {
				break
			}
			pages = append(pages, part)
			at = w.names[next.Hash]
		}
		if got, want := strings.Join(pages, " "), "-d -c -b +x +y +z +w +v"; got != want {
			t.Errorf("in pages of %d: want %q, got %q", size, want, got)
		}
	}
	if _, _, err := w.ledger.Since(chain.Cursor{Height: 3, Hash: chain.Hash{1}}, 1); !errors.Is(err, ledger.ErrUnknownCursor) {
		t.Errorf("a cursor never seen: want ErrUnknownCursor, got %v", err)
	}
}

// firstBroken returns the first broken rule of an explanation.
func firstBroken(f []chain.RuleResult) chain.Rule {
	for _, finding := range f {
		if !finding.OK {
			return finding.Rule
		}
	}
	return ""
}

func (w *world) explain(raw []byte) []chain.RuleResult {
	w.t.Helper()
	f, err := w.ledger.Explain(raw)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, finding := range f {
		if finding.Rule == "" || finding.Want == "" || finding.Got == "" {
			w.t.Errorf("want an explanation of %+v", finding)
		}
	}
	return f
}

// TestExplanationNamesTheRuleOfTheRefusal checks many blocks. The first broken rule of an
// explanation is the one for which the ledger refuses the block.
func TestExplanationNamesTheRuleOfTheRefusal(t *testing.T) {
	w := newWorld(t)
	pay := w.pay("alice", "bob", 0, 10)
	w.draw("g─a─b─c\n└─x─y", map[string][]*chain.Transaction{"b": {pay, w.pay("alice", "carol", 1, 5)}, "y": {pay}})
	if err := w.gossip("a", "b", "c", "x"); err != nil {
		t.Fatal(err)
	}
	change := func(name string, edit func(*chain.Header)) []byte {
		h := w.blocks[name].Header
		edit(&h)
		return chain.NewBlock(h, w.blocks[name].Transactions).Raw()
	}
	sealed := func(name string, edit func(*chain.Header)) []byte {
		return change(name, func(h *chain.Header) {
			edit(h)
			h.Hash = h.ComputeHash()
		})
	}
	forged := w.pay("alice", "bob", 0, 10)
	forged.Signature[5] ^= 1
	w.grow("forged", "c", chain.NewTransaction(*forged))
	w.grow("again", "c", pay)
	w.grow("poor", "c", w.pay("alice", "bob", 2, 1_000_000))
	w.grow("beyond", "y")
	for name, raw := range map[string][]byte{
		"good, on the best chain": w.blocks["b"].Raw(),
		"good, new":               w.grow("next", "c").Raw(),
		"good, on a side branch":  w.blocks["y"].Raw(),
		"genesis":                 w.blocks["g"].Raw(),
		"white space":             append([]byte(" "), w.blocks["c"].Raw()...),
		"too large":               bytes.Repeat([]byte(`,"transactions":[`), 10_000),
		"version":                 sealed("next", func(h *chain.Header) { h.Version = 2 }),
		"note":                    sealed("next", func(h *chain.Header) { h.Data = string(bytes.Repeat([]byte("x"), 257)) }),
		"no difficulty":           sealed("next", func(h *chain.Header) { h.Difficulty = 0 }),
		"hash":                    change("next", func(h *chain.Header) { h.Nonce++ }),
		"height 0":                sealed("next", func(h *chain.Header) { h.Height = 0 }),
		"no miner":                sealed("next", func(h *chain.Header) { h.Miner = "" }),
		"no work":                 sealed("next", func(h *chain.Header) { h.Difficulty = 1 << 52 }),
		"count":                   sealed("next", func(h *chain.Header) { h.TxCount = 1 }),
		"root":                    sealed("next", func(h *chain.Header) { h.TxRoot = chain.Hash{1} }),
		"parent":                  w.blocks["beyond"].Raw(),
		"height":                  sealed("next", func(h *chain.Header) { h.Height++ }),
		"early":                   sealed("next", func(h *chain.Header) { h.Timestamp = 1 }),
		"history":                 sealed("next", func(h *chain.Header) { h.HistoryRoot = chain.Hash{1} }),
		"difficulty":              sealed("next", func(h *chain.Header) { h.Difficulty = 2; w.mine(h) }),
		"signature":               w.blocks["forged"].Raw(),
		"nonce":                   w.blocks["again"].Raw(),
		"balance":                 w.blocks["poor"].Raw(),
	} {
		t.Run(name, func(t *testing.T) {
			got := firstBroken(w.explain(raw))
			if want := refusal(t, raw, w.lines("a", "b", "c", "x")); got != want {
				t.Errorf("got rule %q in the explanation, want %q as in the refusal\n%+v", got, want, w.explain(raw))
			}
		})
	}
	s := w.states["c"]
	w.seal("soon", s, s.NextHeader(addressOf(w.rules, "miner"), "", uint64(w.now.Add(time.Hour).UnixMilli())), nil)
	if f := w.explain(w.blocks["soon"].Raw()); firstBroken(f) != chain.RuleTimestamp || f[len(f)-1].OK {
		t.Errorf("a block of the future: %+v", f)
	}
}

// refusal returns the rule for which a ledger with these blocks refuses another one; "" if
// it does not.
func refusal(t *testing.T, raw []byte, blocks string) chain.Rule {
	t.Helper()
	w := newWorld(t)
	if _, _, err := w.importText(blocks); err != nil {
		t.Fatal(err)
	}
	b, err := w.rules.DecodeBlock(bytes.Clone(raw))
	if err == nil {
		_, err = w.ledger.AddBlocks(fromPeer, b)
	}
	rule := new(chain.RuleError)
	switch {
	case errors.As(err, &rule):
		return rule.Rule
	case errors.Is(err, chain.ErrUnknownParent):
		return chain.RulePrevHash
	}
	return ""
}

// mine finds a valid nonce for a header of low difficulty.
func (w *world) mine(h *chain.Header) {
	for h.Hash = h.ComputeHash(); w.rules.Engine.VerifySeal(h) != nil; h.Hash = h.ComputeHash() {
		h.Nonce++
	}
}

func TestTransactionIsExplainedByItsState(t *testing.T) {
	w := newWorld(t)
	first, second := w.pay("alice", "bob", 0, 990), w.pay("alice", "carol", 1, 5)
	w.draw("g─a", map[string][]*chain.Transaction{"a": {first, second}})
	if err := w.gossip("a"); err != nil {
		t.Fatal(err)
	}
	forged := w.pay("alice", "bob", 2, 1)
	forged.Signature[5] ^= 1
	for _, row := range []struct {
		name string
		raw  []byte
		rule chain.Rule
	}{
		{"in the chain", second.Raw(), ""},
		{"new", w.pay("alice", "bob", 2, 5).Raw(), ""},
		{"too late", w.pay("alice", "bob", 1, 7).Raw(), chain.RuleNonce},
		{"too early", w.pay("alice", "bob", 9, 1).Raw(), chain.RuleNonce},
		{"too much", w.pay("alice", "bob", 2, 6).Raw(), chain.RuleBalance},
		{"forged", chain.NewTransaction(*forged).Raw(), chain.RuleSignature},
		{"no transaction", []byte("{}"), chain.RuleForm},
		{"too long", bytes.Repeat([]byte("x"), 200_000), chain.RuleSize},
		{"long data", w.rules.Sign(chain.Transaction{Nonce: 2, Data: fmt.Sprintf("%01001d", 0)}, key("alice")).Raw(), chain.RuleData},
	} {
		if got := firstBroken(w.explain(row.raw)); got != row.rule {
			t.Errorf("%s: want rule %q broken, got %q: %+v", row.name, row.rule, got, w.explain(row.raw))
		}
	}
}

// FuzzExplain checks that an explanation never contradicts the decoder.
func FuzzExplain(f *testing.F) {
	w := newWorld(f)
	w.draw("g─a─b", map[string][]*chain.Transaction{"b": {w.pay("alice", "bob", 0, 10)}})
	if err := w.gossip("a"); err != nil {
		f.Fatal(err)
	}
	f.Add(w.blocks["a"].Raw())
	f.Add(w.blocks["b"].Raw())
	f.Add(w.blocks["b"].Transactions[0].Raw())
	f.Fuzz(func(t *testing.T, raw []byte) {
		found, err := w.ledger.Explain(raw)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.rules.DecodeBlock(bytes.Clone(raw)); err == nil {
			return
		}
		if _, err := w.rules.DecodeTransaction(bytes.Clone(raw)); err != nil && firstBroken(found) == "" {
			t.Errorf("got %v from the decoder, but no broken rule in %+v", err, found)
		}
	})
}

// BenchmarkReceipt makes receipts of transactions all over a long history. The goal is less
// than 10 ms on 100,000 blocks.
func BenchmarkReceipt(b *testing.B) {
	const blocks, batch, every = 100_000, 1000, 100
	w := newWorld(b)
	s, next := w.states["g"], uint64(0)
	var ids []chain.Hash
	var window []*chain.Block
	for height := uint64(1); height <= blocks; height++ {
		var txs []*chain.Transaction
		if height%every == 0 {
			txs = append(txs, w.pay("alice", "bob", next, 0))
			ids = append(ids, txs[0].ID())
			next++
		}
		h := s.NextHeader("", "", s.Tip.Timestamp+1)
		h.Miner = addressOf(w.rules, "miner")
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()
		window = append(window, chain.NewBlock(h, txs))
		s = s.Extend(&h)
		if len(window) == batch {
			if n, err := w.ledger.AddBlocks(fromSync, window...); n != batch || err != nil {
				b.Fatal(n, err)
			}
			window = window[:0]
		}
	}
	b.ResetTimer()
	for i := 0; b.Loop(); i++ {
		if _, err := w.ledger.Receipt(ids[i%(len(ids)-1)]); err != nil {
			b.Fatal(err)
		}
	}
}
