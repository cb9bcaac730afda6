package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

var (
	toyBatch = record.Batch{Lines: 1, Root: contentHash(0)}.String()
	toyStart = fmt.Sprintf(`{"first":"%s","number":1,"reason":"first","type":"lp2p.log-start"}`, contentHash(1))
)

// logKindOf is the model of the filter for logs, for the records that someRecord makes.
func logKindOf(r Record) string {
	switch {
	case r.Transaction.Data == toyBatch:
		return "batches"
	case r.Transaction.Data == toyStart, r.Text == toyBatch && !r.Withdrawn:
		return "links"
	}
	return ""
}

// sameMentions compares the mentions of each sender with the model.
func sameMentions(t *testing.T, s *Store, c *toy, all []Record) {
	t.Helper()
	for n := range c.seeds {
		hash, after := contentHash(c.rng.IntN(2)), c.rng.IntN(len(all))
		var got, want []Location
		for _, r := range all[after+1:] {
			if r.Transaction.From == c.address(n) && slices.Contains(chain.DataHashes(r.Transaction.Data), hash) {
				want = append(want, r.Location)
			}
		}
		for r, err := range s.MentionsFrom(t.Context(), hash, c.address(n), &TxPos{all[after].Height, all[after].Index}) {
			succeed(t, err)
			got = append(got, r.Location)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("mentions by key %d: want %v, got %v", n, want, got)
		}
	}
}

func TestOtherRecordsCostAnAuditNothing(t *testing.T) {
	c := newToy(t, "toy")
	u := unchecked{store: open(t, vfs.NewMem(), c.rules), state: c.genesis.state}
	key, stranger := c.address(0), c.address(1)
	own := u.add(t, key, toyBatch)
	for range 5 {
		u.add(t, stranger, slices.Repeat([]string{"see " + contentHash(0).String()}, 200)...)
		u.add(t, key, slices.Repeat([]string{"invoice"}, 200)...)
	}
	search := func(q RecordQuery) *recordSearch {
		return &recordSearch{view: view{u.store.db, c.rules}, RecordQuery: q, headers: map[uint64]chain.Header{}, writers: map[chain.Address]chain.Writer{}}
	}
	list, page := listSearch{recordSearch: search(RecordQuery{All: true, Logs: "batches", From: key, Limit: 5})}, RecordPage{Height: u.state.Tip.Height}
	if succeed(t, list.fill(&page)); len(page.Records) != 1 || page.Next != nil || list.work > 2*stepWork {
		t.Errorf("got %d batches after work %d, next %v", len(page.Records), list.work, page.Next)
	}
	mentions, found := search(RecordQuery{Hash: contentHash(0), From: key}), 0
	succeed(t, mentions.mentions(t.Context(), func(Record) bool { found++; return true }))
	if found != 1 || mentions.read > len(own.Raw()) {
		t.Errorf("got %d mentions after reading %d bytes", found, mentions.read)
	}
}
