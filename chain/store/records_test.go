package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var toySubjects = []string{"a", "a/b"}

func contentHash(n int) chain.Hash { return sha256.Sum256(fmt.Append(nil, n)) }

// someRecord returns a record of any form about few subjects and contents, or a mention of one.
func (c *toy) someRecord(parent *block) string {
	subject, n := toySubjects[c.rng.IntN(len(toySubjects))], c.rng.IntN(2)
	if len(parent.Transactions) > 0 && c.rng.IntN(4) == 0 {
		subject = parent.Transactions[0].ID().String()
	}
	file, mention := &record.File{Name: "f", SHA256: contentHash(n)}, "see "+contentHash(n).String()
	forms := []record.Record{
		{File: file},
		{Text: fmt.Sprint(n)},
		{Text: mention},
		{File: &record.File{Name: mention}},
		{Subject: subject, File: file},
		{Subject: subject, Text: mention},
		{Subject: subject, Text: mention, Withdrawn: true},
		{Text: []string{toyBatch, toyStart}[n]},
		{Subject: subject, Text: toyBatch, Withdrawn: c.rng.IntN(4) == 0},
	}
	data, _ := forms[c.rng.IntN(len(forms))].Encode() // each is valid
	return data
}

// modelRecords returns the records of a chain, without any index.
func modelRecords(tip *block) (all []Record) {
	for _, b := range tip.path() {
		for i, tx := range b.Transactions {
			all = append(all, Record{Location{b.Height, uint64(i), b.Hash}, record.Parse(tx.Data), tx, "", b.Timestamp, record.Standing{Status: record.Current}})
		}
	}
	for i := range all {
		r, subject := &all[i], record.SubjectOf(all[i].Transaction)
		for _, later := range all[i+1:] {
			if later.Transaction.From != r.Transaction.From || later.Subject != subject {
				continue
			}
			r.Standing.Latest = &record.Successor{ID: later.Transaction.ID(), Height: later.Height, Timestamp: later.Timestamp, Withdrawal: later.Withdrawn}
			if r.Standing.Successor == nil {
				r.Standing.Successor, r.Standing.Status = r.Standing.Latest, map[bool]record.Status{false: record.Replaced, true: record.Withdrawn}[later.Withdrawn]
			}
		}
	}
	return all
}

func allPages(t *testing.T, s *Store, q RecordQuery) (all []Record) {
	t.Helper()
	for {
		page, err := s.Records(q)
		if err != nil || len(page.Records) > q.Limit {
			t.Fatalf("%+v: %d records, %v", q, len(page.Records), err)
		}
		if all, q.After = append(all, page.Records...), page.Next; page.Next == nil {
			return all
		}
	}
}

// sameRecords compares queries of each kind, in both directions, with the model.
func sameRecords(t *testing.T, s *Store, c *toy, tip *block) {
	t.Helper()
	all := modelRecords(tip)
	if _, err := s.Records(RecordQuery{All: true, Logs: "links", Limit: 1}); !s.ReadOnly() || !errors.Is(err, errNotListed) {
		sameList(t, s, c, all)
	}
	sameMentions(t, s, c, all)
	compare := func(q RecordQuery, selects func(Record) bool) {
		q.Limit, q.NewestFirst = 1+c.rng.IntN(4), c.rng.IntN(2) == 0
		want := slices.DeleteFunc(slices.Clone(all), func(r Record) bool { return !selects(r) || q.From != "" && q.From != r.Transaction.From })
		if q.NewestFirst {
			slices.Reverse(want)
		}
		if got := allPages(t, s, q); !slices.EqualFunc(got, want, func(a, b Record) bool {
			return a.Location == b.Location && a.Timestamp == b.Timestamp && a.Transaction.ID() == b.Transaction.ID() && reflect.DeepEqual(a.Standing, b.Standing)
		}) {
			t.Fatalf("%+v:\nwant %+v\ngot  %+v", q, want, got)
		}
	}
	for _, from := range []chain.Address{"", c.address(c.rng.IntN(len(c.seeds)))} {
		for n, subject := range toySubjects {
			compare(RecordQuery{Subject: subject, From: from}, func(r Record) bool { return r.Subject == subject })
			compare(RecordQuery{Hash: contentHash(n), From: from}, func(r Record) bool {
				return r.File != nil && r.File.SHA256 == contentHash(n) || r.Transaction.Data == fmt.Sprint(n)
			})
		}
		id := all[c.rng.IntN(len(all))].Transaction.ID()
		compare(RecordQuery{ID: &id, From: from}, func(r Record) bool { return r.Transaction.ID() == id })
	}
}

// reorganise replaces up to five blocks by one to four others.
func (c *toy) reorganise(t *testing.T, s *Store, tip *block) *block {
	t.Helper()
	fork := tip
	for range min(c.rng.IntN(6), int(tip.Height)) {
		fork = fork.parent
	}
	side := c.chain(t, fork, 1+c.rng.IntN(4), 4)
	commit(t, s, change(tip, side[len(side)-1], side...))
	return side[len(side)-1]
}

func recordingToy(t *testing.T, seed uint64) *toy {
	c := newToy(t, "toy")
	c.rng, c.seeds, c.record = rand.New(rand.NewPCG(seed, 7)), c.seeds[:2], c.someRecord
	return c
}

func TestRecordsFollowReorgs(t *testing.T) {
	tier.Need(t, tier.Slow)
	for seed := range uint64(3) {
		c := recordingToy(t, seed)
		s, blocks := open(t, vfs.NewMem(), c.rules), c.chain(t, c.genesis, 8, 4)
		tip := blocks[len(blocks)-1]
		commit(t, s, change(c.genesis, tip, blocks...))
		for range 8 {
			tip = c.reorganise(t, s, tip)
			sameRecords(t, s, c, tip)
		}
		if err := s.Verify(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}
}

// asEarlierRelease makes changes that leave the log rows as they were, and perhaps the rest of the list and
// the index of subjects with its file.
func asEarlierRelease(t *testing.T, fs vfs.FS, c *toy, hasSubjects, hasList bool, changes func(*Store)) {
	t.Helper()
	s, lock, err := openOn(fs, c.rules)
	if err != nil {
		t.Fatal(err)
	}
	indexed, err := s.db.readIndexed()
	unknownRows := func() []row {
		return slices.DeleteFunc(rows(t, s), func(r row) bool {
			part := partOfList(r.key)
			return (part == nil || hasList && slices.Equal(part, listedKey)) && (hasSubjects || r.key[0] != subjectRow && r.key[0] != issuerRow)
		})
	}
	before := unknownRows()
	changes(s)
	w := writer{batch: s.db.NewBatch()}
	for _, r := range unknownRows() {
		w.remove(r.key)
	}
	if indexed.Height > 0 { // else the earlier release has made the store
		for _, r := range before {
			w.set(r.key, r.value)
		}
	}
	if err = errors.Join(err, s.write(w.batch)); !hasSubjects {
		if err = errors.Join(err, s.db.writeIndexed(indexed)); indexed.Height == 0 {
			err = errors.Join(err, fs.Remove(dataDir+"/chain/"+indexedName))
		}
	}
	if err := errors.Join(err, s.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestRecordsAreIndexedAfterAnEarlierReleaseHasRun(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Run("43feaf4", func(t *testing.T) { indexAfterEarlierRelease(t, false, false) })
	t.Run("868503c", func(t *testing.T) { indexAfterEarlierRelease(t, true, false) })
	t.Run("c6288a6", func(t *testing.T) { indexAfterEarlierRelease(t, true, true) })
}

func indexAfterEarlierRelease(t *testing.T, hasSubjects, hasList bool) {
	c, fs := recordingToy(t, 1), vfs.NewMem()
	blocks := c.chain(t, c.genesis, 14, 3)
	tip := blocks[len(blocks)-1]
	for _, changes := range []func(*Store){
		func(s *Store) { commit(t, s, change(c.genesis, tip, append(blocks, c.on(t, blocks[3], 4))...)) },
		func(s *Store) { tip = c.reorganise(t, s, c.reorganise(t, s, tip)) },
		func(s *Store) {
			if tip = tip.parent.parent; s.Rollback(t.Context(), tip.Height, nil) != nil {
				t.Fatal("no rollback")
			}
		},
	} {
		asEarlierRelease(t, fs, c, hasSubjects, hasList, changes)
		for _, readOnly := range []bool{true, false} {
			lock, err := LockDir(dataDir, fs)
			if err != nil {
				t.Fatal(err)
			}
			s, err := Open(lock, c.rules, Options{ReadOnly: readOnly})
			if err != nil {
				t.Fatal(err)
			}
			sameRecords(t, s, c, tip)
			if err := errors.Join(s.Verify(t.Context(), nil), s.Close(), lock.Close()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// unchecked appends blocks whose transactions are neither signed nor executed, which is cheap.
type unchecked struct {
	store *Store
	state chain.State
	nonce uint64

	organisation string // of the next sender, or ""
}

func (u *unchecked) add(tb testing.TB, from chain.Address, data ...string) *chain.Block {
	tb.Helper()
	txs := make([]*chain.Transaction, len(data))
	for i := range data {
		u.nonce++
		txs[i] = chain.NewTransaction(chain.Transaction{From: from, Nonce: u.nonce, Data: data[i]})
	}
	h := u.state.NextHeader(from, "", u.state.Tip.Timestamp+1000)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash()
	b := chain.NewBlock(h, txs)
	_, nodes := u.state.History().Append(h.Hash[:])
	u.state = u.state.Extend(&h)
	var diff chain.Diff
	if u.organisation != "" {
		writer := chain.Account{Data: u.organisation + " writer 0 0 0"}
		diff = chain.Diff{{Address: from, Old: writer, New: writer}}
	}
	commit(tb, u.store, Batch{Put: []NewBlock{{Block: b, Work: u.state.Work}}, Apply: []ConnectedBlock{{Block: b, Diff: diff, Nodes: nodes}}})
	return b
}

func TestOtherKeysCannotBuryOrSlowARecord(t *testing.T) {
	c := newToy(t, "toy")
	u := unchecked{store: open(t, vfs.NewMem(), c.rules), state: c.genesis.state}
	version, errVersion := record.Record{Subject: "a", File: &record.File{SHA256: contentHash(0)}}.Encode()
	withdrawal, err := record.Record{Subject: "a", Text: contentHash(0).String(), Withdrawn: true}.Encode()
	if err := errors.Join(err, errVersion); err != nil {
		t.Fatal(err)
	}
	first := u.add(t, c.address(0), version).Transactions[0].ID()
	for range 11 {
		u.add(t, c.address(1), slices.Repeat([]string{withdrawal}, maxPageRows/10)...)
	}
	second := u.add(t, c.address(0), version).Transactions[0].ID()

	search, page := recordSearch{view: view{u.store.db, c.rules}, Subject: "a", From: c.address(0), Limit: 5}, RecordPage{}
	if err := search.fill(&page); err != nil || len(page.Records) != 2 || search.read > 2000 {
		t.Fatalf("the issuer's history has %d records and read %d bytes, %v", len(page.Records), search.read, err)
	}
	if r := page.Records[0]; r.Transaction.ID() != first || r.Standing.Status != record.Replaced || r.Standing.Successor.ID != second {
		t.Errorf("want it replaced by %s, got %+v", second, r.Standing)
	}
	q := RecordQuery{Hash: contentHash(0), Limit: 5}
	if page, err := u.store.Records(q); err != nil || len(page.Records) != 1 || page.Next == nil {
		t.Errorf("want a page that ends among the mentions, got %+v, %v", page, err)
	}
	if got := allPages(t, u.store, q); len(got) != 2 {
		t.Errorf("want both records and no mention, got %d", len(got))
	}
}

// BenchmarkRecords compares lookups among 1,000,000 records with those among 100,000, in blocks of
// 200. Each subject has 20 versions, which are spread over the whole chain.
func BenchmarkRecords(b *testing.B) {
	const perBlock, versions = 200, 20
	c, sizes := newToy(b, "toy"), []int{100_000, 1_000_000}
	from := c.address(0)
	var stores []*Store
	for _, size := range sizes {
		s, lock := openOnDisk(b, c)
		b.Cleanup(func() {
			if err := errors.Join(s.Close(), lock.Close()); err != nil {
				b.Error(err)
			}
		})
		u, data := unchecked{store: s, state: c.genesis.state}, make([]string, perBlock)
		for n := range size {
			data[n%perBlock] = fmt.Sprintf(`{"file":{"name":"f","sha256":"%s","size":1},"subject":"%d","type":"lp2p.subject"}`, contentHash(n), n%(size/versions))
			if n%perBlock == perBlock-1 {
				u.add(b, from, data...)
			}
		}
		awaitCompactions(s)
		stores = append(stores, s)
	}
	for _, kind := range []string{"find", "history"} {
		b.Run(kind, func(b *testing.B) {
			var took [2][]time.Duration
			for b.Loop() {
				for i, s := range stores { // by turns, so that a busy machine slows both
					q, want := RecordQuery{Hash: contentHash(c.rng.IntN(sizes[i])), Limit: versions}, 1
					if kind == "history" {
						q.Subject, q.NewestFirst, want = fmt.Sprint(c.rng.IntN(sizes[i]/versions)), true, versions
					}
					began := time.Now()
					if page, err := s.Records(q); err != nil || len(page.Records) != want {
						b.Fatalf("%d records, %v", len(page.Records), err)
					}
					took[i] = append(took[i], time.Since(began))
				}
			}
			reportSmallAndLarge(b, took)
		})
	}
}
