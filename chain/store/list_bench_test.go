package store

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

var listRecords = flag.Int("list-records", 1_000_000, "records in the larger store of BenchmarkList")

const listBlock = 200 // records

// fillList returns a store with records of two keys of north and one of east, whose blocks take
// turns. Only the first block is from south, and only it has contracts.
func fillList(b *testing.B, size int) (*Store, *toy) {
	c := newToy(b, "toy")
	s, lock := openOnDisk(b, c)
	b.Cleanup(func() {
		if err := errors.Join(s.Close(), lock.Close()); err != nil {
			b.Error(err)
		}
	})
	c.rules.Params.Organisations = map[string]chain.Address{}
	u, data := unchecked{store: s, state: c.genesis.state}, make([]string, listBlock)
	for block := range size / listBlock {
		key, kind := block%3, "invoice"
		if block == 0 {
			key, kind = 3, "contract"
		}
		for i := range data {
			n := block*listBlock + i
			data[i] = fmt.Sprintf(`{"name":"%s-%.8s.pdf","sha256":"%s","size":1}`, kind, contentHash(n), contentHash(n))
			if i%4 == 0 {
				data[i] = fmt.Sprintf(`{"file":%s,"subject":"order/%07d","type":"lp2p.subject"}`, data[i], n)
			}
		}
		u.organisation = []string{"north", "north", "east", "south"}[key]
		u.add(b, c.address(key), data...)
	}
	awaitCompactions(s)
	return s, c
}

// BenchmarkList compares a page of 20 among 1,000,000 records with one among 100,000, for each filter.
func BenchmarkList(b *testing.B) {
	sizes := []int{*listRecords / 10, *listRecords}
	small, _ := fillList(b, sizes[0])
	large, c := fillList(b, sizes[1])
	east, south := c.address(2), c.address(3)
	for _, filter := range []struct {
		name  string
		want  int
		query func(n int, at uint64) RecordQuery // for record n, whose block has this time
	}{
		{"none", 20, func(n int, _ uint64) RecordQuery { return RecordQuery{After: &TxPos{uint64(n/listBlock + 1), 50}} }},
		{"organisation", 20, func(int, uint64) RecordQuery { return RecordQuery{Organisation: "east"} }},
		{"rare-organisation", 20, func(int, uint64) RecordQuery { return RecordQuery{Organisation: "south"} }},
		{"key", 20, func(int, uint64) RecordQuery { return RecordQuery{From: east} }},
		{"rare-key", 20, func(int, uint64) RecordQuery { return RecordQuery{From: south} }},
		{"time", 20, func(_ int, at uint64) RecordQuery { return RecordQuery{Since: at - 2000, Until: at + 1} }},
		{"name", 20, func(int, uint64) RecordQuery { return RecordQuery{Prefix: "Invoice"} }},
		{"rare-name", 20, func(int, uint64) RecordQuery { return RecordQuery{Prefix: "Contract"} }},
		{"unknown-name", 0, func(n int, _ uint64) RecordQuery {
			return RecordQuery{Prefix: fmt.Sprintf("invoice-%.4sx", contentHash(n))}
		}},
		{"subject", 20, func(n int, _ uint64) RecordQuery { return RecordQuery{Prefix: fmt.Sprintf("order/%05d", n/100)} }},
		{"together", 20, func(_ int, at uint64) RecordQuery {
			return RecordQuery{Organisation: "east", Prefix: "inv", Until: at + 3001}
		}},
	} {
		b.Run(filter.name, func(b *testing.B) {
			var took [2][]time.Duration
			for b.Loop() {
				for i, s := range []*Store{small, large} { // by turns, so that a busy machine slows both
					n := c.rng.IntN(sizes[i])
					q := filter.query(n, c.genesis.Timestamp+1000*uint64(n/listBlock+1))
					q.All, q.NewestFirst, q.Limit = true, true, 20
					began := time.Now()
					if page, err := s.Records(q); err != nil || len(page.Records) != filter.want {
						b.Fatalf("%+v: %d records, %v", q, len(page.Records), err)
					}
					took[i] = append(took[i], time.Since(began))
				}
			}
			reportSmallAndLarge(b, took)
		})
	}
}

// awaitCompactions waits until the database has merged its tables after a load. Reads are slower meanwhile.
func awaitCompactions(s *Store) {
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		if m := s.db.Metrics(); m.Compact.NumInProgress+m.Flush.NumInProgress == 0 {
			return
		}
	}
}

func reportSmallAndLarge(b *testing.B, took [2][]time.Duration) {
	median := func(i int) float64 { return slices.Sorted(slices.Values(took[i]))[len(took[i])/2].Seconds() * 1000 }
	b.ReportMetric(median(0), "small-ms")
	b.ReportMetric(median(1), "large-ms")
	b.ReportMetric(median(1)/median(0), "of-small")
}
