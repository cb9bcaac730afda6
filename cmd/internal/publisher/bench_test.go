package publisher_test

import (
	"slices"
	"testing"
	"time"
)

// BenchmarkLaterCheckpoints lets a long and a short log grow by turns, each time by a minute of 5 blocks
// a second. It reports the median of a round, which a process would hide behind the time of its start.
func BenchmarkLaterCheckpoints(b *testing.B) {
	const rounds = 51
	for name, blocks := range map[string]uint64{"small": 20_000, "blocks=1000000": 1_000_000} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				sizes := [2]uint64{blocks, 10_000}
				var logs [2]*log
				for i, size := range sizes {
					logs[i], _ = oneWitness(b, 0)
					logs[i].publish(size)
				}
				var took [2][]float64
				for range rounds {
					for i, l := range logs {
						sizes[i] += 300
						l.node.Grow(sizes[i])
						l.restart()
						began := time.Now()
						round, err := l.Round(b.Context())
						took[i] = append(took[i], time.Since(began).Seconds()*1000)
						if err != nil || !round.Quorum || round.Size != sizes[i] {
							b.Fatalf("got %+v, %v", round, err)
						}
					}
				}
				slices.Sort(took[0])
				slices.Sort(took[1])
				long, short := took[0][rounds/2], took[1][rounds/2]
				b.ReportMetric(long, "later-ms")
				b.ReportMetric(short, "later-short-ms")
				b.ReportMetric(long/short, "later-of-short")
			}
		})
	}
}
