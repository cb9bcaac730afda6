package chain_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	"os"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// scheduleVectors are the parts of testdata/finality.json about genesis and the schedule. An independent
// implementation made it.
type scheduleVectors struct {
	GenesisChecks []struct {
		Canonical   string
		GenesisHash string `json:"genesis_hash"`
		Valid       bool
		Why         string
	} `json:"genesis_checks"`
	Slots []struct {
		Validators chain.Validators
		Owners     []chain.Address
		Far        []struct {
			Slot  uint64
			Owner chain.Address
		}
	}
	Chains []finalityChain
}

type finalityChain struct {
	Name    string
	Genesis jsontext.Value
	Blocks  []struct {
		Canonical  string
		Hash       chain.Hash
		Validators chain.Validators
	}
	Rejected []struct {
		Canonical string
		Parent    chain.Hash
		Rule      chain.Rule
		Why       string
	}
}

// readFinalityVectors reads the parts of testdata/finality.json that T has fields for.
func readFinalityVectors[T any](t testing.TB) *T {
	t.Helper()
	raw, err := os.ReadFile("testdata/finality.json")
	if err != nil {
		t.Fatal(err)
	}
	v := new(T)
	if err := json.Unmarshal(raw, v); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestVectorGenesisWithValidatorsIsChecked(t *testing.T) {
	for _, v := range readFinalityVectors[scheduleVectors](t).GenesisChecks {
		p, err := chain.ParseParams([]byte(v.Canonical))
		if !v.Valid {
			if err == nil || !strings.Contains(err.Error(), "field ") {
				t.Errorf("%s: want an error that names the field, got: %v", v.Why, err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", v.Why, err)
			continue
		}
		if got := string(p.Canonical()); got != v.Canonical {
			t.Errorf("%s: canonical parameters\n%s\nwant\n%s", v.Why, got, v.Canonical)
		}
		if got := newRules(t, p).Genesis().Hash.String(); got != v.GenesisHash {
			t.Errorf("%s: genesis hash %s, want %s", v.Why, got, v.GenesisHash)
		}
	}
}

func TestVectorSlotsHaveTheirOwners(t *testing.T) {
	p := chain.Params{BlockIntervalMS: 1000, Timestamp: 5000}
	for i, v := range readFinalityVectors[scheduleVectors](t).Slots {
		next := map[chain.Address]uint64{} // first slot of each, seen from slot 0
		for n, want := range v.Owners {
			slot := uint64(n + 1)
			if got := v.Validators.Owner(slot); got != want {
				t.Errorf("set %d: slot %d belongs to %s, want %s", i, slot, got, want)
			}
			if _, known := next[want]; !known {
				next[want] = slot
			}
		}
		for _, far := range v.Far {
			if got := v.Validators.Owner(far.Slot); got != far.Owner {
				t.Errorf("set %d: slot %d belongs to %s, want %s", i, far.Slot, got, far.Owner)
			}
		}
		for owner, slot := range next {
			for _, after := range []uint64{0, 5000, p.SlotStart(slot) - 1} {
				if got, ok := p.NextSlot(v.Validators, owner, after); !ok || got != p.SlotStart(slot) {
					t.Errorf("set %d: next turn of %s after %d is %d (%v), want %d", i, owner, after, got, ok, p.SlotStart(slot))
				}
			}
			if got, ok := p.NextSlot(v.Validators, owner, p.SlotStart(slot)); ok && got <= p.SlotStart(slot) {
				t.Errorf("set %d: next turn of %s after slot %d begins at %d", i, owner, slot, got)
			}
		}
		if at, ok := p.NextSlot(v.Validators, alice.address, 5000); ok {
			t.Errorf("set %d: a stranger has a turn at %d", i, at)
		}
	}
}

// scheduleRules are those that a block can break before it is executed.
var scheduleRules = map[chain.Rule]bool{
	chain.RuleForm: true, chain.RuleSeal: true, chain.RuleProducer: true,
	chain.RuleTimestamp: true, chain.RuleDifficulty: true,
}

func TestVectorBlocksOfAScheduleAreChecked(t *testing.T) {
	rejected := map[chain.Rule]int{}
	for _, v := range readFinalityVectors[scheduleVectors](t).Chains {
		p, err := chain.ParseParams(v.Genesis)
		if err != nil {
			t.Fatalf("%s: %v", v.Name, err)
		}
		r := newRules(t, p)
		if !p.HasSchedule() {
			continue
		}
		state := r.GenesisState()
		states := map[chain.Hash]chain.State{state.Tip.Hash: state}
		validators := map[chain.Hash]chain.Validators{state.Tip.Hash: v.Blocks[0].Validators}
		check := func(raw string, parent chain.Hash) (*chain.Block, error) {
			b, err := r.DecodeBlock([]byte(raw))
			if err != nil {
				return nil, err
			}
			state := states[parent]
			if err := state.VerifyHeader(&b.Header); err != nil {
				return nil, err
			}
			return b, r.VerifyProducer(validators[parent], &b.Header)
		}
		for _, want := range v.Blocks[1:] {
			b, err := check(want.Canonical, state.Tip.Hash)
			if err != nil {
				t.Fatalf("%s: block %s: %v", v.Name, want.Hash, err)
			}
			if got := string(chain.NewBlock(b.Header, b.Transactions).Raw()); got != want.Canonical || b.Hash != want.Hash {
				t.Errorf("%s: canonical\n%s\nwant\n%s", v.Name, got, want.Canonical)
			}
			state = state.Extend(&b.Header)
			states[b.Hash], validators[b.Hash] = state, want.Validators
		}
		if want := (chain.Work{}).Add(state.Tip.Height + 1); state.Work != want {
			t.Errorf("%s: work %s at height %d, want %s", v.Name, state.Work, state.Tip.Height, want)
		}
		for _, bad := range v.Rejected {
			if scheduleRules[bad.Rule] {
				rejected[bad.Rule]++
				_, err := check(bad.Canonical, bad.Parent)
				if problem := checkRule(err, bad.Rule, chain.ErrInvalid); problem != nil {
					t.Errorf("%s: %s: %v", v.Name, bad.Why, problem)
				}
				checkExplained(t, r, bad.Canonical, bad.Rule, states[bad.Parent], systemAccountOf(validators[bad.Parent]))
			}
		}
	}
	for rule := range scheduleRules {
		if rejected[rule] == 0 {
			t.Errorf("no vector breaks rule %s", rule)
		}
	}
}

// checkExplained fails unless ExplainBlock names the rule as the first broken one.
func checkExplained(t *testing.T, r *chain.Rules, raw string, rule chain.Rule, parent chain.State, accounts chain.Accounts) {
	t.Helper()
	results, err := r.ExplainBlock([]byte(raw), func(*chain.Header) (chain.State, chain.Accounts, error) { return parent, accounts, nil })
	if err != nil {
		t.Fatal(err)
	}
	for _, result := range results {
		if !result.OK {
			if result.Rule != rule {
				t.Errorf("explained as rule %s, want %s", result.Rule, rule)
			}
			return
		}
	}
	t.Errorf("explained as valid, want rule %s broken", rule)
}

// systemAccountOf returns accounts of which only the system account exists.
func systemAccountOf(v chain.Validators) chain.Accounts {
	rules := &chain.Rules{Params: chain.Params{Validators: v}}
	return accountMap{chain.SystemAddress: rules.GenesisAccounts()[0].New}.get
}

// withSchedule returns a fixture whose only validator is Alice.
func withSchedule() fixture {
	p := chain.Params{
		BlockIntervalMS: 10_000, ChainID: "turns", Consensus: "authority", InitialDifficulty: 1,
		MaxBlockBytes: 100_000, MaxDataBytes: 97_000, Timestamp: 1_790_000_000_000,
		Validators: chain.Validators{alice.address: 1},
	}
	r, err := chain.NewRules(p)
	if err != nil {
		panic(err)
	}
	return fixture{r, r.GenesisState(), accountMap{chain.SystemAddress: r.GenesisAccounts()[0].New}}
}

// turn validates an empty block that k has signed for the next slot. It calls before ahead of
// that, and after behind it.
func (s fixture) turn(k key, before, after func(*chain.Header)) error {
	h := s.state.NextHeader(k.address, "", s.rules.Params.SlotStart(1))
	if before != nil {
		before(&h)
	}
	h.Sign(k.seed)
	if after != nil {
		after(&h)
	}
	return s.validate(chain.NewBlock(h, nil).Raw())
}

var scheduleViolations = []violation{
	{chain.RuleForm, invalid, "a signature with proof of work", func(s fixture) error {
		return s.tampered(func(h *chain.Header) { h.Signature[0] = 1 })
	}},
	{chain.RuleForm, invalid, "a signature of zeros with proof of work", func(s fixture) error {
		raw := string(child(s.state, nil, nil).Raw())
		return s.validate([]byte(strings.Replace(raw, `,"timestamp"`, `,"signature":"`+strings.Repeat("0", 128)+`","timestamp"`, 1)))
	}},
	{chain.RuleForm, invalid, "no signature of the producer", func(fixture) error {
		return withSchedule().turn(alice, nil, func(h *chain.Header) { h.Signature = chain.Signature{} })
	}},
	{chain.RuleSeal, invalid, "a signature of somebody else", func(fixture) error {
		return withSchedule().turn(bob, func(h *chain.Header) { h.Miner = alice.address }, nil)
	}},
	{chain.RuleSeal, invalid, "a nonce", func(fixture) error {
		return withSchedule().turn(alice, nil, func(h *chain.Header) { h.Nonce = 1; h.Hash = h.ComputeHash() })
	}},
	{chain.RuleTimestamp, invalid, "between two slots", func(fixture) error {
		return withSchedule().turn(alice, func(h *chain.Header) { h.Timestamp++ }, nil)
	}},
	{chain.RuleDifficulty, invalid, "2 without proof of work", func(fixture) error {
		return withSchedule().turn(alice, func(h *chain.Header) { h.Difficulty = 2 }, nil)
	}},
	{chain.RuleProducer, invalid, "a stranger", func(fixture) error {
		return withSchedule().turn(bob, nil, nil)
	}},
}

func TestProducerSealsItsSlot(t *testing.T) {
	s := withSchedule()
	if err := s.turn(alice, nil, nil); err != nil {
		t.Error(err)
	}
	genesis := s.rules.Genesis().Header
	if _, err := s.rules.DecodeHeader(genesis.Canonical()); err != nil {
		t.Errorf("genesis: %v", err)
	}
}

// TestSignedBlockHasSpaceForTheLargestTransaction checks the limits of protocol §12.3: with any
// note, a signed block has at most 2203 bytes around its transactions. Producers shorten the
// note to keep within the 2100 bytes that the largest transaction leaves.
func TestSignedBlockHasSpaceForTheLargestTransaction(t *testing.T) {
	s := withSchedule()
	widest := s.state.NextHeader(alice.address, strings.Repeat("\x01", chain.MaxNoteBytes), maxInteger)
	widest.Height, widest.TxCount = maxInteger, maxInteger
	widest.Sign(alice.seed)
	if size := len(chain.NewBlock(widest, nil).Raw()); size > 2100 || size <= 2094 {
		t.Errorf("got %d bytes around the transactions, want 2100 or a few less", size)
	}
	widest.Data, widest.Difficulty, widest.Nonce = strings.Repeat("\x01", chain.MaxNoteBytes), 1, 0
	if size := len(chain.NewBlock(widest, nil).Raw()); size != 2203 {
		t.Errorf("got %d bytes around the transactions with the longest note, want 2203", size)
	}
	if size := len(widest.Canonical()); size != 2185 {
		t.Errorf("got a header of %d bytes, want 2185", size)
	}
}

func TestClocksOfProducersMustAgreeWithinHalfASlot(t *testing.T) {
	p := easy(t, nil).Params
	if got := p.MaxAheadMS(); got != 30_000 {
		t.Errorf("pow: %d ms", got)
	}
	if p.Consensus = "stake"; p.MaxAheadMS() != 5000 {
		t.Errorf("stake: %d ms", p.MaxAheadMS())
	}
}
