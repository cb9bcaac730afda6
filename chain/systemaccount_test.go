package chain_test

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// systemAccountVector is a chain of testdata/finality.json, made by an independent implementation:
// the state after each block, and blocks that break one rule.
type systemAccountVector struct {
	Name        string
	Genesis     chain.Params
	GenesisHash chain.Hash `json:"genesis_hash"`
	Recovery    *chain.Recovery
	Refused     []struct {
		Recovery chain.Recovery
		Why      string
	}
	Blocks   []systemAccountBlock
	Rejected []struct {
		Canonical, Why string
		Parent         chain.Hash
		Rule           chain.Rule
	}
}

type systemAccountBlock struct {
	Canonical      string
	Hash           chain.Hash
	Validators     chain.Validators
	ValidatorsHash chain.Hash `json:"validators_hash"`
	Ballots        map[chain.Address]chain.Ballot
	Bonds          map[chain.Address]uint64
	Unbonding      []chain.Unbonding
	Slashed        []chain.Address
	Accounts       accountMap
}

// executable decodes a block without the rules for headers, which other tests check.
func executable(t testing.TB, r *chain.Rules, raw string) *chain.Block {
	t.Helper()
	var b struct {
		chain.Header
		Transactions []jsontext.Value
	}
	decode(t, []byte(raw), &b)
	txs := make([]*chain.Transaction, len(b.Transactions))
	for i, raw := range b.Transactions {
		var err error
		if txs[i], err = r.DecodeTransaction(raw); err != nil {
			t.Fatal(err)
		}
	}
	return chain.NewBlock(b.Header, txs)
}

func TestVectorChainsHaveTheStateOfTheSystemAccount(t *testing.T) {
	raw, err := os.ReadFile("testdata/finality.json")
	if err != nil {
		t.Fatal(err)
	}
	var v struct{ Chains []systemAccountVector }
	if err := json.Unmarshal(raw, &v); err != nil {
		t.Fatal(err)
	}
	refused := 0
	for _, v := range v.Chains {
		t.Run(v.Name, func(t *testing.T) {
			r := chain.ExecutionRules(v.Genesis)
			if got := r.Genesis().Hash; got != v.GenesisHash {
				t.Fatalf("genesis hash %s, want %s", got, v.GenesisHash)
			}
			accounts := accountMap{}.apply(t, r.GenesisAccounts())
			after := map[chain.Hash]accountMap{v.GenesisHash: accounts}
			for i, want := range v.Blocks {
				if i > 0 {
					accounts = v.execute(t, r, want, accounts)
				}
				checkSystemAccount(t, i, accounts, want)
				after[want.Hash] = accounts
			}
			for _, bad := range v.Rejected {
				if !slices.Contains([]chain.Rule{chain.RuleSystemAccount, chain.RuleOverflow}, bad.Rule) {
					continue // a rule for headers
				}
				refused++
				b := executable(t, r, bad.Canonical)
				_, err := r.Execute(b, after[bad.Parent].get)
				if problem := checkRule(err, bad.Rule, chain.ErrInvalidState); problem != nil {
					t.Errorf("%s: %v", bad.Why, problem)
				}
				if bad.Rule == chain.RuleSystemAccount {
					checkRefusedOrder(t, r, b, after[bad.Parent], err)
				}
			}
		})
	}
	if refused < 30 {
		t.Errorf("%d blocks were refused, want those of all orders", refused)
	}
}

// execute returns the accounts after a block, and after the recovery if it was adopted there.
func (v *systemAccountVector) execute(t *testing.T, r *chain.Rules, want systemAccountBlock, parent accountMap) accountMap {
	t.Helper()
	b := executable(t, r, want.Canonical)
	diff, err := r.Execute(b, parent.get)
	if v.Recovery != nil && v.Recovery.Block == want.Hash && err == nil {
		for _, refused := range v.Refused {
			_, err := executeWith(r, b, parent, refused.Recovery)
			if problem := checkRule(err, chain.RuleSystemAccount, chain.ErrInvalidState); problem != nil {
				t.Errorf("%s: %v", refused.Why, problem)
			}
		}
		diff, err = executeWith(r, b, parent, *v.Recovery)
	}
	if err != nil {
		t.Fatalf("block %d: %v", b.Height, err)
	}
	after := parent.apply(t, diff)
	if before := after.undo(t, diff); !maps.Equal(before, parent) {
		t.Errorf("block %d undone: %v, want %v", b.Height, before, parent)
	}
	return after
}

// executeWith executes a block after which a recovery was adopted.
func executeWith(r *chain.Rules, b *chain.Block, parent accountMap, recovery chain.Recovery) (chain.Diff, error) {
	adopted := *r
	adopted.Recoveries = map[chain.Hash]chain.Recovery{b.Hash: recovery}
	return adopted.Execute(b, parent.get)
}

func checkSystemAccount(t *testing.T, height int, accounts accountMap, want systemAccountBlock) {
	t.Helper()
	balances := maps.Clone(accounts)
	if len(want.Validators) > 0 {
		got, err := chain.ReadSystemAccount(accounts.get)
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(want.Slashed)
		wanted := &chain.SystemAccount{Ballots: want.Ballots, Bonds: want.Bonds, Slashed: want.Slashed, Unbonding: want.Unbonding, Validators: want.Validators}
		if !reflect.DeepEqual(got, wanted) {
			t.Errorf("block %d: register\n%+v, want\n%+v", height, got, wanted)
		}
		v, err := chain.ReadValidators(accounts.get)
		if err != nil || v.Hash() != want.ValidatorsHash {
			t.Errorf("block %d: validators %v, %v, want %v", height, v, err, want.Validators)
		}
		account := balances[chain.SystemAddress]
		account.Data = ""
		balances[chain.SystemAddress] = account
	}
	if balances, wanted := balances.tidy(), want.Accounts.tidy(); !maps.Equal(balances, wanted) {
		t.Errorf("block %d: accounts\n%v, want\n%v", height, balances, wanted)
	}
}

// checkRefusedOrder checks that the pool would refuse the order that makes a block invalid,
// and only that one, and that ExplainTransaction names the same error.
func checkRefusedOrder(t *testing.T, r *chain.Rules, b *chain.Block, parent accountMap, want error) {
	t.Helper()
	broken, _ := errors.AsType[*chain.RuleError](want)
	accounts := r.NewOverlay(parent.get, b.Height)
	for _, tx := range b.Transactions {
		system, err := chain.ReadSystemAccount(accounts.Get)
		if err != nil {
			t.Fatal(err)
		}
		results, err := r.ExplainTransaction(tx.Raw(), accounts.Get)
		if err != nil {
			t.Fatal(err)
		}
		refusal := r.VerifyOrder(tx)
		if refusal == nil && tx.To == chain.SystemAddress {
			refusal = r.CheckOrder(tx, system)
		}
		if accounts.Apply(tx) == nil {
			if refusal != nil {
				t.Errorf("%v, but it can be executed", refusal)
			}
			continue
		}
		if refused, _ := errors.AsType[*chain.RuleError](refusal); refused == nil || *refused != *broken {
			t.Errorf("refused because of %v, want %v", refusal, broken)
		}
		i := slices.IndexFunc(results, func(r chain.RuleResult) bool { return !r.OK })
		if i < 0 || results[i] != (chain.RuleResult{Rule: broken.Rule, Want: broken.Want, Got: broken.Got}) {
			t.Errorf("explained as %+v, want %v", results, broken)
		}
		return
	}
}

func TestRecoveryNamesItsBlockAndNodes(t *testing.T) {
	p := easy(t, nil).Params
	p.Validators = chain.Validators{alice.address: 1}
	b, bare := chain.NewBlock(chain.Header{Height: 1, Miner: carol.address}, nil), easy(t, nil)
	r := chain.ExecutionRules(p)
	accounts := accountMap{}.apply(t, r.GenesisAccounts())
	for why, refused := range map[string]struct {
		rules    *chain.Rules
		recovery chain.Recovery
	}{
		"no validators on this chain": {bare, chain.Recovery{Height: 1, Validators: p.Validators}},
		"another height":              {r, chain.Recovery{Height: 2, Validators: p.Validators}},
		"nobody":                      {r, chain.Recovery{Height: 1}},
		"the register as a validator": {r, chain.Recovery{Height: 1, Validators: chain.Validators{chain.SystemAddress: 1}}},
	} {
		_, err := executeWith(refused.rules, b, accounts, refused.recovery)
		if problem := checkRule(err, chain.RuleSystemAccount, chain.ErrInvalidState); problem != nil {
			t.Errorf("%s: %v", why, problem)
		}
	}
}

// stakers have accounts on the chain of drawnChain. Dave, the first, has MaxInteger units, so
// that there is no room for his bond when it is paid out.
var stakers = []key{dave, alice, bob, carol, erin, newKey("frank"), newKey("grace")}

// drawnChain is a chain with stake on which a test executes random orders. It counts what
// happened, because a test without some of it shows little.
type drawnChain struct {
	rules    *chain.Rules
	accounts accountMap
	slot     uint64                   // of the last block
	evidence map[chain.Address]string // the data of an order against each staker
	happened map[string]int
}

func newDrawnChain(happened map[string]int) *drawnChain {
	p := chain.Params{
		Allocations: map[chain.Address]uint64{dave.address: maxInteger}, BlockIntervalMS: 1, ChainID: "stake", Consensus: "stake", EpochBlocks: 3, MinBond: 20,
		Reward: 7, UnbondingBlocks: 6, Validators: chain.Validators{alice.address: 100, bob.address: 60, dave.address: 15},
	}
	for _, k := range stakers {
		p.Allocations[k.address] = max(p.Allocations[k.address], 200)
	}
	c := &drawnChain{rules: chain.ExecutionRules(p), evidence: map[chain.Address]string{}, happened: happened}
	for _, k := range stakers {
		a, b := chain.NewVote(k.address, 1, 0, chain.Finalize, chain.Candidate{Height: 1}), chain.NewVote(k.address, 1, 0, chain.Skip, chain.Candidate{})
		a.Sign(c.rules.Genesis().Hash, chain.Hash{1}, k.seed)
		b.Sign(c.rules.Genesis().Hash, chain.Hash{1}, k.seed)
		c.evidence[k.address] = chain.EvidenceOrder(a, b, chain.Hash{1})
	}
	return c
}

func (c *drawnChain) system(t *rapid.T, accounts chain.Accounts) *chain.SystemAccount {
	r, err := chain.ReadSystemAccount(accounts)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// held returns the sum of a's bond and unbonding amounts.
func held(r *chain.SystemAccount, a chain.Address) uint64 {
	sum := r.Bonds[a]
	for _, u := range r.Unbonding {
		if u.Address == a {
			sum += u.Amount
		}
	}
	return sum
}

// draw returns a transaction, which cannot always be executed.
func (c *drawnChain) draw(t *rapid.T, nonces chain.Accounts) (tx *chain.Transaction, kind string) {
	if account, _ := nonces(dave.address); account.Nonce == 0 {
		return chain.NewTransaction(chain.Transaction{From: dave.address, To: chain.SystemAddress, Data: chain.UnbondOrder(15)}), "unbond"
	}
	address := rapid.Custom(func(t *rapid.T) chain.Address { return rapid.SampledFrom(stakers).Draw(t, "staker").address })
	from, units := rapid.SampledFrom(stakers[1:]).Draw(t, "from").address, rapid.Uint64Range(1, 120).Draw(t, "units")
	account, _ := nonces(from)
	fields := chain.Transaction{From: from, Nonce: account.Nonce, To: chain.SystemAddress, Fee: rapid.Uint64Range(0, 2).Draw(t, "fee")}
	switch kind = rapid.SampledFrom([]string{"bond", "bond", "bond", "unbond", "unbond", "unbond", "pay", "evidence"}).Draw(t, "kind"); kind {
	case "bond":
		fields.Amount = units
	case "unbond":
		fields.Data = chain.UnbondOrder(units)
	case "pay":
		fields.To, fields.Amount = address.Draw(t, "to"), units
	case "evidence":
		fields.Data = c.evidence[address.Draw(t, "accused")]
	}
	return chain.NewTransaction(fields), kind
}

// nextTurn returns the header of a block in the next slot that is not Dave's, who has no room
// for the reward.
func (c *drawnChain) nextTurn(t *rapid.T, height uint64) chain.Header {
	validators := c.system(t, c.accounts.get).Validators
	for c.slot++; validators.Owner(c.slot) == dave.address; {
		c.slot++
	}
	return chain.Header{Height: height, Miner: validators.Owner(c.slot), Timestamp: c.slot}
}

// extend executes a random block, and returns its changes and how many units it destroyed.
func (c *drawnChain) extend(t *rapid.T, height uint64) (diff chain.Diff, destroyed uint64) {
	o := c.rules.NewOverlay(c.accounts.get, height)
	b := chain.NewBlock(c.nextTurn(t, height), nil)
	var fees uint64
	for range rapid.IntRange(0, 6).Draw(t, "transactions") {
		tx, kind := c.draw(t, o.Get)
		before := c.system(t, o.Get)
		if o.Apply(tx) != nil {
			c.happened["refused "+kind]++
			if !reflect.DeepEqual(c.system(t, o.Get), before) {
				t.Fatalf("a refused %s changed the register", kind)
			}
			continue
		}
		c.happened[kind]++
		b.Transactions, fees = append(b.Transactions, tx), fees+tx.Fee
		for accused, data := range c.evidence {
			if tx.Data == data {
				lost := held(before, accused)
				destroyed += lost - lost/20
			}
		}
	}
	if err := o.Reward(b.Miner, c.rules.Params.Reward, fees); err != nil {
		t.Fatal(err)
	}
	paid := map[chain.Address]uint64{}
	for _, u := range c.system(t, o.Get).Unbonding {
		if u.Height == height {
			account, _ := o.Get(u.Address)
			credit := min(u.Amount, maxInteger-account.Balance-paid[u.Address])
			paid[u.Address] += credit
			destroyed += u.Amount - credit
			c.happened["payment"]++
			if credit < u.Amount {
				c.happened["cut payment"]++
			}
		}
	}
	diff, err := c.rules.Execute(b, c.accounts.get)
	if err != nil {
		t.Fatal(err)
	}
	return diff, destroyed
}

func TestSystemAccountLosesAndCreatesNoUnits(t *testing.T) {
	happened := map[string]int{}
	rapid.Check(t, func(t *rapid.T) {
		c := newDrawnChain(happened)
		c.accounts = accountMap{}.apply(t, c.rules.GenesisAccounts())
		genesis := c.accounts
		var diffs []chain.Diff
		for height := range rapid.Uint64Range(1, 20).Draw(t, "height") {
			diff, destroyed := c.extend(t, height+1)
			before, validators := c.accounts, c.system(t, c.accounts.get).Validators
			c.accounts, diffs = before.apply(t, diff), append(diffs, diff)
			if got, want := total(c.accounts), total(before)+c.rules.Params.Reward-destroyed; got != want {
				t.Fatalf("block %d: %d units after it, want %d, with %d destroyed", height+1, got, want, destroyed)
			}
			r, sum := c.system(t, c.accounts.get), uint64(0)
			for _, k := range stakers {
				sum += held(r, k.address)
			}
			if got := c.accounts[chain.SystemAddress].Balance; got != sum {
				t.Fatalf("block %d: the register has %d units, but bonds and unbonding amounts are %d", height+1, got, sum)
			}
			if !maps.Equal(r.Validators, validators) {
				if happened["epoch"]++; (height+1)%c.rules.Params.EpochBlocks != 0 {
					t.Fatalf("block %d changed the validators, which is not the end of an epoch", height+1)
				}
			}
		}
		for _, diff := range slices.Backward(diffs) {
			c.accounts = c.accounts.undo(t, diff)
		}
		if !maps.Equal(c.accounts, genesis) {
			t.Fatalf("undone: %v, want %v", c.accounts, genesis)
		}
	})
	for _, kind := range []string{"bond", "unbond", "evidence", "payment", "cut payment", "epoch", "refused bond", "refused unbond", "refused evidence"} {
		if happened[kind] == 0 {
			t.Errorf("no %s happened", kind)
		}
	}
	t.Log(happened)
}

// TestPaymentsAllocateNothingForOrders checks that chains without validators do not pay for
// the system account.
func TestPaymentsAllocateNothingForOrders(t *testing.T) {
	txs := make([]*chain.Transaction, 1000)
	for i := range txs {
		txs[i] = chain.NewTransaction(chain.Transaction{From: alice.address, To: bob.address, Amount: 1, Nonce: uint64(i)})
	}
	r, b := easy(t, nil), chain.NewBlock(chain.Header{Height: 1, Miner: carol.address}, txs)
	accounts := accountMap{}.apply(t, r.GenesisAccounts())
	allocated := testing.AllocsPerRun(10, func() {
		if _, err := r.Execute(b, accounts.get); err != nil {
			t.Fatal(err)
		}
	})
	if allocated > 100 {
		t.Errorf("%v allocations for %d payments", allocated, len(txs))
	}
}

// BenchmarkExecuteOrders executes 1,000 bonds where there are 10,000 already. The system account is
// read and written once.
func BenchmarkExecuteOrders(b *testing.B) {
	r := chain.ExecutionRules(chain.Params{BlockIntervalMS: 1, Consensus: "stake", EpochBlocks: 200, UnbondingBlocks: 400, Validators: chain.Validators{alice.address: 100}})
	state := chain.SystemAccount{Bonds: map[chain.Address]uint64{}, Validators: r.Params.Validators}
	txs := make([]*chain.Transaction, 1000)
	for i := range 10_000 {
		hash := sha256.Sum256(binary.BigEndian.AppendUint64(nil, uint64(i)))
		state.Bonds[chain.AddressOf(hash[:])] = 100
		if i < len(txs) {
			txs[i] = chain.NewTransaction(chain.Transaction{From: chain.AddressOf(hash[:]), To: chain.SystemAddress, Amount: 1})
		}
	}
	data, err := canonical.Marshal(state)
	if err != nil {
		b.Fatal(err)
	}
	system := chain.Account{Balance: 1_000_000, Data: string(data)}
	accounts := func(a chain.Address) (chain.Account, error) {
		if a == chain.SystemAddress {
			return system, nil
		}
		return chain.Account{Balance: 1000}, nil
	}
	for _, n := range []int{0, 1, len(txs)} {
		b.Run(fmt.Sprintf("orders=%d", n), func(b *testing.B) {
			block := chain.NewBlock(chain.Header{Height: 1, Miner: alice.address}, txs[:n])
			b.ReportAllocs()
			for b.Loop() {
				if _, err := r.Execute(block, accounts); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// FuzzOrder checks that an order is accepted, or refused for a rule of the system account.
func FuzzOrder(f *testing.F) {
	raw, err := os.ReadFile("testdata/finality.json")
	if err != nil {
		f.Fatal(err)
	}
	var vectors struct{ Chains []systemAccountVector }
	if err := json.Unmarshal(raw, &vectors); err != nil || len(vectors.Chains) == 0 {
		f.Fatalf("want chains, got %v", err)
	}
	var chains []*chain.Rules
	for _, v := range vectors.Chains {
		r, err := chain.NewRules(v.Genesis)
		if err != nil {
			f.Fatal(err)
		}
		if len(v.Genesis.Validators) > 0 {
			chains = append(chains, r)
		}
		for _, b := range v.Blocks {
			for _, tx := range executable(f, r, b.Canonical).Transactions {
				f.Add(tx.Data, tx.Amount)
			}
		}
	}
	f.Fuzz(func(t *testing.T, data string, amount uint64) {
		for _, r := range chains {
			err := r.VerifyOrder(&chain.Transaction{To: chain.SystemAddress, Data: data, Amount: amount})
			if err != nil && !errors.Is(err, chain.ErrInvalidState) || err == nil && data != "" && !json.Valid([]byte(data)) {
				t.Errorf("order %q: got %v", data, err)
			}
		}
	})
}
