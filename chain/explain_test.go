package chain_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// validate applies every rule to a block, in the order of protocol §8.
func validate(r *chain.Rules, s chain.State, accounts accountMap, raw []byte) error {
	b, err := r.DecodeBlock(raw)
	if err != nil {
		return err
	}
	if err := s.VerifyHeader(&b.Header); err != nil {
		return err
	}
	if r.Params.HasSchedule() {
		validators, err := chain.ReadValidators(accounts.get)
		if err != nil {
			return err
		}
		if err := r.VerifyProducer(validators, &b.Header); err != nil {
			return err
		}
	}
	if err := r.VerifyTransactions(b.Transactions); err != nil {
		return err
	}
	_, err = r.Execute(b, accounts.get)
	return err
}

// fixture is a chain of one block on which tests validate the next. Alice owns 1000
// units, Bob 10, and Dave MaxInteger − 5.
type fixture struct {
	rules    *chain.Rules
	state    chain.State
	accounts accountMap
}

var dave, erin = newKey("dave"), newKey("erin")

func newFixture(t testing.TB) fixture {
	r := easy(t, nil)
	first := child(r.GenesisState(), nil, nil)
	s := fixture{rules: r, accounts: accountMap{
		alice.address: {Balance: 1000, Nonce: 3},
		bob.address:   {Balance: 10},
		dave.address:  {Balance: maxInteger - 5},
		erin.address:  {Nonce: maxInteger},
	}}
	genesis := r.GenesisState()
	if err := genesis.VerifyHeader(&first.Header); err != nil {
		t.Fatal(err)
	}
	s.state = genesis.Extend(&first.Header)
	return s
}

// validate returns the error of a block. It fails if ExplainBlock finds another
// rule broken first.
func (s fixture) validate(raw []byte) error {
	err := validate(s.rules, s.state, s.accounts, raw)
	results, failure := s.rules.ExplainBlock(raw, func(*chain.Header) (chain.State, chain.Accounts, error) {
		return s.state, s.accounts.get, nil
	})
	explained := chain.RuleResult{OK: true}
	if i := slices.IndexFunc(results, func(r chain.RuleResult) bool { return !r.OK }); i >= 0 {
		explained = results[i]
	}
	want := chain.RuleResult{OK: true}
	if broken, ok := errors.AsType[*chain.RuleError](err); ok {
		want = chain.RuleResult{Rule: broken.Rule, Want: broken.Want, Got: broken.Got}
	}
	if failure != nil || explained != want {
		return fmt.Errorf("validation: %v; ExplainBlock: %+v, %v", err, explained, failure)
	}
	return err
}

// header validates an empty block whose header changed before sealing.
func (s fixture) header(change func(*chain.Header)) error {
	return s.validate(child(s.state, nil, change).Raw())
}

// tampered validates an empty block whose header changed after sealing.
func (s fixture) tampered(change func(*chain.Header)) error {
	b := child(s.state, nil, nil)
	change(&b.Header)
	return s.validate(chain.NewBlock(b.Header, nil).Raw())
}

// txs validates a block of these transactions, signed by k.
func (s fixture) txs(k key, txs ...chain.Transaction) error {
	signed := make([]*chain.Transaction, len(txs))
	for i, tx := range txs {
		signed[i] = s.rules.Sign(tx, k.seed)
	}
	return s.validate(child(s.state, signed, nil).Raw())
}

// list validates a block with these bytes as its transactions.
func (s fixture) list(count uint64, raw string) error {
	b := child(s.state, nil, func(h *chain.Header) { h.TxCount = count })
	return s.validate(chain.JoinBlock(b.Canonical(), []byte(raw)))
}

// violation is one way to break a rule.
type violation struct {
	rule chain.Rule
	kind error
	how  string
	do   func(s fixture) error
}

var ( // the two kinds, short for the tables
	invalid      = chain.ErrInvalid
	invalidState = chain.ErrInvalidState
)

func TestEveryRuleCanBeBroken(t *testing.T) {
	covered := map[chain.Rule]bool{}
	names, _ := ruleComments(t)
	rows := slices.Concat(headerViolations, scheduleViolations, blockViolations, transactionViolations, writerViolations, receiptViolations(t))
	for _, row := range rows {
		covered[row.rule] = true
		t.Run(string(row.rule)+"/"+row.how, func(t *testing.T) {
			wantRule(t, row.do(newFixture(t)), row.rule, row.kind)
		})
	}
	for _, name := range names {
		if !covered[name] {
			t.Errorf("no row breaks rule %q", name)
		}
	}
}

// ruleComments reads the Rule constants and their comments from the source.
func ruleComments(t testing.TB) (names []chain.Rule, comments []string) {
	t.Helper()
	source, err := os.ReadFile("explain.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^\tRule\w+ +Rule = "(\w+)" +// (.+)$`).FindAllSubmatch(source, -1) {
		names, comments = append(names, chain.Rule(m[1])), append(comments, string(m[2]))
	}
	if len(names) < 19 {
		t.Fatalf("found %d rules in explain.go", len(names))
	}
	return names, comments
}

// TestProtocolListsTheRules checks that the table of protocol §11 has a row for each rule, in
// this order, with the comment of its constant.
func TestProtocolListsTheRules(t *testing.T) {
	page, err := os.ReadFile("../docs/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## 11. ")
	names, comments := ruleComments(t)
	rows := regexp.MustCompile(`(?m)^\| `+"`"+`\w+`+"`"+` \| [^|]+ \|`).FindAllString(section, len(names))
	for i, name := range names {
		if want := fmt.Sprintf("| `%s` | %s |", name, comments[i]); i >= len(rows) || rows[i] != want {
			t.Errorf("docs/protocol.md §11, row %d: want %s", i+1, want)
		}
	}
}

// TestCheapestRuleIsCheckedFirst checks that the error names the broken rule that costs least
// to check.
func TestCheapestRuleIsCheckedFirst(t *testing.T) {
	s := newFixture(t)
	tx := s.rules.Sign(chain.Transaction{Nonce: 9}, alice.seed)
	violate := []struct {
		rule   chain.Rule
		change func(*chain.Header)
	}{ // most expensive first
		{chain.RuleNonce, func(*chain.Header) {}},
		{chain.RuleDifficulty, func(h *chain.Header) { h.Difficulty = 2 }},
		{chain.RuleHistoryRoot, func(h *chain.Header) { h.HistoryRoot[0]++ }},
		{chain.RuleTimestamp, func(h *chain.Header) { h.Timestamp = 1 }},
		{chain.RuleHeight, func(h *chain.Header) { h.Height += 7 }},
		{chain.RulePrevHash, func(h *chain.Header) { h.PrevHash[0]++ }},
		{chain.RuleTxRoot, func(h *chain.Header) { h.TxRoot[0]++ }},
		{chain.RuleTxCount, func(h *chain.Header) { h.TxCount++ }},
		{chain.RuleMiner, func(h *chain.Header) { h.Miner = "" }},
		{chain.RuleData, func(h *chain.Header) { h.Data = strings.Repeat("x", 300) }},
		{chain.RuleVersion, func(h *chain.Header) { h.Version++ }},
	}
	for i := range violate {
		b := child(s.state, []*chain.Transaction{tx}, func(h *chain.Header) {
			for _, s := range violate[:i+1] {
				s.change(h)
			}
		})
		wantRule(t, s.validate(b.Raw()), violate[i].rule, map[bool]error{true: invalidState, false: invalid}[i == 0])
	}
}

var headerViolations = []violation{
	{chain.RuleVersion, invalid, "unknown", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Version = 2 })
	}},
	{chain.RuleVersion, invalid, "zero", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Version = 0 })
	}},
	{chain.RuleData, invalid, "a note of 257 bytes", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Data = strings.Repeat("x", 257) })
	}},
	{chain.RuleData, invalid, "a note of 129 letters in 258 bytes", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Data = strings.Repeat("é", 129) })
	}},
	{chain.RuleMiner, invalid, "empty", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Miner = "" })
	}},
	{chain.RuleForm, invalid, "a miner that is not an address", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Miner = "QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N" })
	}},
	{chain.RuleForm, invalid, "a height above MaxInteger", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Height = maxInteger + 1 })
	}},
	{chain.RuleForm, invalid, "a nonce above MaxInteger", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Nonce = maxInteger + 1 })
	}},
	{chain.RuleHash, invalid, "another nonce", func(s fixture) error {
		return s.tampered(func(h *chain.Header) { h.Nonce++ })
	}},
	{chain.RuleHash, invalid, "another note", func(s fixture) error {
		return s.tampered(func(h *chain.Header) { h.Data = "!" })
	}},
	{chain.RuleHash, invalid, "another hash", func(s fixture) error {
		return s.tampered(func(h *chain.Header) { h.Hash[31]++ })
	}},
	{chain.RuleWork, invalid, "a hash above the target", func(s fixture) error {
		return s.tampered(func(h *chain.Header) { h.Difficulty = maxInteger; h.Hash = h.ComputeHash() })
	}},
	{chain.RuleDifficulty, invalid, "zero", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Difficulty = 0 })
	}},
	{chain.RuleDifficulty, invalid, "more than prescribed", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Difficulty = 2 })
	}},
	{chain.RulePrevHash, invalid, "of the grandparent", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.PrevHash = s.rules.Genesis().Hash })
	}},
	{chain.RuleHeight, invalid, "the parent's", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Height-- })
	}},
	{chain.RuleHeight, invalid, "one skipped", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Height++ })
	}},
	{chain.RuleHeight, invalid, "another genesis", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Height = 0 })
	}},
	{chain.RuleTimestamp, invalid, "the parent's", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Timestamp = s.state.Tip.Timestamp })
	}},
	{chain.RuleTimestamp, invalid, "before the parent's", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Timestamp = s.state.Tip.Timestamp - 1 })
	}},
	{chain.RuleHistoryRoot, invalid, "the parent's", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.HistoryRoot = s.state.Tip.HistoryRoot })
	}},
	{chain.RuleTxRoot, invalid, "wrong for an empty list", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.TxRoot[0]++ })
	}},
	{chain.RuleTxCount, invalid, "more than there are", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.TxCount = 1 })
	}},
	{chain.RuleTxCount, invalid, "fewer than there are", func(s fixture) error {
		tx := s.rules.Sign(chain.Transaction{Nonce: 3}, alice.seed)
		return s.validate(child(s.state, []*chain.Transaction{tx}, func(h *chain.Header) { h.TxCount = 0 }).Raw())
	}},
	{chain.RuleTxRoot, invalid, "transactions in another order", func(s fixture) error {
		a := s.rules.Sign(chain.Transaction{Nonce: 3}, alice.seed)
		b := s.rules.Sign(chain.Transaction{Nonce: 0}, bob.seed)
		h := child(s.state, []*chain.Transaction{a, b}, nil).Header
		return s.validate(chain.NewBlock(h, []*chain.Transaction{b, a}).Raw())
	}},
}

var blockViolations = []violation{
	{chain.RuleSize, invalid, "one byte more than max_block_bytes", func(s fixture) error {
		return s.validate(make([]byte, s.rules.Params.MaxBlockBytes+1))
	}},
	{chain.RuleSize, invalid, "a header over 4096 bytes", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Data = strings.Repeat("x", 4096) })
	}},
	{chain.RuleForm, invalid, "empty", func(s fixture) error { return s.validate(nil) }},
	{chain.RuleForm, invalid, "an object without fields", func(s fixture) error { return s.validate([]byte("{}")) }},
	{chain.RuleForm, invalid, "a header alone", func(s fixture) error {
		b := child(s.state, nil, nil)
		return s.validate(b.Canonical())
	}},
	{chain.RuleForm, invalid, "field names in the wrong order", func(s fixture) error {
		return s.validate([]byte(`{"a":0,"tx_count":0,"transactions":[]}`))
	}},
	{chain.RuleForm, invalid, "field names overlapping", func(s fixture) error {
		return s.validate([]byte(`,"transactions":,"tx_count":`))
	}},
	{chain.RuleForm, invalid, "transactions before other fields", func(s fixture) error {
		header := child(s.state, nil, nil)
		raw := header.Canonical()
		return s.validate(append([]byte(`{"a":0,"transactions":[]`), bytes.Replace(raw, []byte("{"), []byte(","), 1)...))
	}},
	{chain.RuleForm, invalid, "transactions twice", func(s fixture) error { return s.list(0, `[],"transactions":[]`) }},
	{chain.RuleForm, invalid, "a line end after the block", func(s fixture) error {
		return s.validate(append(child(s.state, nil, nil).Raw(), '\n'))
	}},
	{chain.RuleForm, invalid, "a byte before the block", func(s fixture) error {
		return s.validate(append([]byte{' '}, child(s.state, nil, nil).Raw()...))
	}},
	{chain.RuleForm, invalid, "transactions null", func(s fixture) error { return s.list(0, `null`) }},
	{chain.RuleForm, invalid, "transactions missing", func(s fixture) error { return s.list(0, ``) }},
	{chain.RuleForm, invalid, "transactions an object", func(s fixture) error { return s.list(0, `{}`) }},
	{chain.RuleForm, invalid, "transactions not closed", func(s fixture) error { return s.list(0, `[`) }},
	{chain.RuleForm, invalid, "transactions closed twice", func(s fixture) error { return s.list(0, `[]]`) }},
	{chain.RuleForm, invalid, "white space in the list", func(s fixture) error { return s.list(0, `[ ]`) }},
	{chain.RuleForm, invalid, "two lists", func(s fixture) error { return s.list(0, `[][]`) }},
	{chain.RuleForm, invalid, "a comma alone", func(s fixture) error { return s.list(0, `[,]`) }},
	{chain.RuleForm, invalid, "an empty transaction", func(s fixture) error { return s.list(1, `[{}]`) }},
	{chain.RuleForm, invalid, "lists in lists", func(s fixture) error {
		return s.list(1, strings.Repeat("[", 20_000)+strings.Repeat("]", 20_000))
	}},
	{chain.RuleForm, invalid, "white space between transactions", func(s fixture) error {
		raw := string(s.rules.Sign(chain.Transaction{Nonce: 3}, alice.seed).Raw())
		return s.list(2, "["+raw+", "+raw+"]")
	}},
	{chain.RuleForm, invalid, "a comma after the last transaction", func(s fixture) error {
		raw := string(s.rules.Sign(chain.Transaction{Nonce: 3}, alice.seed).Raw())
		return s.list(1, "["+raw+",]")
	}},
}

var transactionViolations = []violation{
	{chain.RuleSize, invalid, "a transaction too large for a block's overhead", func(s fixture) error {
		return s.txs(alice, chain.Transaction{Nonce: 3, Data: strings.Repeat("\x01", 16_300)})
	}},
	{chain.RuleData, invalid, "a record over max_data_bytes", func(s fixture) error {
		return s.txs(alice, chain.Transaction{Nonce: 3, Data: strings.Repeat("x", 97_001)})
	}},
	{chain.RuleForm, invalid, "a transfer without a receiver", func(s fixture) error {
		return s.txs(alice, chain.Transaction{Nonce: 3, Amount: 1})
	}},
	{chain.RuleForm, invalid, "no sender", func(s fixture) error {
		tx := chain.NewTransaction(chain.Transaction{Data: strings.Repeat("x", 52)})
		return s.validate(child(s.state, []*chain.Transaction{tx}, nil).Raw())
	}},
	{chain.RuleForm, invalid, "a fee above MaxInteger", func(s fixture) error {
		return s.txs(alice, chain.Transaction{Nonce: 3, Fee: maxInteger + 1})
	}},
	{chain.RuleSignature, invalid, "for another chain", func(s fixture) error {
		other := s
		p := s.rules.Params
		p.ChainID = "other"
		other.rules, _ = chain.NewRules(p)
		return s.validate(child(s.state, []*chain.Transaction{other.rules.Sign(chain.Transaction{Nonce: 3}, alice.seed)}, nil).Raw())
	}},
	{chain.RuleSignature, invalid, "one invalid among valid ones", func(s fixture) error {
		var txs []*chain.Transaction
		for n := range uint64(5) {
			txs = append(txs, s.rules.Sign(chain.Transaction{Nonce: 3 + n}, alice.seed))
		}
		bad := *txs[3]
		bad.Signature[40] ^= 1
		txs[3] = chain.NewTransaction(bad)
		return s.validate(child(s.state, txs, nil).Raw())
	}},
	{chain.RuleNonce, invalidState, "used before", func(s fixture) error { return s.txs(alice, chain.Transaction{Nonce: 2}) }},
	{chain.RuleNonce, invalidState, "after a gap", func(s fixture) error { return s.txs(alice, chain.Transaction{Nonce: 4}) }},
	{chain.RuleNonce, invalidState, "twice in a block", func(s fixture) error {
		return s.txs(alice, chain.Transaction{Nonce: 3}, chain.Transaction{Nonce: 3, Data: "again"})
	}},
	{chain.RuleBalance, invalidState, "amount", func(s fixture) error {
		return s.txs(bob, chain.Transaction{To: alice.address, Amount: 11})
	}},
	{chain.RuleBalance, invalidState, "amount and fee", func(s fixture) error {
		return s.txs(bob, chain.Transaction{To: alice.address, Amount: 10, Fee: 1})
	}},
	{chain.RuleBalance, invalidState, "to itself", func(s fixture) error {
		return s.txs(bob, chain.Transaction{To: bob.address, Amount: 11})
	}},
	{chain.RuleBalance, invalidState, "amount and fee whose sum overflows", func(s fixture) error {
		return s.txs(dave, chain.Transaction{To: alice.address, Amount: maxInteger, Fee: maxInteger})
	}},
	{chain.RuleOverflow, invalidState, "a balance", func(s fixture) error {
		return s.txs(alice, chain.Transaction{Nonce: 3, To: dave.address, Amount: 6})
	}},
	{chain.RuleOverflow, invalidState, "a nonce", func(s fixture) error {
		return s.txs(erin, chain.Transaction{Nonce: maxInteger})
	}},
	{chain.RuleOverflow, invalidState, "the miner's reward", func(s fixture) error {
		return s.header(func(h *chain.Header) { h.Miner = dave.address })
	}},
	{chain.RuleOverflow, invalidState, "the miner's fees", func(s fixture) error {
		tx := s.rules.Sign(chain.Transaction{Nonce: 0, Fee: maxInteger - 5}, dave.seed)
		return s.validate(child(s.state, []*chain.Transaction{tx}, nil).Raw())
	}},
	{chain.RuleOverflow, invalidState, "the sum of fees", func(s fixture) error {
		s.accounts[alice.address] = chain.Account{Balance: 6}
		a := s.rules.Sign(chain.Transaction{Fee: 6}, alice.seed)
		d := s.rules.Sign(chain.Transaction{Fee: maxInteger - 5}, dave.seed)
		return s.validate(child(s.state, []*chain.Transaction{d, a}, nil).Raw())
	}},
	{chain.RuleSystemAccount, invalidState, "a payment to the register", func(s fixture) error {
		s.rules.Params.Validators = chain.Validators{alice.address: 1}
		return s.txs(alice, chain.Transaction{Nonce: 3, To: chain.SystemAddress, Amount: 1})
	}},
}

// TestRuleErrorsAreReadable checks that numbers and hashes have their usual form, and that
// long input is cut.
func TestRuleErrorsAreReadable(t *testing.T) {
	hash := chain.Hash{0xab}
	for _, row := range []struct {
		want, got any
		text      string
	}{
		{1, uint64(2), "rule form: want 1, got 2"},
		{uint64(maxInteger), -1, "rule form: want 9007199254740991, got -1"},
		{hash, chain.Address("x"), "rule form: want " + hash.String() + ", got x"},
		{"an address", errors.New("none"), "rule form: want an address, got none"},
		{"at most", strings.Repeat("y", 1<<20), "rule form: want at most, got " + strings.Repeat("y", 200)},
	} {
		for _, err := range []error{chain.Invalid(chain.RuleForm, row.want, row.got), chain.InvalidState(chain.RuleForm, row.want, row.got)} {
			if err.Error() != row.text {
				t.Errorf("%.300s\nwant\n%s", err, row.text)
			}
		}
	}
	s := newFixture(t)
	err := s.header(func(h *chain.Header) { h.Difficulty = 2 })
	if broken, ok := errors.AsType[*chain.RuleError](err); !ok || broken.Want != "1" || broken.Got != "2" {
		t.Errorf("a difficulty of 2 instead of 1: got %v", err)
	}
}
