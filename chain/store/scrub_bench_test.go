package store

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// BenchmarkScrub commits and reads blocks on one processor, in turns with and without the background
// reading. It also reports the share of a processor that the reading takes on average at most: it
// pauses ten times as long as it runs.
func BenchmarkScrub(b *testing.B) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	c := newToy(b, "toy")
	s, lock := openOnDisk(b, c)
	c.data = 20_000
	tip := c.genesis
	work := func(blocks int) time.Duration {
		began := time.Now()
		for range blocks {
			next := c.on(b, tip, 4)
			commit(b, s, Batch{Put: []NewBlock{next.entry()}, Apply: []ConnectedBlock{next.applied()}})
			if _, err := s.Block(tip.Hash); err != nil {
				b.Fatal(err)
			}
			next.parent, tip = nil, next
		}
		return time.Since(began)
	}
	work(400)
	var plain, scrubbed time.Duration
	const turn = 20 // blocks; short turns in a random order share the compactions
	read := func() {
		ctx, cancel := context.WithCancel(b.Context())
		ended := make(chan error)
		go func() {
			var err error
			for err == nil && ctx.Err() == nil {
				err = s.db.Scrub(ctx, pebbledb.ScrubRate)
			}
			ended <- err
		}()
		scrubbed += work(turn)
		cancel()
		if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
			b.Fatal(err)
		}
	}
	order := rand.New(rand.NewPCG(1, 2))
	for b.Loop() {
		first := order.IntN(2)
		for i := range 2 {
			if i == first {
				read()
			} else {
				plain += work(turn)
			}
		}
	}
	began, size := time.Now(), s.db.Metrics().Table.Local.LiveSize
	if err := s.db.Scrub(b.Context(), 0); err != nil {
		b.Fatal(err)
	}
	busy := time.Since(began).Seconds() / float64(size) * pebbledb.ScrubRate
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(turn*float64(b.N)/scrubbed.Seconds(), "per-s")
	b.ReportMetric(turn*float64(b.N)/plain.Seconds(), "plain-per-s")
	b.ReportMetric(plain.Seconds()/scrubbed.Seconds(), "of-plain")
	b.ReportMetric(100*busy/11, "cpu-%")
	if err := errors.Join(s.Close(), lock.Close()); err != nil {
		b.Fatal(err)
	}
}
