package api

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// fuzzBody sends bodies to a path. The node must never fail. accepted is called with each body
// that the node accepts.
func fuzzBody(f *testing.F, path string, seeds [][]byte, n *testNode, accepted func(t *testing.T, body []byte)) {
	f.Helper()
	for _, seed := range append(seeds, nil, []byte("null"), []byte("{}"), []byte("[[[["), []byte(`{"amount":1e999}`), []byte("\xff\xfe\"")) {
		f.Add(seed)
	}
	s := New(n.Node, Config{Token: adminToken})
	f.Fuzz(func(t *testing.T, body []byte) {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, bytes.NewReader(body))
		r.Host = "localhost"
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+adminToken)
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		switch kind := w.Header().Get("Content-Type"); {
		case w.Code >= http.StatusInternalServerError:
			t.Errorf("%d %s", w.Code, w.Body)
		case w.Code < http.StatusBadRequest:
			accepted(t, body)
		case kind != "application/problem+json" || bytes.Contains(bytes.TrimSpace(w.Body.Bytes()), []byte("\n")):
			t.Errorf("%d of type %s: %q", w.Code, kind, w.Body)
		}
	})
}

// FuzzSubmitBody checks that every accepted body is a valid transaction.
func FuzzSubmitBody(f *testing.F) {
	n := newNode(f)
	tx := n.sign(1, chain.Transaction{Data: "a \"record\""})
	cut := tx.Raw()[:len(tx.Raw())-1]
	var written bytes.Buffer
	if err := json.Indent(&written, tx.Raw(), "", " "); err != nil {
		f.Fatal(err)
	}
	fuzzBody(f, "/v1/transactions", [][]byte{tx.Raw(), written.Bytes(), cut, n.sign(2, chain.Transaction{To: testAddress, Amount: 1}).Raw()}, n, func(t *testing.T, body []byte) {
		var tx chain.Transaction
		if err := json.Unmarshal(body, &tx); err != nil {
			t.Errorf("%q was accepted: %v", body, err)
		} else if _, err := n.Rules().DecodeTransaction(chain.NewTransaction(tx).Raw()); err != nil {
			t.Errorf("%q was accepted: %v", body, err)
		}
	})
}

// FuzzVerifyBody checks that every accepted body is a valid receipt.
func FuzzVerifyBody(f *testing.F) {
	n := newNode(f)
	tx := n.add(f, n.sign(1, chain.Transaction{Data: "a record"}))
	n.mine(f, testAddress)
	n.mine(f, testAddress)
	r, err := n.ledger.Receipt(tx.ID())
	if err != nil {
		f.Fatal(err)
	}
	fuzzBody(f, "/v1/receipts/verify", [][]byte{r.Canonical()}, n, func(t *testing.T, body []byte) {
		var r chain.Receipt
		if err := json.Unmarshal(body, &r); err != nil {
			t.Errorf("%q was accepted: %v", body, err)
		} else if _, err := chain.DecodeReceipt(r.Canonical()); err != nil {
			t.Errorf("%q was accepted: %v", body, err)
		}
	})
}

func signFor(key ed25519.PrivateKey, tx *chain.Transaction, genesis chain.Hash) []byte {
	return ed25519.Sign(key, tx.SignedBytes(genesis))
}

func stateOf(t *testing.T, c *client.Client, tx *chain.Transaction) *client.TxStatus {
	t.Helper()
	s, err := c.Transaction(t.Context(), tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTransactionHasOneState(t *testing.T) {
	n := newNode(t)
	_, rich := keyOf(1)
	n.mine(t, rich)
	_, c := serve(t, n)
	cheap := n.sign(1, chain.Transaction{To: testAddress, Amount: 7, Fee: 1})
	better := n.sign(1, chain.Transaction{To: testAddress, Amount: 7, Fee: 9})
	later := n.sign(1, chain.Transaction{Nonce: 2, Data: "after a gap"})

	if s := stateOf(t, c, cheap); s.State != client.StateUnknown || s.Pending != nil || s.Included != nil || !s.Transaction.IsZero() {
		t.Errorf("before submission: %+v", s)
	}
	for _, tx := range []*chain.Transaction{cheap, better, later} {
		if _, err := c.Submit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	}
	if s := stateOf(t, c, cheap); s.State != client.StateReplaced || s.ReplacedBy != better.ID() || s.Detail == "" {
		t.Errorf("replaced: %+v", s)
	}
	s := stateOf(t, c, better)
	if s.State != client.StatePending || *s.Pending != (client.TxPending{}) || !bytes.Equal(s.Transaction.Raw(), better.Raw()) {
		t.Errorf("pending: %+v", s)
	}
	if s := stateOf(t, c, later); s.State != client.StatePending || !s.Pending.Waiting {
		t.Errorf("behind a gap: %+v", s)
	}
	account, err := c.Account(t.Context(), rich)
	if want := (client.Account{Address: rich, Balance: 50, Nonce: 0, NextNonce: 1, Pending: 2, PendingDebit: 16}); err != nil || *account != want {
		t.Errorf("want %+v, got %+v, %v", want, account, err)
	}
	b := n.mine(t, rich)
	n.mine(t, rich)
	s = stateOf(t, c, better)
	if want := (client.TxIncluded{Height: 2, Block: b.Hash, Confirmations: 2}); s.State != client.StateIncluded || *s.Included != want {
		t.Errorf("want %+v, got %+v", want, s)
	}
	if account, err := c.Account(t.Context(), testAddress); err != nil || account.Balance != 7 || account.NextNonce != 0 {
		t.Errorf("got %+v, %v", account, err)
	}
}

func TestPoolIsListedInMiningOrder(t *testing.T) {
	n := newNode(t)
	_, rich := keyOf(1)
	n.mine(t, rich)
	_, c := serve(t, n)
	slow := n.add(t, n.sign(2, chain.Transaction{Data: "without fee"}))
	fast := n.add(t, n.sign(1, chain.Transaction{Data: "with a fee", Fee: 40}))
	for limit, want := range [][]chain.Hash{{}, {fast.ID()}, {fast.ID(), slow.ID()}, {fast.ID(), slow.ID()}} {
		p, err := c.Pool(t.Context(), limit, 400)
		if err != nil {
			t.Fatal(err)
		}
		if p.Count != 2 || p.Bytes != uint64(len(slow.Raw())+len(fast.Raw())) || p.MinFee != 0 || len(p.Transactions) != len(want) {
			t.Fatalf("limit %d: got %+v", limit, p)
		}
		for i, e := range p.Transactions {
			if e.ID != want[i] || e.Waiting || e.Seen.IsZero() || e.Source.Origin != chain.FromAPI {
				t.Errorf("limit %d: want %s, got %+v", limit, want[i], e)
			}
		}
	}
	if _, err := c.Pool(t.Context(), 1001, 0); err == nil {
		t.Error("more than 1000 were listed")
	}
}

// TestReceiptOfAFinalBlockNeedsOnlyTheGenesis also checks that a cached receipt is replaced as
// soon as its last block is final.
func TestReceiptOfAFinalBlockNeedsOnlyTheGenesis(t *testing.T) {
	cfg := toyConfig()
	key, validator := keyOf(1)
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{validator: 1}, 2048
	n := openNode(t, cfg)
	tx := n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	n.mine(t, testAddress)
	tip := n.mine(t, testAddress)
	url, c := serve(t, n)
	if v, err := c.Validators(t.Context()); err != nil || len(v.Validators) != 1 || v.Validators[0].Address != validator || v.Final.Height != 0 {
		t.Errorf("got validators %+v, %v", v, err)
	}
	if s, err := c.Status(t.Context()); err != nil || *s.Final != n.Rules().Genesis().Cursor() {
		t.Errorf("want the genesis block final, got %+v, %v", s, err)
	}
	path := url + "/v1/transactions/" + tx.ID().String() + "/receipt"
	before, _ := call(t, "GET", path)
	if r, err := c.Receipt(t.Context(), tx.ID()); err != nil || r.Finality != nil || n.Rules().VerifyFinality(r) == nil {
		t.Fatalf("before a block is final: %+v, %v", r, err)
	}
	set := cfg.Params.Validators.Hash()
	vote := chain.NewVote(validator, 1, 0, chain.Finalize, chain.Candidate{Block: tip.Hash, Height: tip.Height, Next: set})
	vote.Sign(n.Rules().Genesis().Hash, set, key.Seed())
	if err := n.ledger.Finality().Finalize(chain.Handover{Certificate: &chain.Certificate{
		Block: tip.Hash, Height: tip.Height, Next: set, Seq: 1, Signatures: map[chain.Address]chain.Signature{validator: vote.Signature},
	}}); err != nil {
		t.Fatal(err)
	}
	// The status must report the block as final before the finalizer reads the certificate.
	if s, err := c.Status(t.Context()); err != nil || *s.Final != tip.Cursor() {
		t.Errorf("want block %d final, got %+v, %v", tip.Height, s, err)
	}
	if resp, _ := call(t, "GET", path, "If-None-Match: "+before.Header.Get("Etag")); resp.StatusCode != http.StatusOK {
		t.Errorf("the client has a receipt without the proof, and got %s", resp.Status)
	}
	r, err := c.Receipt(t.Context(), tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Rules().VerifyFinality(r); err != nil || r.Tip.Hash != tip.Hash {
		t.Errorf("block %d: %v", r.Tip.Height, err)
	}
}

// TestChangedReceiptIsInvalid changes each byte in turn.
func TestChangedReceiptIsInvalid(t *testing.T) {
	tier.Need(t, tier.Slow)
	n := newMiner(t)
	tx := n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	n.mine(t, testAddress)
	url, c := serve(t, n)
	path := url + "/v1/transactions/" + tx.ID().String() + "/receipt"
	resp, body := call(t, "GET", path)
	wantProblem(t, resp, body, http.StatusConflict, "with the next one")
	parent := n.ledger.Tip()
	n.mine(t, testAddress)

	resp, raw := call(t, "GET", path)
	etag := `"` + tx.ID().String() + "-" + n.ledger.Tip().Tip.Hash.String() + `"`
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Etag") != etag || resp.Header.Get("Cache-Control") != "no-cache" {
		t.Fatalf("got %s, %v", resp.Status, resp.Header)
	}
	if resp, body = call(t, "GET", path, "If-None-Match: "+etag); resp.StatusCode != http.StatusNotModified || len(body) > 0 {
		t.Errorf("want 304 for a receipt that the client has, got %s", resp.Status)
	}
	tip := n.ledger.Tip().Tip
	receipt, err := c.Receipt(t.Context(), tx.ID())
	if err != nil || !bytes.Equal(receipt.Canonical(), raw) {
		t.Fatalf("the client got %+v, %v", receipt, err)
	}
	n.grow(t, n.ledger.Tip(), "", 3)
	if v, err := c.VerifyReceipt(t.Context(), raw); err != nil || v.Proved || v.Code != record.CodeNodeLacksBlock {
		t.Errorf("want no proof with five confirmations; got %+v, %v", v, err)
	}
	n.grow(t, n.ledger.Tip(), "", 1)
	v, err := c.VerifyReceipt(t.Context(), raw)
	if err != nil || !v.Proved || v.Transaction != tx.ID() || v.Height != 1 || v.Tip != tip.Cursor() || v.Detail == "" {
		t.Fatalf("got %+v, %v", v, err)
	}
	n.grow(t, parent, "another branch", 6) // reverts the tip of the receipt
	if v, err = c.VerifyReceipt(t.Context(), raw); err != nil || v.Proved {
		t.Errorf("want a consistent receipt of a reverted branch; got %+v, %v", v, err)
	}

	s := New(n.Node, Config{})
	for i := range raw {
		changed := bytes.Clone(raw)
		changed[i] ^= 1
		r := httptest.NewRequestWithContext(t.Context(), "POST", "/v1/receipts/verify", bytes.NewReader(changed))
		r.Host = "localhost"
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		var p client.Problem
		if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || p.Status != http.StatusUnprocessableEntity || p.Rule == "" || p.Want == "" {
			t.Fatalf("byte %d changed: %d %s", i, w.Code, w.Body)
		}
	}
}

// TestWaitForReturnsAfterTheConfirmations mines a block at each call of progress.
func TestWaitForReturnsAfterTheConfirmations(t *testing.T) {
	n := newNode(t)
	_, c := serve(t, n)
	tx := n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	var steps []uint64
	s, err := c.WaitFor(t.Context(), tx.ID(), 3, func(s *client.TxStatus) {
		have := uint64(0)
		if s.Included != nil {
			have = s.Included.Confirmations
		}
		if len(steps) == 0 || steps[len(steps)-1] != have {
			steps = append(steps, have)
			n.mine(t, testAddress)
		}
	})
	if err != nil || s.State != client.StateIncluded || s.Included.Confirmations < 3 {
		t.Fatalf("got %+v, %v", s, err)
	}
	if len(steps) < 3 || steps[0] != 0 {
		t.Errorf("want progress from 0 on, got %v", steps)
	}
}

// TestWaitForReturnsWhenTheTransactionIsReplaced covers a replacement without a new block, and
// one between two requests.
func TestWaitForReturnsWhenTheTransactionIsReplaced(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	for request := range 2 {
		n := newNode(t)
		_, rich := keyOf(1)
		n.mine(t, rich)
		_, c := serve(t, n)
		old := n.add(t, n.sign(1, chain.Transaction{Fee: 1}))
		next := n.sign(1, chain.Transaction{Fee: 5})
		asked := 0
		_, err := c.WaitFor(t.Context(), old.ID(), 1, func(*client.TxStatus) {
			if asked == request {
				n.add(t, next)
			}
			asked++
		})
		var lost *client.DroppedError
		if !errors.As(err, &lost) || lost.Status.State != client.StateReplaced || lost.Status.ReplacedBy != next.ID() || !strings.HasSuffix(err.Error(), "the chain takes only one of the two") {
			t.Errorf("replaced after request %d: got %v", request, err)
		}
	}
}

// TestRefusedTransactionsNameTheRule also checks that the pool does not change.
func TestRefusedTransactionsNameTheRule(t *testing.T) {
	n := newNode(t)
	_, rich := keyOf(1)
	n.mine(t, rich) // 50 units
	first := n.add(t, n.sign(1, chain.Transaction{Data: "first", Fee: 10}))
	url, _ := serve(t, n)
	edit := func(tx *chain.Transaction, change func(*chain.Transaction)) []byte {
		changed := *tx
		change(&changed)
		return chain.NewTransaction(changed).Raw()
	}
	good := n.sign(1, chain.Transaction{Nonce: 1, To: testAddress, Amount: 5, Fee: 1})
	replace := func(tx *chain.Transaction, old, new string) []byte {
		return bytes.Replace(tx.Raw(), []byte(old), []byte(new), 1)
	}
	foreign := newNode(t)
	foreignKey, _ := keyOf(9)
	other := *good
	other.Signature = chain.Signature(signFor(foreignKey, good, foreign.Rules().Genesis().Hash))
	for _, row := range []struct {
		name   string
		body   []byte
		status int
		rule   chain.Rule
		words  string
	}{
		{"empty", nil, 400, "", "body is required"},
		{"no transaction", []byte("{}"), 422, chain.RuleForm, "transaction"},
		{"junk", bytes.Repeat([]byte("["), 1000), 422, chain.RuleForm, "transaction"},
		{"a field twice", replace(good, `"fee":1`, `"fee":1,"fee":1`), 422, chain.RuleForm, `duplicate object member name "fee"`},
		{"an unknown field", replace(good, `"fee":1`, `"fee":1,"gas":1`), 422, chain.RuleForm, `unknown field "gas"`},
		{"a missing field", replace(good, `"fee":1,`, ``), 422, chain.RuleForm, `field "fee" is missing`},
		{"a fraction", replace(good, `"amount":5`, `"amount":5.5`), 422, chain.RuleForm, `"amount": want an integer from 0 to 9007199254740991, got 5.5`},
		{"a string instead of a number", replace(good, `"amount":5`, `"amount":"5"`), 422, chain.RuleForm, `"amount": want an integer`},
		{"a number instead of a string", replace(good, `"data":""`, `"data":5`), 422, chain.RuleForm, `"data": wrong type: number`},
		{"two objects", append(good.Raw(), "{}"...), 422, chain.RuleForm, "after top-level value"},
		{"too large", n.sign(1, chain.Transaction{Nonce: 1, Data: strings.Repeat("x", 1<<20-1000)}).Raw(), 422, chain.RuleSize, "at most"},
		{"far too large", bytes.Repeat([]byte("x"), 2<<20), 413, "", "too large"},
		{"unsigned", edit(good, func(tx *chain.Transaction) { tx.Signature = chain.Signature{} }), 422, chain.RuleSignature, ""},
		{"malleated", edit(good, func(tx *chain.Transaction) { tx.Signature[63] |= 0xf0 }), 422, chain.RuleSignature, ""},
		{"signed by another key", chain.NewTransaction(other).Raw(), 422, chain.RuleSignature, ""},
		{"another amount", edit(good, func(tx *chain.Transaction) { tx.Amount++ }), 422, chain.RuleSignature, ""},
		{"too long data", n.sign(1, chain.Transaction{Nonce: 1, Data: strings.Repeat("x", 1025)}).Raw(), 422, chain.RuleData, ""},
		{"no receiver", n.sign(1, chain.Transaction{Nonce: 1, Amount: 1}).Raw(), 422, chain.RuleForm, "an address in to"},
		{"far nonce", n.sign(1, chain.Transaction{Nonce: 5000}).Raw(), 409, chain.RuleNonce, "5000"},
		{"overdraft", n.sign(1, chain.Transaction{Nonce: 1, To: testAddress, Amount: 41}).Raw(), 409, chain.RuleBalance, "41"},
		{"overflow", n.sign(1, chain.Transaction{Nonce: 1, To: testAddress, Amount: math.MaxInt64}).Raw(), 422, chain.RuleForm, ""},
		{"cheap replacement", n.sign(1, chain.Transaction{Data: "second", Fee: 10}).Raw(), 429, "", "to replace it, want a fee of at least 11"},
	} {
		t.Run(row.name, func(t *testing.T) {
			resp, body := postJSON(t, url+"/v1/transactions", row.body)
			wantProblem(t, resp, body, row.status, row.words)
			var p client.Problem
			if err := json.Unmarshal(body, &p); err != nil {
				t.Fatal(err)
			}
			if p.Rule != string(row.rule) || (row.rule != "") != (p.Want != "" && p.Got != "") {
				t.Errorf("want rule %q, got %+v", row.rule, p)
			}
		})
	}
	if pool := n.ledger.Pool().Entries(10); len(pool) != 1 || pool[0].Transaction.ID() != first.ID() {
		t.Errorf("the pool has changed: %+v", pool)
	}
}

// TestOrdinaryJSONIsAccepted checks that the id is the hash of the canonical form.
func TestOrdinaryJSONIsAccepted(t *testing.T) {
	n := newNode(t)
	url, _ := serve(t, n)
	for i, rewrite := range map[string]func(map[string]any) ([]byte, error){
		"escaped for HTML": func(tx map[string]any) ([]byte, error) { return json.Marshal(tx) },
		"indented":         func(tx map[string]any) ([]byte, error) { return json.MarshalIndent(tx, "", "\t") },
		"in another order, as Python writes it": func(tx map[string]any) ([]byte, error) {
			return fmt.Appendf(nil, `{"to": %q, "signature": %q, "nonce": %v, "from": %q, "fee": %v, "data": "20.5 \u00b0C <sensor 1>", "amount": %v}`+"\n",
				tx["to"], tx["signature"], tx["nonce"], tx["from"], tx["fee"], tx["amount"]), nil
		},
	} {
		t.Run(i, func(t *testing.T) {
			tx := n.sign(byte(len(i)), chain.Transaction{Data: "20.5 °C <sensor 1>"})
			var fields map[string]any
			if err := json.Unmarshal(tx.Raw(), &fields); err != nil {
				t.Fatal(err)
			}
			body, err := rewrite(fields)
			if err != nil || bytes.Equal(body, tx.Raw()) {
				t.Fatalf("%s is canonical already (%v)", body, err)
			}
			resp, answer := postJSON(t, url+"/v1/transactions", body)
			if want := fmt.Sprintf(`{"id":"%s"}`, tx.ID()); resp.StatusCode != http.StatusAccepted || string(bytes.TrimSpace(answer)) != want {
				t.Errorf("%s\nwant 202 %s, got %s %s", body, want, resp.Status, answer)
			}
			if s, err := n.ledger.Transactions().Status(tx.ID()); err != nil || s.Transaction == nil || !bytes.Equal(s.Transaction.Raw(), tx.Raw()) {
				t.Errorf("the pool does not have its canonical bytes: %+v, %v", s, err)
			}
		})
	}
}

// TestBatchHasAnOutcomeForEachTransaction submits valid transactions beside others that break a
// rule for one reason each.
func TestBatchHasAnOutcomeForEachTransaction(t *testing.T) {
	n := newNode(t)
	s := New(n.Node, Config{})
	server := httptest.NewServer(s)
	defer server.Close()
	first, second, other := n.sign(1, chain.Transaction{Data: "a"}), n.sign(1, chain.Transaction{Data: "b", Nonce: 1}), n.sign(2, chain.Transaction{Data: "c"})
	forged := *n.sign(3, chain.Transaction{Data: "d"})
	forged.Data = "e"
	poor := n.sign(4, chain.Transaction{To: testAddress, Amount: 1})
	txs := []*chain.Transaction{first, chain.NewTransaction(forged), second, poor, other, first}
	c := client.New(server.URL)
	for range 2 { // a client that lost the response submits again
		outcomes, err := c.SubmitAll(t.Context(), txs)
		if err != nil {
			t.Fatal(err)
		}
		for i, rule := range []chain.Rule{"", chain.RuleSignature, "", chain.RuleBalance, "", ""} {
			got := outcomes[i]
			if got.ID != txs[i].ID() || (got.Problem != nil) != (rule != "") || rule != "" && got.Problem.Rule != string(rule) {
				t.Errorf("transaction %d: want rule %q broken, got %+v", i, rule, got.Problem)
			}
		}
	}
	for _, tx := range []*chain.Transaction{first, second, other} {
		if !n.ledger.Pool().Has(tx.ID()) {
			t.Errorf("want transaction %s in the pool", tx.ID())
		}
	}
}

func TestBatchOfTooManyLinesIsRefused(t *testing.T) {
	h := &handlers{node: newNode(t).Node}
	_, err := h.submitAll(t.Context(), &submitAllInput{RawBody: []byte(strings.Repeat("1\n", maxBatchLines+1))})
	if p, ok := err.(*problem); !ok || p.Status != http.StatusRequestEntityTooLarge {
		t.Errorf("want status 413, got %v", err)
	}
}
