package system_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// BenchmarkRepair lets a process catch up with another one over loopback, and then repair its store in
// both ways. Each time ends with the whole chain. It begins with the first peer, or with the damage that
// a running node finds.
func BenchmarkRepair(b *testing.B) {
	program(b)
	for _, c := range []struct {
		name              string
		blocks, transfers int
	}{{"small", 200, 10}, {"empty=30000", 30_000, 0}, {"transfers=1000", 200, 1000}} {
		b.Run(c.name, func(b *testing.B) {
			w := newWorkload(b, c.blocks, c.transfers)
			old := start(b, "old", "--genesis", w.genesis, "--mine=false")
			old.Stop()
			w.grow(b, old.Dir, c.blocks, c.transfers)
			old.run()
			var anew, inPlace, refetch time.Duration
			for b.Loop() {
				p := start(b, "damaged", "--genesis", w.genesis, "--mine=false", "--bootstrap", old.Addr())
				p.await("the whole chain", func() bool { return p.status().Height == uint64(c.blocks) })
				anew += time.Since(p.logged(`msg="peer connected"`))
				p.Stop()

				p.run()
				p.await("a peer", func() bool { return p.status().Peers > 0 })
				overwriteLargestTable(b, p.Dir)
				token, err := os.ReadFile(filepath.Join(p.Dir, "api.token"))
				if err != nil {
					b.Fatal(err)
				}
				p.API.Token = strings.TrimSpace(string(token))
				if p.API.Verify(b.Context(), nil) == nil {
					b.Fatal("the node has not met the damage")
				}
				inPlace += p.awaitRepair(`msg="store damaged"`)

				markers, _ := filepath.Glob(filepath.Join(p.Dir, "chain", "marker.manifest.*")) // the pattern is valid
				if err := os.Remove(markers[0]); err != nil {
					b.Fatal(err)
				}
				p.run()
				refetch += p.awaitRepair(`msg="peer connected"`)
			}
			b.ReportMetric(0, "ns/op")
			for unit, took := range map[string]time.Duration{"anew": anew, "in-place": inPlace, "refetch": refetch} {
				b.ReportMetric(took.Seconds()/float64(b.N), unit+"-s")
			}
			b.ReportMetric(inPlace.Seconds()/anew.Seconds(), "in-place-of-anew")
			b.ReportMetric(refetch.Seconds()/anew.Seconds(), "refetch-of-anew")
		})
	}
}

// awaitRepair stops the process after a repair, and returns how long that took from a line of its log.
func (p *process) awaitRepair(since string) time.Duration {
	const repaired = `msg="store repaired"`
	p.await("the repair", func() bool { return strings.Contains(p.Log(), repaired) })
	p.Stop()
	return p.logged(repaired).Sub(p.logged(since))
}

// overwriteLargestTable loses all of a table, which is worse than a flipped bit.
func overwriteLargestTable(b *testing.B, dir string) {
	tables, _ := filepath.Glob(filepath.Join(dir, "chain", "*.sst")) // the pattern is valid
	largest, size := "", int64(0)
	for _, table := range tables {
		if info, err := os.Stat(table); err == nil && info.Size() > size {
			largest, size = table, info.Size()
		}
	}
	if err := os.WriteFile(largest, make([]byte, size), 0o600); err != nil {
		b.Fatal(err)
	}
}
