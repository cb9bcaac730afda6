package chain_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var updatePairs = flag.Bool("update-pairs", false, "write testdata/pairs.json")

var council = []key{alice, bob, carol, newKey("dave")}

func councilRules(t *testing.T, change func(*chain.Params)) *chain.Rules {
	return easy(t, func(p *chain.Params) {
		p.Consensus, p.Reward, p.BlockIntervalMS, p.Validators = "authority", 0, 200, chain.Validators{}
		for _, k := range council {
			p.Validators[k.address] = 1
		}
		if change != nil {
			change(p)
		}
	})
}

// pairChain is the end of a chain of the council.
type pairChain struct {
	t        *testing.T
	rules    *chain.Rules
	state    chain.State
	accounts accountMap
}

func newPairChain(t *testing.T, r *chain.Rules) pairChain {
	return pairChain{t, r, r.GenesisState(), accountMap{}.apply(t, r.GenesisAccounts())}
}

func (c pairChain) validators() chain.Validators {
	v, err := chain.ReadValidators(c.accounts.get)
	if err != nil {
		c.t.Fatal(err)
	}
	return v
}

func (c pairChain) version() uint64 {
	version, err := c.rules.ReadRulesVersion(c.accounts.get)
	if err != nil {
		c.t.Fatal(err)
	}
	return version
}

func councillor(a chain.Address) key {
	return council[slices.IndexFunc(council, func(k key) bool { return k.address == a })]
}

func (c pairChain) pairOwner() key {
	return councillor(c.validators().PairOwner(c.state.Tip.Height + 1))
}

// other returns a validator that does not own the next pair.
func (c pairChain) other() key {
	return council[slices.IndexFunc(council, func(k key) bool { return k.address != c.pairOwner().address })]
}

// slotOf returns when the next slot of a validator begins.
func (c pairChain) slotOf(k key) uint64 {
	timestamp, _ := c.rules.Params.NextSlot(c.validators(), k.address, c.state.Tip.Timestamp)
	return timestamp
}

func (c pairChain) block(by key, timestamp uint64, txs ...*chain.Transaction) *chain.Block {
	h := c.state.NextHeader(by.address, "", timestamp)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Sign(by.seed)
	return chain.NewBlock(h, txs)
}

// inSlot returns a block that rules 1 allow.
func (c pairChain) inSlot(txs ...*chain.Transaction) *chain.Block {
	return c.block(alice, c.slotOf(alice), txs...)
}

func (c pairChain) order(from key, data string) *chain.Transaction {
	return c.rules.Sign(chain.Transaction{To: chain.SystemAddress, Data: data, Nonce: c.accounts[from.address].Nonce}, from.seed)
}

func signAll(message []byte, signers ...key) map[chain.Address]chain.Signature {
	signatures := map[chain.Address]chain.Signature{}
	for _, k := range signers {
		signatures[k.address] = chain.Signature(ed25519.Sign(ed25519.NewKeyFromSeed(k.seed), message))
	}
	return signatures
}

func (c pairChain) adoption(signers ...key) string {
	return chain.AdoptOrder(chain.PairRules, signAll(c.rules.AdoptionBytes(chain.PairRules, c.validators()), signers...))
}

// try returns the chain with one more block. All ways to judge the block have to agree.
func (c pairChain) try(b *chain.Block) (pairChain, error) {
	c.t.Helper()
	var diff chain.Diff
	err := c.state.VerifyLink(&b.Header)
	if err == nil {
		diff, err = c.rules.VerifyAndExecute(b, c.accounts.get)
	}
	results, _ := c.rules.ExplainBlock(b.Raw(), func(*chain.Header) (chain.State, chain.Accounts, error) { return c.state, c.accounts.get, nil })
	broken := slices.IndexFunc(results, func(r chain.RuleResult) bool { return !r.OK })
	if (broken >= 0) != (err != nil) || err != nil && results[broken].Rule != ruleIn(err) {
		c.t.Errorf("validation says %v, but the explanation is %+v", err, results)
	}
	if turn := c.rules.VerifySchedule(c.version(), c.validators(), &b.Header); turn != nil && ruleIn(turn) != ruleIn(err) || turn == nil && ruleIn(err) == chain.RuleProducer {
		c.t.Errorf("validation says %v, but VerifyTurn says %v", err, turn)
	}
	if err == nil {
		c.state, c.accounts = c.state.Extend(&b.Header), c.accounts.apply(c.t, diff)
	}
	return c, err
}

func ruleIn(err error) chain.Rule {
	if broken, ok := errors.AsType[*chain.RuleError](err); ok {
		return broken.Rule
	}
	return ""
}

func (c pairChain) add(b *chain.Block) pairChain {
	c.t.Helper()
	c, err := c.try(b)
	if err != nil {
		c.t.Fatalf("block %d: %v", b.Height, err)
	}
	return c
}

type pairVectors struct {
	Seeds       []string        `json:"seeds"`
	Genesis     json.RawMessage `json:"genesis"`
	SignedBytes string          `json:"signed_bytes"`
	Blocks      []string        `json:"blocks"`
	Rejected    []rejectedPair  `json:"rejected"`
}

type rejectedPair struct {
	Reason    string     `json:"reason"`
	Parent    uint64     `json:"parent"`
	Rule      chain.Rule `json:"rule"`
	Canonical string     `json:"canonical"`
}

// TestRulesChangeOnlyByAValidOrder also keeps testdata/pairs.json equal to its cases.
func TestRulesChangeOnlyByAValidOrder(t *testing.T) {
	r := councilRules(t, nil)
	c := newPairChain(t, r)
	v := pairVectors{Genesis: r.Params.Canonical(), SignedBytes: string(r.AdoptionBytes(chain.PairRules, r.Params.Validators))}
	for _, k := range council {
		v.Seeds = append(v.Seeds, hex.EncodeToString(k.seed))
	}
	accept := func(b *chain.Block) {
		t.Helper()
		c, v.Blocks = c.add(b), append(v.Blocks, string(b.Raw()))
	}
	reject := func(reason string, rule chain.Rule, b *chain.Block) {
		t.Helper()
		if _, err := c.try(b); ruleIn(err) != rule {
			t.Errorf("%s: want the rule %s broken, got %v", reason, rule, err)
		}
		v.Rejected = append(v.Rejected, rejectedPair{reason, c.state.Tip.Height, rule, string(b.Raw())})
	}
	rejectOrder := func(reason string, from key, data string) {
		t.Helper()
		tx := c.order(from, data)
		if r.VerifyOrder(tx) == nil && r.NewOverlay(c.accounts.get, 0).AdmitOrder(tx) == nil {
			t.Errorf("%s: a pool would take the order", reason)
		}
		reject(reason, chain.RuleSystemAccount, c.inSlot(tx))
	}
	stranger := newKey("stranger")
	signedFor := func(r *chain.Rules, version uint64, validators chain.Validators) string {
		return chain.AdoptOrder(chain.PairRules, signAll(r.AdoptionBytes(version, validators), council...))
	}

	reject("the owner of the pair before the order", chain.RuleTimestamp, c.block(c.pairOwner(), c.state.Tip.Timestamp+7))
	reject("the second millisecond of a slot before the order", chain.RuleTimestamp, c.block(bob, c.slotOf(bob)+1))
	rejectOrder("no signature", alice, c.adoption())
	rejectOrder("half of the power", alice, c.adoption(alice, bob))
	rejectOrder("a stranger in place of a validator", alice, c.adoption(alice, bob, stranger))
	rejectOrder("a stranger beside a quorum", alice, c.adoption(alice, bob, carol, stranger))
	rejectOrder("a stranger as the sender", stranger, c.adoption(council...))
	rejectOrder("signatures for another chain", alice, signedFor(councilRules(t, func(p *chain.Params) { p.Timestamp++ }), 2, r.Params.Validators))
	rejectOrder("signatures for other validators", alice, signedFor(r, 2, chain.Validators{alice.address: 1}))
	rejectOrder("signatures for other rules", alice, signedFor(r, 3, r.Params.Validators))
	rejectOrder("rules 3", alice, chain.AdoptOrder(3, signAll(r.AdoptionBytes(3, r.Params.Validators), council...)))
	rejectOrder("rules 1", alice, chain.AdoptOrder(1, signAll(r.AdoptionBytes(1, r.Params.Validators), council...)))
	copied := signAll([]byte(v.SignedBytes), alice, bob, carol)
	copied[council[3].address] = copied[alice.address]
	rejectOrder("one wrong signature beside a quorum", alice, chain.AdoptOrder(chain.PairRules, copied))
	rejectOrder("a space in the order", alice, strings.Replace(c.adoption(council...), ",", ", ", 1))

	order := c.order(bob, c.adoption(alice, bob, carol))
	reject("the order's own block between slots", chain.RuleTimestamp, c.block(c.pairOwner(), c.state.Tip.Timestamp+7, order))
	accept(c.inSlot(order))
	if c.version() != chain.PairRules {
		t.Fatalf("want rules 2 after the order, got %d", c.version())
	}
	rejectOrder("the order again", alice, c.adoption(council...))
	for range 3 {
		reject("neither the pair nor the slot", chain.RuleProducer, c.block(c.other(), c.slotOf(c.pairOwner())))
		reject("the parent's timestamp", chain.RuleTimestamp, c.block(c.pairOwner(), c.state.Tip.Timestamp))
		accept(c.block(c.pairOwner(), c.state.Tip.Timestamp+1))
	}
	substitute := c.other()
	reject("the third millisecond of a slot", chain.RuleProducer, c.block(substitute, c.slotOf(substitute)+2))
	accept(c.block(substitute, c.slotOf(substitute)))
	accept(c.block(substitute, c.state.Tip.Timestamp+1))
	accept(c.block(c.pairOwner(), c.state.Tip.Timestamp+77))

	const file = "testdata/pairs.json"
	want, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	want = append(want, '\n')
	if *updatePairs {
		if err := os.WriteFile(file, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s differs from these cases (%v): if you have added one, pass -update-pairs", file, err)
	}
}

func TestSecondImplementationAgreesWithPairVectors(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	if out, err := exec.CommandContext(t.Context(), python, "-B", "testdata/pairs.py").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	raw, err := os.ReadFile("testdata/pairs.json")
	if err != nil {
		t.Fatal(err)
	}
	altered := filepath.Join(t.TempDir(), "altered.json")
	if err := os.WriteFile(altered, bytes.Replace(raw, []byte(`"rule": "producer"`), []byte(`"rule": "register"`), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), python, "-B", "testdata/pairs.py", altered).CombinedOutput(); err == nil || !bytes.Contains(out, []byte("neither the pair")) {
		t.Errorf("want the altered vector named, got %v\n%s", err, out)
	}
}

func TestSignaturesOfAnAdoptionEndWithTheirValidators(t *testing.T) {
	c := newPairChain(t, councilRules(t, nil))
	old, vote := c.adoption(council...), chain.ProposeOrder(alice.address, 2)
	c = c.add(c.inSlot(c.order(alice, vote), c.order(bob, vote), c.order(carol, vote)))
	_, err := c.try(c.inSlot(c.order(alice, old)))
	wantRule(t, err, chain.RuleSystemAccount, chain.ErrInvalidState)

	c = c.add(c.inSlot(c.order(alice, c.adoption(alice, bob, carol))))
	vote = chain.ProposeOrder(alice.address, 1)
	c = c.add(c.inSlot(c.order(alice, vote), c.order(bob, vote), c.order(carol, vote)))
	if c.version() != chain.PairRules || c.validators()[alice.address] != 1 {
		t.Errorf("want rules 2 to outlast a change of the validators, got rules %d and %v", c.version(), c.validators())
	}
}

func TestOnlyAuthorityWithoutARewardCanAdopt(t *testing.T) {
	for reason, change := range map[string]func(*chain.Params){
		"reward of 0": func(p *chain.Params) { p.Reward = 1 },
		"mined":       func(p *chain.Params) { p.Consensus = "pow" },
		"epochs":      func(p *chain.Params) { p.Consensus, p.EpochBlocks, p.MinBond, p.UnbondingBlocks = "stake", 10, 1, 20 },
	} {
		c := newPairChain(t, councilRules(t, change))
		if err := c.rules.Params.CheckAdoption(chain.PairRules); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("want a reason with %q, got %v", reason, err)
		}
		wantRule(t, c.rules.NewOverlay(c.accounts.get, 1).Apply(c.order(alice, c.adoption(council...))), chain.RuleSystemAccount, chain.ErrInvalidState)
	}
}

func TestNamesOfOrganisationsAreNotTakenForRules(t *testing.T) {
	c := newPairChain(t, councilRules(t, func(p *chain.Params) {
		p.Organisations = map[string]chain.Address{"a": newKey("x").address, "rules": newKey("y").address, "slashed": newKey("z").address}
	}))
	if c.version() != chain.SlotRules {
		t.Errorf("want rules 1 at genesis, got %d", c.version())
	}
	if c = c.add(c.inSlot(c.order(alice, c.adoption(council...)))); c.version() != chain.PairRules {
		t.Errorf("want rules 2 after the order, got %d", c.version())
	}
}

// Programs that were written before rules 2 call these functions, and rely on each of them alone.
func TestReleasedFunctionsKeepRulesOne(t *testing.T) {
	c := newPairChain(t, councilRules(t, nil))
	late := c.block(bob, c.slotOf(bob)+50)
	wantRule(t, c.state.VerifyHeader(&late.Header), chain.RuleTimestamp, chain.ErrInvalid)
	wantRule(t, chain.Schedule{}.VerifyHeader(&c.state, &late.Header), chain.RuleTimestamp, chain.ErrInvalid)
	if _, err := c.rules.Execute(late, c.accounts.get); err != nil || c.rules.VerifyProducer(c.validators(), &late.Header) != nil {
		t.Errorf("want Execute and VerifyProducer to leave the timestamp to VerifyHeader, got %v", err)
	}
	early := c.block(c.pairOwner(), c.slotOf(c.other()))
	wantRule(t, c.rules.VerifyProducer(c.validators(), &early.Header), chain.RuleProducer, chain.ErrInvalid)
	_, err := c.rules.Execute(early, c.accounts.get)
	wantRule(t, err, chain.RuleProducer, chain.ErrInvalidState)
}
