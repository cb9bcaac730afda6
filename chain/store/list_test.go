package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// sameList compares the list with the model, for random combinations of filters.
func sameList(t *testing.T, s *Store, c *toy, all []Record) {
	t.Helper()
	someTime := func() uint64 { return all[c.rng.IntN(len(all))].Timestamp + c.rng.Uint64N(3) - 1 }
	for filters := range 32 {
		q := RecordQuery{All: true, Limit: 1 + c.rng.IntN(6), NewestFirst: c.rng.IntN(2) == 0}
		if filters&1 != 0 {
			q.From = c.address(c.rng.IntN(len(c.seeds)))
		} else if c.rng.IntN(2) == 0 {
			q.Organisation = all[c.rng.IntN(len(all))].Organisation
		}
		if filters&2 != 0 {
			q.Prefix = []string{"A", "a/", "f", "See ", "none"}[c.rng.IntN(5)]
		}
		if filters&4 != 0 {
			q.Since = someTime()
		}
		if filters&8 != 0 {
			q.Until = someTime()
		}
		if filters&16 != 0 {
			q.Logs = []string{"batches", "links"}[c.rng.IntN(2)]
		}
		want := slices.DeleteFunc(slices.Clone(all), func(r Record) bool {
			if q.Logs != "" && q.Logs != logKindOf(r) {
				return true
			}
			prefix := strings.ToLower(q.Prefix)
			return r.Organisation != cmp.Or(q.Organisation, r.Organisation) || r.Transaction.From != cmp.Or(q.From, r.Transaction.From) || r.Timestamp < q.Since || q.Until > 0 && r.Timestamp >= q.Until ||
				!strings.HasPrefix(r.Subject, prefix) && (r.File == nil || !strings.HasPrefix(r.File.Name, prefix))
		})
		if q.NewestFirst {
			slices.Reverse(want)
		}
		if got := allPages(t, s, q); !slices.EqualFunc(got, want, func(a, b Record) bool { return a.Location == b.Location }) {
			t.Fatalf("%+v:\nwant %+v\ngot  %+v", q, want, got)
		}
	}
}

func TestListOfOrganisationsFollowsReorgs(t *testing.T) {
	c := newToy(t, "toy")
	c.record = c.someRecord
	rules, names := *c.rules, map[chain.Address]string{} // only the store knows of organisations, so no order has to admit the keys
	s := open(t, vfs.NewMem(), &rules)
	rules.Params.Organisations = map[string]chain.Address{}
	for i, name := range []string{"north", "north", "east", "south"} {
		account := c.genesis.accounts[c.address(i)]
		account.Data = name + " writer 0 0 0"
		c.genesis.accounts[c.address(i)], names[c.address(i)] = account, name
	}
	blocks := c.chain(t, c.genesis, 8, 2)
	tip := blocks[len(blocks)-1]
	commit(t, s, change(c.genesis, tip, blocks...))
	for range 6 {
		tip = c.reorganise(t, s, tip)
		all := modelRecords(tip)
		for i := range all {
			all[i].Organisation = names[all[i].Transaction.From]
		}
		sameList(t, s, c, all)
	}
	want, w := rows(t, s), writer{batch: s.db.NewBatch()}
	succeed(t, w.batch.DeleteRange([]byte{organisationRow}, after(organisationRow), nil), s.write(w.batch))
	if indexAgain(t, s); !slices.EqualFunc(rows(t, s), want, sameRow) {
		t.Error("the commits have left other rows than a new index has")
	}
}

func sameRow(a, b row) bool { return bytes.Equal(a.key, b.key) && bytes.Equal(a.value, b.value) }

// indexAgain makes the whole list again, with a batch for each block.
func indexAgain(t *testing.T, s *Store) {
	t.Helper()
	for _, part := range listedKeys {
		u := listUpdate{newWriter(view{s.db, s.rules}, s.db.NewBatch()), part, s.db, 1}
		succeed(t, u.flush(0, 0), u.run())
	}
}

func fileRecord(name string) string {
	return fmt.Sprintf(`{"name":"%s","sha256":"%s","size":1}`, name, contentHash(len(name)))
}

func namesOf(records []Record) (names []string) {
	for _, r := range records {
		names = append(names, r.File.Name)
	}
	return names
}

func TestPrefixIgnoresCaseAccentsAndLayout(t *testing.T) {
	c := newToy(t, "toy")
	u := unchecked{store: open(t, vfs.NewMem(), c.rules), state: c.genesis.state}
	long := strings.Repeat("x", maxTermBytes)
	u.add(t, c.address(0), fileRecord("Müller"), fileRecord("Mu\u0308he"), fileRecord("ΟΔΟΣΑ"), fileRecord("한글"), fileRecord(long+"a"), fileRecord(long+"b"),
		"", "Müller is a text", fmt.Sprintf(` {"size": 1, "\u0073ha256": "%s", "name": "mule"}`, contentHash(0)))
	for prefix, want := range map[string][]string{
		"MÜ": {"Müller", "Mu\u0308he", "mule"}, "mu\u0308ll": {"Müller"}, "οδός": {"ΟΔΟΣΑ"}, "\u1112\u1161\u11ab": {"한글"}, long + "B": {long + "b"}, "ller": nil,
	} {
		if got := namesOf(allPages(t, u.store, RecordQuery{All: true, Prefix: prefix, Limit: 1})); !slices.Equal(got, want) {
			t.Errorf("%q: want %q, got %q", prefix, want, got)
		}
	}
	if got := allPages(t, u.store, RecordQuery{All: true, Limit: 3}); len(got) != 8 {
		t.Errorf("want all but the transaction without data, got %d", len(got))
	}
}

func TestRareFiltersNeedOnePageAndOthersAreBounded(t *testing.T) {
	c := newToy(t, "toy")
	u := unchecked{store: open(t, vfs.NewMem(), c.rules), state: c.genesis.state}
	rare, busy := c.address(0), c.address(1)
	u.add(t, rare, fileRecord("contract"), fileRecord("bulk-first"))
	for block := range 10 {
		data := make([]string, 250)
		for i := range data {
			data[i] = fileRecord(fmt.Sprint("bulk-", block, "-", i))
		}
		u.add(t, busy, data...)
	}
	search := func(q RecordQuery, budget int) (page RecordPage, work int) {
		q.All, q.NewestFirst, q.Limit, page.Height = true, true, 5, u.state.Tip.Height
		s := listSearch{work: maxListWork - budget, recordSearch: &recordSearch{
			view: view{u.store.db, c.rules}, RecordQuery: q, headers: map[uint64]chain.Header{}, writers: map[chain.Address]chain.Writer{},
		}}
		if err := s.fill(&page); err != nil {
			t.Fatal(err)
		}
		return page, s.work - (maxListWork - budget)
	}
	for _, q := range []RecordQuery{{Prefix: "con"}, {From: rare}, {From: rare, Prefix: "bulk"}, {Until: c.genesis.Timestamp + 1001}} {
		if page, work := search(q, maxListWork); len(page.Records) == 0 || page.Next != nil || work > 2*seekWork {
			t.Errorf("%+v: %d records after work %d, next %v", q, len(page.Records), work, page.Next)
		}
	}
	q, seen := RecordQuery{Prefix: "bulk"}, 0 // too frequent for the rows of terms
	for _, newest := range []bool{false, true} {
		if got := allPages(t, u.store, RecordQuery{All: true, Prefix: q.Prefix, NewestFirst: newest, Limit: 1000}); len(got) != 2501 {
			t.Errorf("newest first %v: got %d records", newest, len(got))
		}
	}
	u.add(t, busy, "tea")
	u.add(t, busy, "tea")
	for pages := 1; seen == 0; pages++ { // each page may read one block
		page, _ := search(q, 1)
		if q.After, seen = page.Next, len(page.Records); page.Next == nil || (seen > 0) != (pages == 3) {
			t.Fatalf("page %d has %d records, next %v", pages, seen, page.Next)
		}
	}
}

func TestIndexingOfTheListSurvivesPowerLossAtEveryWrite(t *testing.T) {
	t.Parallel()
	c, watch := recordingToy(t, 2), newCrasher()
	s, blocks := open(t, errorfs.Wrap(watch.mem, watch), c.rules), c.chain(t, c.genesis, 4, 3)
	commit(t, s, change(c.genesis, blocks[len(blocks)-1], blocks...))
	want := rows(t, s)
	watch.mu.Lock()
	watch.crashes = nil
	watch.mu.Unlock()
	indexAgain(t, s)
	if succeed(t, s.Close()); len(watch.crashes) < 2*len(blocks) {
		t.Fatalf("only %d crashes", len(watch.crashes))
	}
	for i := 0; i < len(watch.crashes); i += min(step(t), 5) {
		if !slices.EqualFunc(rows(t, open(t, watch.crashes[i].fs, c.rules)), want, sameRow) {
			t.Fatalf("other rows after crash %d", i)
		}
	}
}

func TestDamagedBlockKeepsNoStoreWithoutAListClosed(t *testing.T) {
	c, mem := newToy(t, "toy"), vfs.NewMem()
	c.data = 20_000
	blocks := c.chain(t, c.genesis, 8, 1)
	tip := blocks[len(blocks)-1]
	asEarlierRelease(t, mem, c, true, false, func(s *Store) { commit(t, s, change(c.genesis, tip, blocks...)) })
	table := slices.MaxFunc(filesOf(t, mem, ".sst"), func(a, b string) int { return cmp.Compare(sizeOf(t, mem, a), sizeOf(t, mem, b)) })
	flip(t, mem, table, sizeOf(t, mem, table)/2)
	s, q := open(t, mem, c.rules), RecordQuery{All: true, Limit: 20}
	next := c.on(t, tip, 1)
	commit(t, s, change(tip, next, next))
	if _, err := s.Records(q); !errors.Is(err, errNotListed) || s.Damage() == nil {
		t.Fatalf("want known damage and no list, got %v and %v", s.Damage(), err)
	}
	succeed(t, s.Repair(t.Context(), &toyPeer{tip: next}, 0, nil), s.Verify(t.Context(), nil))
	if got := allPages(t, s, q); len(got) != 9 {
		t.Errorf("got %d records after the repair", len(got))
	}
}

func FuzzListRow(f *testing.F) {
	f.Add(appendListEntry([]byte{1}, &chain.Transaction{Data: fileRecord("a")}, record.Record{}, "north", 3))
	f.Fuzz(func(t *testing.T, value []byte) {
		if _, err := appendListRows(nil, row{numberKey(listRow, 1), value}); err != nil && !errors.Is(err, errDamaged) {
			t.Error(err)
		}
	})
}

func FuzzFileName(f *testing.F) {
	for _, name := range []string{"a", `\"`, `\u00e4`, "\xff", `a","name":"b`} {
		f.Add(fileRecord(name))
	}
	f.Fuzz(func(t *testing.T, data string) {
		if file, _ := record.ParseFile(data); fileName(data) != file.Name {
			t.Errorf("%q: want %q, got %q", data, file.Name, fileName(data))
		}
	})
}
