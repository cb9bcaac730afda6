package ledger_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

func TestPoolSurvivesARestart(t *testing.T) {
	w := newSlowWorld(t)
	mined, waits, gap := w.pay("alice", "bob", 0, 1), w.pay("alice", "bob", 1, 1), w.pay("alice", "bob", 3, 1)
	for _, tx := range []*chain.Transaction{mined, waits, gap} {
		if err := w.submit(chain.Source{Origin: chain.FromAPI}, tx); err != nil {
			t.Fatal(err)
		}
	}
	w.draw("g─a", map[string][]*chain.Transaction{"a": {mined}})
	if err := w.gossip("a"); err != nil {
		t.Fatal(err)
	}
	kept, err := w.store.Pending()
	if err != nil || len(kept) != 2 {
		t.Fatalf("want 2 rows, got %d, %v", len(kept), err)
	}
	again, err := ledger.Open(w.store, w.rules, ledger.Config{Now: func() time.Time { return w.now }})
	if err != nil {
		t.Fatal(err)
	}
	for tx, want := range map[*chain.Transaction]ledger.TxState{mined: ledger.TxIncluded, waits: ledger.TxPending, gap: ledger.TxPending} {
		if s, err := again.Transactions().Status(tx.ID()); err != nil || s.State != want {
			t.Errorf("want %s, got %s, %v", want, s.State, err)
		}
	}
	w.now = w.now.Add(4 * time.Hour)
	if _, err := ledger.Open(w.store, w.rules, ledger.Config{Now: func() time.Time { return w.now }}); err != nil {
		t.Fatal(err)
	}
	w.ledger = again
	w.pass(4 * time.Hour)
	if s, err := again.Transactions().Status(waits.ID()); err != nil || s.State != ledger.TxExpired {
		t.Errorf("after four hours: want expired, got %s, %v", s.State, err)
	}
	if kept, err := w.store.Pending(); err != nil || len(kept) != 0 {
		t.Errorf("want no rows of expired transactions, got %d, %v", len(kept), err)
	}
}

// TestOneSenderCanFillABlock uses the default limits of the pool.
func TestOneSenderCanFillABlock(t *testing.T) {
	w := newWorld(t) // with blocks of 100 kB
	var txs []*chain.Transaction
	for nonce := range uint64(350) {
		txs = append(txs, w.rules.Sign(chain.Transaction{Nonce: nonce}, key("archive")))
	}
	if err := w.rules.VerifyTransactions(txs); err != nil {
		t.Fatal(err)
	}
	for i, added := range w.ledger.Transactions().AddTransactions(chain.Source{Origin: chain.FromAPI}, txs...) {
		if !added.Ready || added.Err != nil {
			t.Fatalf("transaction %d: %v", i, added.Err)
		}
	}
	template, _, err := w.ledger.Template(addressOf(w.rules, "alice"), "")
	if err != nil || len(template.Transactions) < 300 {
		t.Fatalf("want a full block, got %d transactions, %v", len(template.Transactions), err)
	}
	if rows, err := w.store.Pending(); err != nil || len(rows) != len(txs) {
		t.Errorf("want all on disk, got %d, %v", len(rows), err)
	}
}

// TestPendingTransactionsAreNotDecodedAgain checks that a new block uses the pool's
// transactions. A transaction with the same fields and another signature is not mistaken for
// one of them.
func TestPendingTransactionsAreNotDecodedAgain(t *testing.T) {
	w := newWorld(t)
	known, other := w.pay("alice", "bob", 0, 1), w.pay("alice", "bob", 1, 1)
	if err := w.submit(chain.Source{Origin: chain.FromGossip}, known); err != nil {
		t.Fatal(err)
	}
	w.draw("g─a", map[string][]*chain.Transaction{"a": {known, other}})
	raw := w.fresh("a").Raw()
	b, err := w.ledger.Transactions().DecodeBlock(raw)
	if err != nil {
		t.Fatal(err)
	}
	if b.Transactions[0] != known || b.Transactions[1] == other || b.Transactions[1].ID() != other.ID() || b.Transactions[1].Verified() {
		t.Fatal("want the pool's transaction, and a decoded one")
	}
	if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromGossip}, b); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a")
	signature := []byte(known.Signature.String())
	forged := bytes.Replace(raw, signature, bytes.Repeat([]byte("0"), len(signature)), 1)
	if _, err := w.ledger.Transactions().DecodeBlock(forged); !errors.Is(err, chain.ErrInvalid) {
		t.Fatalf("forged: %v", err)
	}
}

// TestCompactBlocksAreFilledFromThePool includes a transaction that returned to the pool from a
// reverted block: the pool does not share it.
func TestCompactBlocksAreFilledFromThePool(t *testing.T) {
	w := newWorld(t)
	known, reverted, unknown := w.pay("alice", "bob", 1, 1), w.pay("alice", "bob", 0, 1), w.pay("alice", "bob", 2, 1)
	w.draw("g─a", map[string][]*chain.Transaction{"a": {reverted}})
	w.draw("g─b─c", nil)
	w.draw("c─d", map[string][]*chain.Transaction{"d": {reverted, known, unknown}})
	for _, names := range [][]string{{"a"}, {"b", "c"}} {
		if _, err := w.fetch(names...); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.submit(chain.Source{Origin: chain.FromGossip}, known); err != nil {
		t.Fatal(err)
	}
	block := w.blocks["d"]
	if err := w.ledger.CheckHeader(&block.Header); err != nil {
		t.Fatal(err)
	}
	compact, err := w.rules.DecodeCompactBlock(block.Compact())
	if err != nil {
		t.Fatal(err)
	}
	if err := w.ledger.Transactions().FillBlock(compact); err != nil {
		t.Fatal(err)
	}
	if missing := compact.Missing(); !slices.Equal(missing, []int{2}) {
		t.Fatalf("want the last transaction missing, got %v", missing)
	}
	compact.Set(2, w.fresh("d").Transactions[2])
	rebuilt, err := w.rules.RebuildBlock(compact)
	if err != nil {
		t.Fatal(err)
	}
	if rebuilt.Transactions[0] == reverted || rebuilt.Transactions[1] != known {
		t.Error("want the pool's transaction shared, and a copy of the reverted one")
	}
	if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromGossip}, rebuilt); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g b c d")
	if err := w.ledger.CheckHeader(&block.Header); !errors.Is(err, chain.ErrKnown) {
		t.Errorf("want the block known, got %v", err)
	}
}

// TestMissingTransactionsSkipsKnownAndExpiredOnes checks that a node does not ask its peers
// for transactions that it has, that were replaced, or that have expired.
func TestMissingTransactionsSkipsKnownAndExpiredOnes(t *testing.T) {
	w := newSlowWorld(t)
	mined, pending, gap := w.pay("alice", "bob", 0, 1), w.pay("alice", "bob", 1, 1), w.pay("alice", "bob", 4, 1)
	replaced, by := w.pay("alice", "bob", 2, 1), w.rules.Sign(chain.Transaction{Nonce: 2, Fee: 2}, key("alice"))
	for _, tx := range []*chain.Transaction{mined, pending, gap, replaced, by} {
		if err := w.submit(chain.Source{Origin: chain.FromAPI}, tx); err != nil {
			t.Fatal(err)
		}
	}
	w.draw("g─a", map[string][]*chain.Transaction{"a": {mined}})
	if err := w.gossip("a"); err != nil {
		t.Fatal(err)
	}
	unknown := w.pay("alice", "bob", 3, 1)
	all := []chain.Hash{mined.ID(), pending.ID(), unknown.ID(), gap.ID(), replaced.ID(), by.ID()}
	require := func() {
		t.Helper()
		missing, err := w.ledger.Transactions().MissingTransactions(all)
		if err != nil || !slices.Equal(missing, []chain.Hash{unknown.ID()}) {
			t.Errorf("want the unknown one to be missing, got %v, %v", missing, err)
		}
	}
	require()
	if got := w.ledger.Transactions().RawTransactions(all); len(got) != 3 || !bytes.Equal(got[0], pending.Raw()) {
		t.Errorf("want the three of the pool in order, got %d", len(got))
	}
	w.pass(4 * time.Hour)
	if left := w.ledger.Transactions().TransactionIDs(10); len(left) != 0 {
		t.Fatalf("want all to be expired, got %d in the pool", len(left))
	}
	require()
}

// TestTransactionIDsReadsFewTransactions fills the pool with transactions that expire soon.
// TransactionIDs holds the ledger's lock and peers can call it often, so it must not read them
// all.
func TestTransactionIDsReadsFewTransactions(t *testing.T) {
	w := newSlowWorld(t)
	add := func(tx *chain.Transaction) chain.Hash {
		if err := w.submit(fromPeer, tx); err != nil {
			t.Fatal(err)
		}
		return tx.ID()
	}
	for i := range 20 {
		add(w.rules.Sign(chain.Transaction{Data: "old"}, key(fmt.Sprint(i))))
	}
	w.pass(2*time.Hour + 45*time.Minute)
	fresh := add(w.rules.Sign(chain.Transaction{Data: "fresh"}, key("sensor")))
	for limit, want := range map[int][]chain.Hash{5: nil, 10: nil, 11: {fresh}} {
		if got := w.ledger.Transactions().TransactionIDs(limit); !slices.Equal(got, want) {
			t.Errorf("limit %d, behind 20 that expire soon: want %d ids, got %d", limit, len(want), len(got))
		}
	}
}

// TestPeersDoNotBringBackExpiredTransactions gives two nodes the same record ten minutes
// apart, and no node mines it. Each asks the other for its pool every minute, and often
// restarts, so it forgets what has expired. The record still leaves both pools.
func TestPeersDoNotBringBackExpiredTransactions(t *testing.T) {
	a, b := newWorld(t), newWorld(t)
	a.extend()
	b.extend()
	record := a.rules.Sign(chain.Transaction{Data: "20.5 C"}, key("sensor"))
	if err := a.submit(chain.Source{Origin: chain.FromAPI}, record); err != nil {
		t.Fatal(err)
	}
	pull := func(to, from *world) {
		missing, err := to.ledger.Transactions().MissingTransactions(from.ledger.Transactions().TransactionIDs(10))
		if err != nil {
			t.Fatal(err)
		}
		for _, raw := range from.ledger.Transactions().RawTransactions(missing) {
			tx, err := to.rules.DecodeTransaction(raw)
			if err == nil {
				err = to.submit(fromSync, tx)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	const lifetime = 3 * 60
	parent := a.names[a.ledger.Tip().Tip.Hash]
	for minute := 1; minute <= 2*lifetime; minute++ {
		name := fmt.Sprint(minute)
		for _, w := range []*world{a, b} {
			w.now = w.now.Add(time.Minute)
			w.grow(name, parent)
			if err := w.gossip(name); err != nil {
				t.Fatal(err)
			}
			if minute%5 == 0 {
				var err error
				if w.ledger, err = ledger.Open(w.store, w.rules, ledger.Config{Now: func() time.Time { return w.now }}); err != nil {
					t.Fatal(err)
				}
			}
		}
		parent = name
		if minute >= 10 {
			pull(a, b)
			pull(b, a)
		}
		inA, inB := a.ledger.Pool().Len(), b.ledger.Pool().Len()
		if want := minute < lifetime; want != (inA == 1) {
			t.Fatalf("after %d minutes: %d records in the first pool", minute, inA)
		}
		if want := minute >= 10 && minute < lifetime+10; want != (inB == 1) {
			t.Fatalf("after %d minutes: %d records in the second pool", minute, inB)
		}
	}
}

// TestTransactionWhoseWriteFailedCanBeSentAgain replaces an accepted payment on a disk that is
// full after n more changes, for each n. After a restart the pool holds exactly the payment
// that is on disk, the first or the second. If the second is sent again, it is accepted and
// stored.
func TestTransactionWhoseWriteFailedCanBeSentAgain(t *testing.T) {
	t.Parallel()
	failed := 0
	for n := int64(0); ; n++ {
		disk := &fullDisk{}
		disk.left.Store(math.MaxInt64)
		mem := vfs.NewCrashableMem()
		w := newWorldOn(t, errorfs.Wrap(mem, disk))
		api := chain.Source{Origin: chain.FromAPI}
		first, next := w.pay("alice", "bob", 0, 1), w.pay("alice", "bob", 1, 1)
		better := w.rules.Sign(chain.Transaction{Fee: 10, Data: "better"}, key("alice"))
		if err := errors.Join(w.submit(api, first), w.submit(api, next)); err != nil {
			t.Fatal(err)
		}
		disk.left.Store(n)
		err := w.submit(api, better)
		full := disk.left.Load() < 0
		disk.left.Store(math.MaxInt64)
		if !full && err == nil {
			break
		}
		failed++
		if err == nil {
			t.Fatalf("disk full after %d changes: accepted on a full disk", n)
		}
		w.restart(mem.CrashClone(vfs.CrashCloneCfg{}))
		w.requirePoolOnDisk(2)
		if err := w.submit(api, better); err != nil && !errors.Is(err, chain.ErrKnown) {
			t.Fatalf("disk full after %d changes: second try: %v", n, err)
		}
		w.requirePoolOnDisk(2)
		for _, tx := range []*chain.Transaction{better, next} {
			if s, err := w.ledger.Transactions().Status(tx.ID()); err != nil || s.State != ledger.TxPending || s.Waiting {
				t.Errorf("disk full after %d changes: want it to wait for a block, got %+v, %v", n, s, err)
			}
		}
	}
	if failed == 0 {
		t.Error("want at least one failed write")
	}
}

// TestKnownTransactionIsStoredBeforeItIsReported covers a transaction that came by gossip and
// is not synced yet. The API may report it as known only after it is.
func TestKnownTransactionIsStoredBeforeItIsReported(t *testing.T) {
	t.Parallel()
	disk := &fullDisk{}
	disk.left.Store(math.MaxInt64)
	w := newWorldOn(t, errorfs.Wrap(vfs.NewMem(), disk))
	tx, api := w.pay("alice", "bob", 0, 1), chain.Source{Origin: chain.FromAPI}
	if err := w.submit(fromPeer, tx); err != nil {
		t.Fatal(err)
	}
	if err := w.submit(api, tx); !errors.Is(err, chain.ErrKnown) {
		t.Errorf("want ErrKnown, got %v", err)
	}
	disk.left.Store(0)
	if err := w.submit(api, tx); err == nil || errors.Is(err, chain.ErrKnown) {
		t.Errorf("on a full disk: want its error, got %v", err)
	}
}

// requirePoolOnDisk fails unless the pool has n transactions and the same ones are on disk.
func (w *world) requirePoolOnDisk(n int) {
	w.t.Helper()
	rows, err := w.store.Pending()
	if err != nil {
		w.t.Fatal(err)
	}
	pool := w.ledger.Transactions().TransactionIDs(100)
	if len(pool) != n || len(rows) != n {
		w.t.Errorf("want %d transactions, got %d in the pool and %d on disk", n, len(pool), len(rows))
	}
	for _, row := range rows {
		if !slices.ContainsFunc(pool, func(id chain.Hash) bool { return id == row.ID }) {
			w.t.Errorf("%s is on disk and not in the pool", row.ID)
		}
	}
}

func TestPoolListsTransactionsAddedSinceAPosition(t *testing.T) {
	w := newWorld(t)
	_, start := w.ledger.Pool().AddedSince(0, 0)
	var sent []chain.Hash
	for nonce := range uint64(5) {
		tx := w.pay("alice", "bob", nonce, 1)
		changed := w.ledger.Changed()
		if err := w.submit(chain.Source{Origin: chain.FromAPI}, tx); err != nil {
			t.Fatal(err)
		}
		requireClosed(t, changed, "a transaction came")
		sent = append(sent, tx.ID())
	}
	var got []chain.Hash
	for at := start; ; {
		ids, next := w.ledger.Pool().AddedSince(at, 2)
		if len(ids) == 0 {
			break
		}
		got, at = append(got, ids...), next
	}
	if fmt.Sprint(got) != fmt.Sprint(sent) {
		t.Errorf("want %v, got %v", sent, got)
	}
}

// TestTransactionsOfRevertedBlocksSurviveAPowerFailure covers transactions that were reported
// to their senders as stored. One of them waits for another that the new branch replaced.
func TestTransactionsOfRevertedBlocksSurviveAPowerFailure(t *testing.T) {
	mem := vfs.NewCrashableMem()
	w := newWorldOn(t, mem)
	first, second := w.pay("alice", "bob", 0, 10), w.pay("alice", "bob", 1, 10)
	for _, tx := range []*chain.Transaction{first, second} {
		if err := w.submit(chain.Source{Origin: chain.FromAPI}, tx); err != nil {
			t.Fatal(err)
		}
	}
	w.draw("g─a─b\n└─x─y─z", map[string][]*chain.Transaction{"a": {first}, "b": {second}, "y": {first}})
	if err := w.gossip("a", "b", "x", "y", "z"); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g x y z")
	w.restart(mem.CrashClone(vfs.CrashCloneCfg{}))
	w.requireBest("g x y z")
	if w.ledger.Pool().Has(first.ID()) || !w.ledger.Pool().Has(second.ID()) {
		t.Errorf("want only the second transaction to wait, got %d", w.ledger.Pool().Len())
	}
}

// newElection returns a ledger with the validators alice, who decides alone, and bob.
func newElection(t *testing.T) *world {
	return newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		p.MaxDataBytes = 2048
		p.Validators = chain.Validators{}
		for a := range p.Allocations {
			p.Validators[a] = 100
		}
		p.Validators[chain.AddressOf(ed25519.NewKeyFromSeed(key("bob")).Public().(ed25519.PublicKey))] = 1
	})
}

// propose signs an order to give somebody a power.
func (w *world) propose(from string, nonce, fee uint64, validator string, power uint64) *chain.Transaction {
	return w.rules.Sign(chain.Transaction{
		To: chain.SystemAddress, Nonce: nonce, Fee: fee, Data: chain.ProposeOrder(addressOf(w.rules, validator), power),
	}, key(from))
}

// requireRefusal fails unless tx left the pool because the system account refuses it.
func (w *world) requireRefusal(tx *chain.Transaction, why string) {
	w.t.Helper()
	s, err := w.ledger.Transactions().Status(tx.ID())
	if err != nil || s.State != ledger.TxExpired || !strings.Contains(s.Detail, "rule register") || !strings.Contains(s.Detail, why) {
		w.t.Errorf("want an order that expired because of %q, got %+v, %v", why, s, err)
	}
}

// TestOrdersThatExcludeEachOther has two validators propose the same. Once the first has
// decided, the order of the second cannot be executed any more: it must neither stop a
// template nor hold up its sender's later transactions.
func TestOrdersThatExcludeEachOther(t *testing.T) {
	w := newElection(t)
	first, second := w.propose("alice", 0, 5, "carol", 7), w.propose("bob", 0, 0, "carol", 7)
	later := w.rules.Sign(chain.Transaction{Nonce: 1, Data: "a record"}, key("bob"))
	if err := errors.Join(w.submit(fromPeer, second), w.submit(fromPeer, later), w.submit(fromPeer, first)); err != nil {
		t.Fatal(err)
	}
	mine := func(want ...*chain.Transaction) {
		t.Helper()
		block, _, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
		if err != nil {
			t.Fatal(err)
		}
		if !slices.EqualFunc(block.Transactions, want, func(a, b *chain.Transaction) bool { return a.ID() == b.ID() }) {
			t.Fatalf("want a template of %d transactions, got %d others", len(want), len(block.Transactions))
		}
		block.Header.Hash = block.ComputeHash()
		if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(block.Header, block.Transactions)); err != nil {
			t.Fatalf("the sealed template is not a valid block: %v", err)
		}
	}
	mine(first)
	w.requireRefusal(second, "another power than the validator has already")
	if kept, err := w.store.Pending(); err != nil || len(kept) != 1 || kept[0].ID != later.ID() {
		t.Errorf("want the record alone on disk, got %d rows, %v", len(kept), err)
	}
	instead := w.propose("bob", 0, 0, "carol", 0)
	if err := w.submit(fromPeer, instead); err != nil {
		t.Fatal(err)
	}
	mine(instead, later)
}

func TestPoolRefusesOrdersThatCannotBeExecuted(t *testing.T) {
	w := newElection(t)
	for why, tx := range map[string]*chain.Transaction{
		"a validator as sender":  w.propose("carol", 0, 0, "carol", 7),
		"another power":          w.propose("bob", 0, 0, "alice", 100),
		"at most 1099511627776 ": w.propose("bob", 9, 0, "alice", 1<<41), // whenever its turn comes
	} {
		err := w.submit(fromPeer, tx)
		broken, _ := errors.AsType[*chain.RuleError](err)
		if broken == nil || broken.Rule != chain.RuleSystemAccount || !errors.Is(err, chain.ErrInvalidState) || !strings.Contains(broken.Want, why) {
			t.Fatalf("want an error with %q, got %v", why, err)
		}
		results, err := w.ledger.Explain(tx.Raw())
		if err != nil || !slices.ContainsFunc(results, func(r chain.RuleResult) bool { return !r.OK && r.Want == broken.Want }) {
			t.Errorf("explained as %+v, %v, want %v", results, err, broken)
		}
	}
	// Carol may vote once alice's order is executed.
	invite, vote := w.propose("alice", 0, 0, "carol", 7), w.propose("carol", 1, 0, "bob", 0)
	record := w.rules.Sign(chain.Transaction{Data: "a record"}, key("carol"))
	if err := errors.Join(w.submit(fromPeer, record), w.submit(fromPeer, vote), w.submit(fromPeer, invite)); err != nil {
		t.Fatal(err)
	}
	w.draw("g─a─b", map[string][]*chain.Transaction{"a": {invite}, "b": {record, vote}})
	if err := w.gossip("a", "b"); err != nil {
		t.Fatal(err)
	}
}

// TestRevertedOrdersAreCheckedAgain puts bob's order back into the pool after the system account has
// changed without it.
func TestRevertedOrdersAreCheckedAgain(t *testing.T) {
	w := newElection(t)
	mine, theirs := w.propose("bob", 0, 0, "carol", 7), w.propose("alice", 0, 0, "carol", 7)
	w.draw("g─a\n└─x─y", map[string][]*chain.Transaction{"a": {mine}, "x": {theirs}})
	if err := w.gossip("a", "x", "y"); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g x y")
	w.requireRefusal(mine, "another power than the validator has already")
	_, validators, err := w.ledger.Finality().Validators()
	if err != nil || validators[addressOf(w.rules, "carol")] != 7 {
		t.Errorf("want carol among the validators, got %v, %v", validators, err)
	}
}
