package chain_test

import (
	"bytes"
	"encoding/json/jsontext"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// history is a chain of blocks with as many transactions as their height.
func history(t *testing.T, blocks int) []*chain.Block {
	t.Helper()
	rules := easy(t, nil)
	state := rules.GenesisState()
	list := []*chain.Block{rules.Genesis()}
	for height := range blocks {
		var txs []*chain.Transaction
		for n := range height + 1 {
			txs = append(txs, rules.Sign(chain.Transaction{Nonce: uint64(height*100 + n)}, alice.seed))
		}
		b := child(state, txs, nil)
		list, state = append(list, b), state.Extend(&b.Header)
	}
	return list
}

// receiptOf returns the receipt of a transaction under the last block.
func receiptOf(t *testing.T, blocks []*chain.Block, height, index int) *chain.Receipt {
	t.Helper()
	tip, b := blocks[len(blocks)-1], blocks[height]
	var hashes, txs [][]byte
	for _, earlier := range blocks[:len(blocks)-1] {
		hashes = append(hashes, earlier.Hash[:])
	}
	for _, tx := range b.Transactions {
		txs = append(txs, tx.Raw())
	}
	inHistory, err := merkle.EntryProof(hashes, uint64(height))
	if err != nil {
		t.Fatal(err)
	}
	inBlock, err := merkle.EntryProof(txs, uint64(index))
	if err != nil {
		t.Fatal(err)
	}
	r := &chain.Receipt{
		Header: b.Header, HistorySize: tip.Height, Tip: tip.Header, Transaction: *b.Transactions[index],
		TxCount: b.TxCount, TxIndex: uint64(index),
	}
	for _, h := range inHistory {
		r.HistoryProof = append(r.HistoryProof, h)
	}
	for _, h := range inBlock {
		r.TxProof = append(r.TxProof, h)
	}
	return r
}

func TestEveryTransactionBelowTheTipHasAReceipt(t *testing.T) {
	blocks := history(t, 9)
	for height := 1; height < len(blocks)-1; height++ {
		for index := range blocks[height].Transactions {
			r := receiptOf(t, blocks, height, index)
			got, err := chain.DecodeReceipt(r.Canonical())
			if err != nil {
				t.Fatalf("height %d, transaction %d: %v", height, index, err)
			}
			if id := chain.NewTransaction(got.Transaction).ID(); id != blocks[height].Transactions[index].ID() {
				t.Errorf("height %d, transaction %d: got a receipt of %s", height, index, id)
			}
		}
	}
}

// TestReceiptProvesTheCount uses the first of three transactions. The first of four would have
// the same proof.
func TestReceiptProvesTheCount(t *testing.T) {
	r := receiptOf(t, history(t, 5), 3, 0)
	if r.TxCount != 3 || merkle.Verify(chain.NewTransaction(r.Transaction).Raw(), 0, 4, hashes(r.TxProof), r.Header.TxRoot) != nil {
		t.Fatal("the trees of three and four have different proofs")
	}
	r.TxCount = 4
	_, err := chain.DecodeReceipt(r.Canonical())
	wantRule(t, err, chain.RuleProof, chain.ErrInvalid)
}

func hashes(list []chain.Hash) []merkle.Hash {
	path := make([]merkle.Hash, len(list))
	for i, h := range list {
		path[i] = h
	}
	return path
}

// TestFeesDoNotWrapAround executes fees whose sum exceeds 64 bits.
func TestFeesDoNotWrapAround(t *testing.T) {
	rules := easy(t, nil)
	accounts, txs := accountMap{}, []*chain.Transaction{}
	for i := range 2049 {
		from := chain.AddressOf(append(make([]byte, 30), byte(i>>8), byte(i)))
		accounts[from] = chain.Account{Balance: maxInteger}
		txs = append(txs, chain.NewTransaction(chain.Transaction{From: from, Fee: maxInteger}))
	}
	_, err := rules.Execute(chain.NewBlock(chain.Header{Height: 1, Miner: carol.address}, txs), accounts.get)
	wantRule(t, err, chain.RuleOverflow, chain.ErrInvalidState)
}

// receiptViolations changes a valid receipt of the vectors.
func receiptViolations(t *testing.T) []violation {
	v := readVectors(t)
	violate := func(rule chain.Rule, how string, change func(*chain.Receipt)) violation {
		return violation{rule, invalid, "receipt: " + how, func(fixture) error {
			r, err := chain.DecodeReceipt(v.receipt(t, 0))
			if err != nil {
				return err
			}
			change(r)
			_, err = chain.DecodeReceipt(r.Canonical())
			return err
		}}
	}
	reseal := func(h *chain.Header) { h.Nonce = 0; seal(h) }
	return []violation{
		{chain.RuleSize, invalid, "receipt: too long", func(fixture) error {
			_, err := chain.DecodeReceipt(make([]byte, chain.MaxReceiptBytes+1))
			return err
		}},
		{chain.RuleForm, invalid, "receipt: empty", func(fixture) error {
			_, err := chain.DecodeReceipt(nil)
			return err
		}},
		{chain.RuleForm, invalid, "receipt: not in canonical order", func(fixture) error {
			_, err := chain.DecodeReceipt(v.Receipts[0])
			return err
		}},
		{chain.RuleForm, invalid, "receipt: null for a proof", func(fixture) error {
			last := v.receipt(t, 2)
			_, err := chain.DecodeReceipt(bytes.Replace(last, []byte(`"tx_proof":[]`), []byte(`"tx_proof":null`), 1))
			return err
		}},
		violate(chain.RuleVersion, "header of another version", func(r *chain.Receipt) { r.Header.Version = 2; reseal(&r.Header) }),
		violate(chain.RuleHash, "header with a wrong hash", func(r *chain.Receipt) { r.Header.Data = "x" }),
		violate(chain.RuleHash, "tip with a wrong hash", func(r *chain.Receipt) { r.Tip.Data = "x" }),
		violate(chain.RuleWork, "header without work", func(r *chain.Receipt) {
			r.Header.Difficulty = maxInteger
			r.Header.Hash = r.Header.ComputeHash()
		}),
		violate(chain.RuleWork, "tip without work", func(r *chain.Receipt) {
			r.Tip.Difficulty = maxInteger
			r.Tip.Hash = r.Tip.ComputeHash()
		}),
		violate(chain.RuleDifficulty, "tip of difficulty 0", func(r *chain.Receipt) {
			r.Tip.Difficulty = 0
			r.Tip.Hash = r.Tip.ComputeHash()
		}),
		violate(chain.RuleProof, "history_size below the tip's height", func(r *chain.Receipt) { r.HistorySize-- }),
		violate(chain.RuleProof, "history_size above the tip's height", func(r *chain.Receipt) { r.HistorySize++ }),
		violate(chain.RuleProof, "header is the tip", func(r *chain.Receipt) { r.Header = r.Tip }),
		violate(chain.RuleProof, "tip below the header", func(r *chain.Receipt) {
			r.Header, r.Tip = r.Tip, r.Header
			r.HistorySize, r.TxCount = r.Tip.Height, r.Header.TxCount
		}),
		violate(chain.RuleProof, "another tx_count", func(r *chain.Receipt) { r.TxCount++ }),
		violate(chain.RuleProof, "tx_index at tx_count", func(r *chain.Receipt) { r.TxIndex = r.TxCount }),
		violate(chain.RuleProof, "another index", func(r *chain.Receipt) { r.TxIndex-- }),
		violate(chain.RuleProof, "another signature", func(r *chain.Receipt) { r.Transaction.Signature[0]++ }),
		violate(chain.RuleProof, "tx_proof too short", func(r *chain.Receipt) { r.TxProof = nil }),
		violate(chain.RuleProof, "tx_proof too long", func(r *chain.Receipt) { r.TxProof = append(r.TxProof, chain.Hash{}) }),
		violate(chain.RuleProof, "history_proof too short", func(r *chain.Receipt) { r.HistoryProof = r.HistoryProof[1:] }),
		violate(chain.RuleProof, "history_proof too long", func(r *chain.Receipt) { r.HistoryProof = append(r.HistoryProof, chain.Hash{}) }),
		violate(chain.RuleProof, "header of another height", func(r *chain.Receipt) { r.Header.Height++; reseal(&r.Header) }),
		violate(chain.RuleProof, "header of another chain", func(r *chain.Receipt) { r.Header.Data = "x"; reseal(&r.Header) }),
		violate(chain.RuleProof, "tip of another history", func(r *chain.Receipt) {
			r.Tip.HistoryRoot = merkle.LeafHash(nil)
			reseal(&r.Tip)
		}),
	}
}

func TestForgedReceiptIsExplainedInWords(t *testing.T) {
	r, err := chain.DecodeReceipt(readVectors(t).receipt(t, 0))
	if err != nil {
		t.Fatal(err)
	}
	r.Transaction.Data = "forged"
	_, err = chain.DecodeReceipt(r.Canonical())
	if want := "rule proof: want a tx_proof that leads to tx_root, got another root"; err == nil || err.Error() != want {
		t.Errorf("want %q, got %v", want, err)
	}
}

func TestVectorReceiptsVerify(t *testing.T) {
	v := readVectors(t)
	tip := v.Blocks[len(v.Blocks)-1].Hash
	for i := range v.Receipts {
		raw := v.receipt(t, i)
		r, err := chain.DecodeReceipt(raw)
		if err != nil {
			t.Fatalf("receipt %d: %v", i, err)
		}
		if got := r.Tip.Hash.String(); got != tip {
			t.Errorf("receipt %d: tip %s, want %s", i, got, tip)
		}
		if !bytes.Equal(r.Canonical(), raw) {
			t.Errorf("receipt %d: canonical\n%s\nwant\n%s", i, r.Canonical(), raw)
		}
	}
}

// TestReceiptFailsOnEveryChangedByte covers the whole receipt. Proofs protect the transaction
// with its signature, and hashes protect the headers (protocol §9).
func TestReceiptFailsOnEveryChangedByte(t *testing.T) {
	tier.Need(t, tier.Slow)
	v := readVectors(t)
	for i := range v.Receipts {
		raw := v.receipt(t, i)
		for at := range raw {
			for _, flip := range []byte{1, 0x20} { // another digit or letter; upper case
				changed := bytes.Clone(raw)
				changed[at] ^= flip
				if _, err := chain.DecodeReceipt(changed); err == nil {
					t.Errorf("receipt %d is valid with byte %d (%q) changed to %q", i, at, raw[at], changed[at])
				}
			}
		}
	}
}

func TestReceiptFailsOnEveryMissingByte(t *testing.T) {
	raw := readVectors(t).receipt(t, 0)
	for at := range raw {
		if _, err := chain.DecodeReceipt(append(bytes.Clone(raw[:at]), raw[at+1:]...)); err == nil {
			t.Errorf("receipt is valid without byte %d (%q)", at, raw[at])
		}
		if _, err := chain.DecodeReceipt(raw[:at]); err == nil {
			t.Errorf("receipt is valid when cut at byte %d", at)
		}
	}
}

type receiptVectors struct {
	Chains   []finalityChain
	Receipts []struct {
		Chain, Why string
		Receipt    jsontext.Value
		Trusted    []chain.Hash
		Valid      bool
	}
}

// TestVectorReceiptsProveFinality also checks that a receipt is valid only with the genesis
// file of its own chain.
func TestVectorReceiptsProveFinality(t *testing.T) {
	v, rules := readFinalityVectors[receiptVectors](t), map[string]*chain.Rules{}
	for _, c := range v.Chains {
		p, err := chain.ParseParams(c.Genesis)
		if err != nil {
			t.Fatal(err)
		}
		rules[c.Name] = newRules(t, p)
	}
	verify := func(rules *chain.Rules, receipt []byte, trusted ...chain.Hash) error {
		raw, err := canonical.FromJSON(receipt, &chain.Receipt{})
		if err != nil {
			return err
		}
		r, err := chain.DecodeReceipt(raw)
		if err != nil {
			return err
		}
		return rules.VerifyFinality(r, trusted...)
	}
	for _, want := range v.Receipts {
		for name, rules := range rules {
			valid := want.Valid && name == want.Chain
			if err := verify(rules, want.Receipt, want.Trusted...); (err == nil) != valid {
				t.Errorf("%s, chain %s: want valid %v, got %v", want.Why, name, valid, err)
			}
		}
		if want.Trusted != nil {
			wantRule(t, verify(rules[want.Chain], want.Receipt), chain.RuleProof, chain.ErrInvalid)
		}
	}
	wantRule(t, verify(rules["pow-fixed"], readVectors(t).receipt(t, 0)), chain.RuleProof, chain.ErrInvalid)
}
