package store

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

func TestListLeavesOutLogBatchesInBoundedPages(t *testing.T) {
	c := newToy(t, "toy")
	u := unchecked{store: open(t, vfs.NewMem(), c.rules), state: c.genesis.state}
	root := contentHash(1)
	first, later := record.Batch{Lines: 3, Root: root}.String(), record.Batch{After: 3, Lines: 1, Previous: root, Root: root}.String()
	start, end := loglink.Start{First: root, Number: 1, Reason: loglink.First}.String(), loglink.End{Last: root}.String()
	name, err := record.Record{Subject: "app", Text: first}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	want := []string{name, record.Batch{Files: 2, Root: root}.String(), "about lp2p.log-end", fileRecord("a"), " " + first}
	u.add(t, c.address(0), start, first, want[0], want[1], later)
	u.add(t, c.address(0), slices.Concat(slices.Repeat([]string{later}, maxListWork/seekWork+10), want[2:4])...)
	u.add(t, c.address(0), later, end)
	u.add(t, c.address(0), want[4], later)
	for _, newest := range []bool{false, true} {
		for _, limit := range []int{1, 2, 100} {
			var got []string
			for _, r := range allPages(t, u.store, RecordQuery{All: true, NoLogBatches: true, NewestFirst: newest, Limit: limit}) {
				got = append(got, r.Transaction.Data)
			}
			if newest {
				slices.Reverse(got)
			}
			if !slices.Equal(got, want) {
				t.Errorf("newest first %v, limit %d: want %q, got %q", newest, limit, want, got)
			}
		}
	}
	page, err := u.store.Records(RecordQuery{All: true, NoLogBatches: true, Limit: 100})
	if err != nil || len(page.Records) != 2 || page.Next == nil || page.Next.Height != 2 {
		t.Errorf("want a page that ends among the batches of block 2, got %d records, next %v, %v", len(page.Records), page.Next, err)
	}
}
