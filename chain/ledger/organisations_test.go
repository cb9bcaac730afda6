package ledger_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// newConsortium returns a chain whose organisations have keys of their own names. Alice is the
// only validator, unless others are given.
func newConsortium(t testing.TB, validators ...string) *world {
	t.Helper()
	return newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		bare, _ := chain.NewRules(*p)
		p.MaxDataBytes, p.Validators = 2048, chain.Validators{addressOf(bare, "alice"): 1}
		for _, name := range validators {
			p.Validators[addressOf(bare, name)] = 1
		}
		p.Organisations = map[string]chain.Address{"north": addressOf(bare, "north"), "south": addressOf(bare, "south")}
	})
}

func (w *world) order(from string, nonce uint64, data string) *chain.Transaction {
	return w.rules.Sign(chain.Transaction{To: chain.SystemAddress, Nonce: nonce, Data: data}, key(from))
}

func (w *world) addWriter(organisation string, nonce uint64, writer string) *chain.Transaction {
	return w.order(organisation, nonce, chain.AddWriterOrder(w.rules.SignWriterRequest(organisation, key(writer))))
}

func (w *world) revoke(organisation string, nonce uint64, writer string, stolenSince uint64) *chain.Transaction {
	return w.order(organisation, nonce, chain.RevokeWriterOrder(addressOf(w.rules, writer), stolenSince))
}

func requireRule(t *testing.T, err error, rule chain.Rule, words string) {
	t.Helper()
	if broken, ok := errors.AsType[*chain.RuleError](err); !ok || broken.Rule != rule || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want the rule %s and %q", err, rule, words)
	}
}

func TestStrangerIsRefusedWithTheWayToGetAdmitted(t *testing.T) {
	w := newConsortium(t)
	for _, from := range []string{"mallory", "alice"} { // a validator only votes
		for _, nonce := range []uint64{0, 5} {
			requireRule(t, w.submit(fromAPI, w.records(from, nonce, 1, 0)[0]), chain.RuleWriter, "lp2pnode writer request")
		}
	}
	w.draw("g─a", map[string][]*chain.Transaction{"a": w.records("mallory", 0, 1, 0)})
	requireRule(t, w.gossip("a"), chain.RuleWriter, "belongs to no organisation")
	w.requireBest("g")
}

func TestWaitingTransactionsOfARevokedKeyLeaveThePool(t *testing.T) {
	for name, order := range map[string]func(*world) *chain.Transaction{
		"retired": func(w *world) *chain.Transaction { return w.revoke("north", 1, "bob", 0) },
		"stolen":  func(w *world) *chain.Transaction { return w.revoke("north", 1, "bob", 1) },
		"removed": func(w *world) *chain.Transaction { return w.order("alice", 0, chain.RemoveOrganisationOrder("north")) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newConsortium(t)
			w.extend(w.addWriter("north", 0, "bob"))
			waiting := append(w.records("bob", 0, 3, 0), w.records("bob", 9, 1, 0)...)
			w.mustSubmit(append(w.records("south", 0, 1, 0), waiting...)...)
			w.extend(order(w))
			w.requireState(ledger.TxExpired, waiting...)
			w.requirePoolOnDisk(1)
			if s, _ := w.ledger.Transactions().Status(waiting[0].ID()); !strings.Contains(s.Detail, name) {
				t.Errorf("got the reason %q", s.Detail)
			}
			requireRule(t, w.submit(fromPeer, waiting[0]), chain.RuleWriter, name)
		})
	}
}

func TestReorgThatRevertsAnAdmissionLosesNoRecord(t *testing.T) {
	w := newConsortium(t)
	w.reopen(mempool.Config{MaxPerSender: 5}) // the others wait on disk
	records := w.records("bob", 0, 20, 0)
	w.extend(w.addWriter("north", 0, "bob"))
	w.extend(records...)
	w.revertAll()
	w.drain()
	w.requireState(ledger.TxIncluded, records...)

	w.revertAll(w.addWriter("north", 0, "bob"), w.revoke("north", 1, "bob", 1))
	w.requireState(ledger.TxExpired, records...)
	w.requirePoolOnDisk(0)
}

func TestNoFloodDelaysARevocation(t *testing.T) {
	w := newConsortium(t)
	w.reopen(mempool.Config{MaxBytes: 1 << 20, MinFee: 1})
	const thieves = 8
	var orders []*chain.Transaction
	for i := range uint64(thieves) {
		w.extend(w.addWriter("north", i, fmt.Sprint("thief", i)))
		orders = append(orders, w.revoke("north", thieves+i, fmt.Sprint("thief", i), 1))
	}
	for i := range thieves {
		w.flood(fromPeer, fmt.Sprint("thief", i), 0)
	}
	w.flood(fromAPI, "south", 0)
	w.mustSubmit(orders...)
	mined := w.mineTemplate()
	w.requireState(ledger.TxIncluded, orders...)
	if i := slices.IndexFunc(mined[thieves:], func(tx *chain.Transaction) bool { return tx.From != addressOf(w.rules, "south") }); i >= 0 {
		t.Errorf("transaction %d of the block is a thief's", thieves+i)
	}
}

// North has ten keys, came first, pays a fee, and has filled the pool through several peers.
func TestOrganisationsShareFullBlocksEqually(t *testing.T) {
	w := newConsortium(t)
	w.reopen(mempool.Config{MaxBytes: 2 << 20})
	for i := range uint64(10) {
		name := fmt.Sprint("writer", i)
		w.extend(w.addWriter("north", i, name))
	}
	w.extend(w.addWriter("north", 10, "alice"))
	w.mustSubmit(w.records("alice", 0, 100, 1)...)
	for i := range 10 {
		src := chain.Source{Origin: chain.FromGossip, Peer: fmt.Sprint("peer", i)}
		w.ledger.Transactions().AddTransactions(src, w.records(fmt.Sprint("writer", i), 0, 80, 0)...)
	}
	requireFull := w.submit(fromAPI, w.records("north", 11, 1, 0)[0])
	if !errors.Is(requireFull, chain.ErrPolicy) || strings.Contains(requireFull.Error(), "fee") {
		t.Fatalf("got %v, want a full pool that asks for no fee", requireFull)
	}
	w.mustSubmit(w.records("south", 0, 250, 0)...)
	for block := range 4 {
		mined := w.mineTemplate()
		south := len(slices.DeleteFunc(slices.Clone(mined), func(tx *chain.Transaction) bool { return tx.From != addressOf(w.rules, "south") }))
		if len(mined) < 95 || south*100 < len(mined)*45 || south*100 > len(mined)*55 {
			t.Errorf("block %d: south has %d of %d records, want half of a full block", block, south, len(mined))
		}
	}
}

func TestBudgetForFreeRecordsDoesNotApplyToWriters(t *testing.T) {
	w := newConsortium(t)
	var err error
	if w.ledger, err = ledger.Open(w.store, w.rules, ledger.Config{FreeRate: 1, Pool: mempool.Config{MinFee: 5}}); err != nil {
		t.Fatal(err)
	}
	records := w.records("north", 0, 290, 0)
	w.mustSubmit(records...)
	for range 3 {
		w.mineTemplate()
	}
	w.requireState(ledger.TxIncluded, records...)
}

func TestSubjectContinuesAcrossKeysButNotByAThief(t *testing.T) {
	w := newConsortium(t)
	about := func(from string, nonce uint64, r record.Record) *chain.Transaction {
		r.Subject = "pallet-17"
		data, err := r.Encode()
		if err != nil {
			t.Fatal(err)
		}
		return w.rules.Sign(chain.Transaction{Nonce: nonce, Data: data}, key(from))
	}
	require := func(q store.RecordQuery, want string) {
		t.Helper()
		q.Subject, q.Limit = "pallet-17", 10
		page, err := w.store.Records(q)
		var got []string
		for _, r := range page.Records {
			got = append(got, fmt.Sprint(r.Organisation, " ", r.Standing.Status))
		}
		if err != nil || strings.Join(got, ", ") != want {
			t.Errorf("got %q and %v, want %s", got, err, want)
		}
	}
	w.extend(w.addWriter("north", 0, "old"), about("old", 0, record.Record{Text: "1"}), w.revoke("north", 1, "old", 0), w.addWriter("north", 2, "new"))
	w.extend(about("new", 0, record.Record{Text: "2"}), about("south", 0, record.Record{Withdrawn: true}))
	w.extend(about("new", 1, record.Record{Withdrawn: true}))
	require(store.RecordQuery{}, "north replaced, north withdrawn, south current, north current")
	require(store.RecordQuery{From: addressOf(w.rules, "old")}, "north replaced")
	w.extend(w.revoke("north", 3, "new", 3))
	require(store.RecordQuery{Organisation: "north"}, "north replaced, north current, north stolen")
	w.extend(w.revoke("north", 4, "new", 2))
	require(store.RecordQuery{Organisation: "north"}, "north current, north stolen, north stolen")
}

func TestDetailOfARecordThatLeftThePoolGivesOnlyTheReason(t *testing.T) {
	for why, lose := range map[string]func(*world){
		"the mempool was full":           func(w *world) { w.mustSubmit(w.records("south", 0, 10, 0)...) },
		"it waited too long for a block": func(w *world) { w.ledger.Pool().Expire(w.now.Add(4 * time.Hour)) },
	} {
		w := newConsortium(t)
		w.reopen(mempool.Config{MaxBytes: 64 << 10})
		records := w.flood(fromAPI, "north", 0)
		lose(w)
		s, err := w.ledger.Transactions().Status(records[len(records)-1].ID())
		if err != nil || s.Detail != why {
			t.Errorf("got %q and %v, want only %q", s.Detail, err, why)
		}
	}
}
