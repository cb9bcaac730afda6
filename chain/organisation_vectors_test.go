package chain_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// organisationVectors is testdata/organisations.json, which was written from docs/protocol.md alone.
type organisationVectors struct {
	Keys []struct {
		Name, Seed string
		Address    chain.Address
	}
	GenesisChecks []struct {
		Why, Canonical string
		Valid          bool
		GenesisHash    chain.Hash `json:"genesis_hash"`
	} `json:"genesis_checks"`
	Requests []struct {
		Why, Line, Signed string
		Valid             bool
		GenesisHash       chain.Hash `json:"genesis_hash"`
	}
	Chains   []organisationChain
	Receipts []struct {
		Why, Chain, Name, Fails string
		Confirm                 map[string]string
		WithoutGenesis          string `json:"without_genesis"`
		Receipt                 jsontext.Value
	}
}

type organisationChain struct {
	Name        string
	Genesis     chain.Params
	GenesisHash chain.Hash `json:"genesis_hash"`
	State       any
	Blocks      []struct {
		Why, Canonical string
		State          any
		Recovery       *chain.Recovery
	}
	Rejected []struct {
		Why, Canonical string
		Rule           chain.Rule
		TxIndex        int `json:"tx_index"`
	}
}

func readOrganisationVectors(t testing.TB) *organisationVectors {
	t.Helper()
	raw, err := os.ReadFile("testdata/organisations.json")
	if err != nil {
		t.Fatal(err)
	}
	v := &organisationVectors{}
	decode(t, raw, v)
	if min(len(v.GenesisChecks), len(v.Requests), len(v.Chains), len(v.Receipts)) == 0 {
		t.Fatal("a part of the vectors is empty")
	}
	return v
}

func (v *organisationVectors) rules(t testing.TB, name string) *chain.Rules {
	t.Helper()
	i := slices.IndexFunc(v.Chains, func(c organisationChain) bool { return c.Name == name })
	return newRules(t, v.Chains[i].Genesis)
}

// describe returns a state as the vectors have it, with the names of keys in place of addresses.
func (v *organisationVectors) describe(t testing.TB, accounts accountMap) (state any) {
	t.Helper()
	names := map[chain.Address]string{}
	for _, k := range v.Keys {
		names[k.Address] = k.Name
	}
	system, err := chain.ReadSystemAccount(accounts.get)
	if err != nil {
		t.Fatal(err)
	}
	parts := map[string]map[string]any{"ballots": {}, "keys": {}, "organisations": {}, "validators": {}}
	for voter, b := range system.OrganisationBallots {
		parts["ballots"][names[voter]] = []string{b.Organisation, names[b.Administrator]}
	}
	for a, account := range accounts {
		if w := account.Writer(); w != (chain.Writer{}) {
			parts["keys"][names[a]] = []any{w.Organisation, w.State, w.Added, w.Revoked, w.StolenSince}
		}
	}
	for name, a := range system.Organisations {
		parts["organisations"][name] = names[a]
	}
	for a, power := range system.Validators {
		parts["validators"][names[a]] = power
	}
	raw, err := json.Marshal(parts)
	if err != nil {
		t.Fatal(err)
	}
	decode(t, raw, &state)
	return state
}

// execute returns the accounts after each block, by height.
func (c *organisationChain) execute(t testing.TB, r *chain.Rules) []accountMap {
	t.Helper()
	state, after := r.GenesisState(), []accountMap{accountMap{}.apply(t, r.GenesisAccounts())}
	for i, want := range c.Blocks {
		b, err := r.DecodeBlock([]byte(want.Canonical))
		if err != nil {
			t.Fatalf("%s: %v", want.Why, err)
		}
		if want.Recovery != nil {
			r.Recoveries = map[chain.Hash]chain.Recovery{b.Hash: *want.Recovery}
		}
		diff, err := r.Execute(b, after[i].get)
		if err := errors.Join(err, state.VerifyHeader(&b.Header), r.VerifyTransactions(b.Transactions)); err != nil {
			t.Fatalf("%s: %v", want.Why, err)
		}
		state, after = state.Extend(&b.Header), append(after, after[i].apply(t, diff))
	}
	return after
}

func TestVectorGenesisFilesWithOrganisationsAreValidOrRefused(t *testing.T) {
	for _, v := range readOrganisationVectors(t).GenesisChecks {
		p, err := chain.ParseParams([]byte(v.Canonical))
		if (err == nil) != v.Valid {
			t.Errorf("%s: want valid %t, got %v", v.Why, v.Valid, err)
		} else if v.Valid && newRules(t, p).Genesis().Hash != v.GenesisHash {
			t.Errorf("%s: want the hash %s for %s", v.Why, v.GenesisHash, p.Canonical())
		}
	}
}

func TestVectorWriterRequestsAreValidOrRefused(t *testing.T) {
	v := readOrganisationVectors(t)
	r, seeds := v.rules(t, "writers"), map[chain.Address][]byte{}
	for _, k := range v.Keys {
		seeds[k.Address] = unhex(t, k.Seed)
	}
	for _, v := range v.Requests {
		q, err := chain.ParseWriterRequest(v.Line)
		if err == nil {
			err = q.Verify(v.GenesisHash)
		}
		if (err == nil) != v.Valid {
			t.Errorf("%s: want valid %t, got %v", v.Why, v.Valid, err)
		}
		if err != nil {
			continue
		}
		if got := string(chain.WriterRequestBytes(v.GenesisHash, q.Organisation)); got != v.Signed {
			t.Errorf("%s: signed bytes %s, want %s", v.Why, got, v.Signed)
		}
		if got := r.SignWriterRequest(q.Organisation, seeds[q.Key]).String(); got != v.Line {
			t.Errorf("%s: line %s, want %s", v.Why, got, v.Line)
		}
	}
}

func TestVectorChainsHaveTheStateOfTheirOrganisations(t *testing.T) {
	v := readOrganisationVectors(t)
	for _, c := range v.Chains {
		r := newRules(t, c.Genesis)
		if got := r.Genesis().Hash; got != c.GenesisHash {
			t.Fatalf("%s: genesis hash %s, want %s", c.Name, got, c.GenesisHash)
		}
		for height, accounts := range c.execute(t, r) {
			why, want := "genesis", c.State
			if height > 0 {
				why, want = c.Blocks[height-1].Why, c.Blocks[height-1].State
			}
			if got := v.describe(t, accounts); !reflect.DeepEqual(got, want) {
				t.Errorf("%s, %s: state\n%v, want\n%v", c.Name, why, got, want)
			}
		}
	}
}

func TestVectorBlocksBreakTheRulesOfOrganisations(t *testing.T) {
	for _, c := range readOrganisationVectors(t).Chains {
		r := newRules(t, c.Genesis)
		after := c.execute(t, r)
		for _, bad := range c.Rejected {
			b, err := r.DecodeBlock([]byte(bad.Canonical))
			if err != nil {
				t.Fatalf("%s, %s: %v", c.Name, bad.Why, err)
			}
			_, err = r.Execute(b, after[b.Height-1].get)
			if problem := checkRule(err, bad.Rule, chain.ErrInvalidState); problem != nil {
				t.Errorf("%s, %s: %v", c.Name, bad.Why, problem)
			} else if !strings.HasPrefix(err.Error(), fmt.Sprintf("transaction %d,", bad.TxIndex)) {
				t.Errorf("%s, %s: want an error of transaction %d, got %v", c.Name, bad.Why, bad.TxIndex, err)
			}
		}
	}
}

func TestVectorReceiptsHaveTheirNameAndVerdict(t *testing.T) {
	vectors := readOrganisationVectors(t)
	for _, v := range vectors.Receipts {
		r := vectors.rules(t, v.Chain)
		got := record.Verify(v.Receipt, record.Options{Genesis: r})
		if (got.Result == record.NotValid) != (v.Fails != "") {
			t.Errorf("%s: want the failed check %q, got %s. %s", v.Why, v.Fails, got, got.Basis)
		} else if v.Fails == "" {
			if name, err := r.Organisation(got.Receipt); name != v.Name || err != nil {
				t.Errorf("%s: name %q, %v, want %q", v.Why, name, err, v.Name)
			}
		}
		for name, want := range v.Confirm {
			for genesis, want := range map[*chain.Rules]string{r: want, nil: v.WithoutGenesis} {
				proved := ""
				if want == "valid" {
					proved = name
				}
				got := record.Verify(v.Receipt, record.Options{Genesis: genesis, Organisation: name})
				if string(got.Result) != strings.ToUpper(want) || got.Organisation != proved {
					t.Errorf("%s, as %s, genesis %t: want %s, got %s, from %q", v.Why, name, genesis != nil, want, got, got.Organisation)
				}
			}
		}
	}
}

// The vectors leave this limit out, because a genesis with so many names is large.
func TestChainHasAtMostAThousandNames(t *testing.T) {
	p := easy(t, nil).Params
	p.Validators, p.Organisations = chain.Validators{alice.address: 1}, map[string]chain.Address{}
	for i := range 999 {
		p.Organisations[fmt.Sprint(i)] = chain.AddressOf(fmt.Appendf(nil, "%32d", i))
	}
	r := newRules(t, p)
	o, nonce := r.NewOverlay(accountMap{}.apply(t, r.GenesisAccounts()).get, 1), uint64(0)
	vote := func(data string) error {
		return o.Apply(chain.NewTransaction(chain.Transaction{Data: data, From: alice.address, Nonce: nonce, To: chain.SystemAddress}))
	}
	for _, order := range []string{
		chain.AdministratorOrder(r.SignWriterRequest("last", bob.seed)),
		chain.AdministratorOrder(r.SignWriterRequest("last", carol.seed)), // a replacement adds no name
		chain.RemoveOrganisationOrder("last"),                             // and a removal frees none
	} {
		if err := vote(order); err != nil {
			t.Fatal(err)
		}
		nonce++
	}
	wantRule(t, vote(chain.AdministratorOrder(r.SignWriterRequest("more", alice.seed))), chain.RuleSystemAccount, chain.ErrInvalidState)

	p.Organisations["last"] = bob.address
	if err := p.Check(); err != nil {
		t.Errorf("a genesis with 1000 names: %v", err)
	}
	if p.Organisations["more"] = carol.address; p.Check() == nil {
		t.Error("a genesis with 1001 names was accepted")
	}
}

func FuzzParseWriterRequest(f *testing.F) {
	for _, v := range readOrganisationVectors(f).Requests {
		f.Add(v.Line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		q, err := chain.ParseWriterRequest(line)
		if err == nil && q.String() != line {
			t.Fatalf("got %q, want %q", q, line)
		}
		if err != nil && strings.ContainsAny(err.Error(), "\r\n") {
			t.Fatalf("want an error of one line, got %q", err)
		}
	})
}

// FuzzOrganisationOrder sends any order from a key of the vectors, on any of their states.
func FuzzOrganisationOrder(f *testing.F) {
	v := readOrganisationVectors(f)
	var rules []*chain.Rules
	var states []accountMap
	var senders []chain.Address
	for _, k := range v.Keys {
		senders = append(senders, k.Address)
	}
	for _, c := range v.Chains {
		r, first := newRules(f, c.Genesis), len(states)
		for _, accounts := range c.execute(f, r) {
			rules, states = append(rules, r), append(states, accounts)
		}
		seed := func(raw string) {
			b := executable(f, r, raw)
			for _, tx := range b.Transactions {
				f.Add(uint(first)+uint(b.Height-1), uint(slices.Index(senders, tx.From)), tx.Amount, tx.Data)
			}
		}
		for _, b := range c.Blocks {
			seed(b.Canonical)
		}
		for _, b := range c.Rejected {
			seed(b.Canonical)
		}
	}
	f.Fuzz(func(t *testing.T, state, sender uint, amount uint64, data string) {
		state %= uint(len(states))
		before, from := states[state], senders[sender%uint(len(senders))]
		checkOrder(t, rules[state], before, chain.NewTransaction(chain.Transaction{
			Amount: amount % maxInteger, Data: strings.ToValidUTF8(data, "?"), From: from, Nonce: before[from].Nonce, To: chain.SystemAddress,
		}))
	})
}

// checkOrder checks that the pool and execution agree on an order, that a refused one changes
// nothing, and that no key changes its organisation.
func checkOrder(t *testing.T, r *chain.Rules, before accountMap, tx *chain.Transaction) {
	t.Helper()
	o := r.NewOverlay(before.get, 100)
	refusal := errors.Join(r.VerifyOrder(tx), o.AdmitOrder(tx))
	err := o.Apply(tx)
	after := before.apply(t, o.Diff())
	switch {
	case err == nil && refusal != nil:
		t.Fatalf("%v, but it can be executed", refusal)
	case err != nil && !errors.Is(err, chain.ErrInvalidState):
		t.Fatalf("want a broken rule, got %v", err)
	case refusal == nil && checkRule(err, chain.RuleSystemAccount, chain.ErrInvalidState) == nil:
		t.Fatalf("%v, but the pool accepts it", err)
	case err != nil && !maps.Equal(after, before):
		t.Fatalf("%v, but it made the changes %v", err, o.Diff())
	}
	if got, want := afterVote(t, o), afterVote(t, r.NewOverlay(after.get, 100)); got != want {
		t.Fatalf("the overlay keeps the register %s, but its changes give %s", got, want)
	}
	for a, account := range before {
		if old, now := account.Writer(), after[a].Writer(); old.Organisation != "" && (now.Organisation != old.Organisation || now.Added != old.Added) {
			t.Fatalf("the key %+v became %+v", old, now)
		}
	}
}

// afterVote returns the system account after a validator's vote, which makes o write all that it keeps of it.
func afterVote(t *testing.T, o *chain.Overlay) string {
	t.Helper()
	validators, err := chain.ReadValidators(o.Get)
	if err != nil {
		t.Fatal(err)
	}
	voter := slices.Min(slices.Collect(maps.Keys(validators)))
	account, _ := o.Get(voter)
	vote := chain.Transaction{Data: chain.ProposeOrder(carol.address, 1), From: voter, Nonce: account.Nonce, To: chain.SystemAddress}
	if err := o.Apply(chain.NewTransaction(vote)); err != nil {
		t.Fatal(err)
	}
	account, _ = o.Get(chain.SystemAddress)
	return account.Data
}
