package ledger_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var (
	randomNames  = []string{"north", "south", "east", "west"}
	randomVoters = []string{"alice", "bob"}
	randomKeys   = []string{"alice", "bob", "north", "south", "k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"}
)

// orderTree is a tree of blocks with random orders and records, and the accounts after each block.
type orderTree struct {
	*world
	rng      *rand.Rand
	accounts map[string]map[chain.Address]chain.Account
	address  map[string]chain.Address
	states   map[chain.WriterState]int // how often a key got each
}

// randomTransaction returns an unsigned one and its sender. Most are invalid.
func (w *orderTree) randomTransaction(height uint64) (chain.Transaction, string) {
	pick := func(from []string) string { return from[w.rng.IntN(len(from))] }
	name, target, from := pick(randomNames), pick(randomKeys), pick(randomKeys)
	t := chain.Transaction{To: chain.SystemAddress}
	switch kind := w.rng.IntN(12); {
	case kind < 3:
		t.Data = chain.AddWriterOrder(w.rules.SignWriterRequest(name, key(target)))
	case kind < 6:
		t.Data = chain.RevokeWriterOrder(w.address[target], w.rng.Uint64N(2)*(1+w.rng.Uint64N(height)))
	case kind < 8: // few choices, so that two votes meet
		i := w.rng.IntN(3)
		from, t.Data = pick(randomVoters), chain.AdministratorOrder(w.rules.SignWriterRequest(randomNames[i], key(fmt.Sprint("k", 5+i))))
	case kind < 9 && height > 4:
		from, t.Data = pick(randomVoters), chain.RemoveOrganisationOrder("south")
	default:
		t.To = ""
		t.Data, _ = record.Record{Subject: "pallet", Text: "moved"}.Encode()
	}
	return t, from
}

// growRandom makes a block of those random transactions that are valid.
func (w *orderTree) growRandom(name, parent string) {
	accounts, height := maps.Clone(w.accounts[parent]), w.blocks[parent].Height+1
	get := func(a chain.Address) (chain.Account, error) { return accounts[a], nil }
	o := w.rules.NewOverlay(get, height)
	var txs []*chain.Transaction
	for range 16 {
		t, from := w.randomTransaction(height)
		account, _ := o.Get(w.address[from])
		t.From, t.Nonce = w.address[from], account.Nonce
		before := slices.Clone(o.Diff())
		if err := o.Apply(&t); err == nil {
			txs = append(txs, w.rules.Sign(t, key(from)))
		} else if !errors.Is(err, chain.ErrInvalidState) || !slices.Equal(before, o.Diff()) {
			w.t.Fatalf("%s: %v, and the changes went from %v to %v", t.Data, err, before, o.Diff())
		}
	}
	for _, c := range o.Diff() {
		old, now := c.Old.Writer(), c.New.Writer()
		if old.Organisation != "" && (now.Organisation != old.Organisation || now.Added != old.Added) || old.Revoked != 0 && now.Revoked != old.Revoked && now.State != chain.WriterAdministrator {
			w.t.Fatalf("a key went from %+v to %+v", old, now)
		}
		if accounts[c.Address] = c.New; now.State != old.State {
			w.states[now.State]++
		}
	}
	w.grow(name, parent, txs...)
	w.accounts[name] = accounts
}

// snapshot returns all that a store says about organisations.
func (w *orderTree) snapshot(st *store.Store) (all []any) {
	for _, a := range append(slices.Sorted(maps.Values(w.address)), chain.SystemAddress) {
		got, err := st.Account(a)
		if want := w.accounts[w.names[w.ledger.Tip().Tip.Hash]][a]; err != nil || got != want {
			w.t.Fatalf("account %s: got %+v and %v, want %+v", a, got, err, want)
		}
	}
	for _, name := range randomNames {
		writers, err := st.Writers(name, nil, 100)
		page, pageErr := st.Records(store.RecordQuery{Subject: "pallet", Organisation: name, Limit: 1000})
		if err := errors.Join(err, pageErr); err != nil {
			w.t.Fatal(err)
		}
		all = append(all, writers, page)
	}
	return all
}

// requireNames checks the receipt of each record below the tip.
func (w *orderTree) requireNames() {
	tip := w.names[w.ledger.Tip().Tip.Hash]
	for b := w.blocks[w.names[w.blocks[tip].PrevHash]]; b.Height > 0; b = w.blocks[w.names[b.PrevHash]] {
		for _, tx := range b.Transactions {
			receipt, err := w.ledger.Receipt(tx.ID())
			if err != nil {
				w.t.Fatal(err)
			}
			want := w.accounts[tip][tx.From].Writer().Organisation
			if tx.To == chain.SystemAddress {
				want = ""
			}
			v := record.Verify(receipt.Canonical(), record.Options{Genesis: w.rules, Trust: &receipt.Tip.Hash})
			if v.Result != record.Valid || v.Organisation != want {
				w.t.Fatalf("%s: got %s with the name %q, want %q", tx.Data, v, v.Organisation, want)
			}
		}
	}
}

// The store of each world also verifies itself by a replay when the test ends.
func TestRandomOrdersWithReorgsLeaveTheStateOfAFreshSync(t *testing.T) {
	seeds, states, reorgs := tier.Size[uint64](4, 20, 200), map[chain.WriterState]int{}, 0
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &orderTree{newConsortium(t, "bob"), rand.New(rand.NewPCG(seed, 29)), map[string]map[chain.Address]chain.Account{"g": {}}, map[string]chain.Address{}, states}
			for _, name := range randomKeys {
				w.address[name] = addressOf(w.rules, name)
			}
			for _, c := range w.rules.GenesisAccounts() {
				w.accounts["g"][c.Address] = c.New
			}
			for range 8 {
				fork := w.ledger.Tip().Tip.Height - w.rng.Uint64N(min(4, w.ledger.Tip().Tip.Height+1))
				hash, _ := w.store.HashAt(fork)
				parent := w.names[hash]
				if fork < w.ledger.Tip().Tip.Height {
					reorgs++
				}
				for range w.ledger.Tip().Tip.Height - fork + 1 {
					name := fmt.Sprint("#", len(w.blocks))
					w.growRandom(name, parent)
					if _, err := w.fetch(name); err != nil {
						t.Fatal(err)
					}
					parent = name
					w.snapshot(w.store)
				}
			}
			w.requireNames()
			fresh := newConsortium(t, "bob")
			for height := range w.ledger.Tip().Tip.Height {
				hash, _ := w.store.HashAt(height + 1)
				if _, err := fresh.ledger.AddBlocks(fromSync, w.fresh(w.names[hash])); err != nil {
					t.Fatal(err)
				}
			}
			if got, want := w.snapshot(fresh.store), w.snapshot(w.store); !reflect.DeepEqual(got, want) {
				t.Errorf("a new node has %+v, want %+v", got, want)
			}
		})
	}
	if delete(states, ""); len(states) != 5 || reorgs == 0 {
		t.Errorf("the test reached only the states %v, with %d reorgs", states, reorgs)
	}
}
