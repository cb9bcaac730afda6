package system_test

import (
	"cmp"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// BenchmarkPace measures a ledger without a burst left whose validators have --pace 1s, at 20 records a second.
// LP2P_BENCH_SECONDS is the length of a run, if not 30.
func BenchmarkPace(b *testing.B) {
	d := runLength(b)
	c := consortiumOf(b, programWithoutBurst(b), 0).underRules2()
	all := figures{}
	for seed := uint64(1); b.Loop(); seed++ {
		measurePace(b, c, randomMoments(seed, 20, d), d, all)
	}
	all.report(b)
}

func measurePace(b *testing.B, c *consortium, moments []time.Duration, d time.Duration, all figures) {
	b.Helper()
	n := c.start(b, "", "--reach=false", "--pace=1s")
	defer n.remove()
	s := serveWriter(b, c, n.nodes[0], "--rate", "0")
	defer s.kill()
	last := n.nodes[loadNodes-1]
	storedBefore := compactedBytes(b, last)
	last.run()
	last.await("all peers", func() bool { return last.status().Peers == loadNodes-1 })
	warmUp(b, s)

	writtenBefore := writtenBytes(b, last.PID())
	r := recordAt(b, c, n, s, moments)
	awaitSameTip(n.nodes[0].status().Height, n.nodes...)
	all.addDelays("", loadResult{delays: r.waits})
	all.add("pairs-per-s", float64(r.blocks)/2/d.Seconds())
	all.add("written-GB-per-day", float64(writtenBytes(b, last.PID())-writtenBefore)*float64(24*time.Hour)/float64(d)/1e9)
	all.add("B-per-record", float64(compactedBytes(b, last)-storedBefore)/float64(len(moments)))
}

// compactedBytes stops a node, and returns the result of compactStore.
func compactedBytes(b *testing.B, p *process) int64 {
	b.Helper()
	p.Stop()
	return compactStore(b, p.Dir)
}

// compactStore merges the tables of a data directory as the store does in its last level. It returns their size.
func compactStore(b testing.TB, dir string) int64 {
	b.Helper()
	zstd := *sstable.ZstdCompression
	zstd.DataBlocks.Level = 1
	options := &pebble.Options{Logger: quiet{}}
	for i := range options.Levels {
		options.Levels[i].BlockSize = 16 << 10
		options.Levels[i].Compression = func() *sstable.CompressionProfile { return &zstd }
		options.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	db, err := pebble.Open(filepath.Join(dir, "chain"), options)
	if err != nil {
		b.Fatal(err)
	}
	first, last := []byte{0}, []byte{0xff}
	for range 2 { // Pebble only moves a table that overlaps no other.
		err = cmp.Or(err, db.Delete(first, nil), db.Delete(last, nil), db.Compact(b.Context(), first, last, false))
	}
	size := db.Metrics().Table.Local.LiveSize
	if err := cmp.Or(err, db.Close()); err != nil {
		b.Fatal(err)
	}
	return int64(size)
}
