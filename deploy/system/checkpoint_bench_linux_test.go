package system_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/tiles"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
	"github.com/lp2pnode/lp2pnode/internal/service/publisher"
)

// BenchmarkCheckpoints publishes a long chain with the released program and one witness. The node
// is a stand-in that has its headers in memory, so the reference is shorter than with a real one.
func BenchmarkCheckpoints(b *testing.B) {
	program(b)
	for name, blocks := range map[string]uint64{"small": 20_000, "blocks=1000000": 1_000_000} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				long, short := startLongLog(b, blocks), startLongLog(b, 10_000)
				began := time.Now()
				for from := uint64(0); from < blocks; from += 2000 {
					if _, err := long.node.Client.Headers(b.Context(), from, 2000); err != nil {
						b.Fatal(err)
					}
				}
				reading := time.Since(began).Seconds()
				first := measure(b, long.publish("--once", "--policy", "union.policy"), nil)
				short.expect(short.publish("--once", "--policy", "union.policy"), 0, "cosigned by auditor")
				later := laterCheckpoints(b, long, short)
				report(b, map[string]float64{
					"publish-s": first.took.Seconds(), "read-s": reading, "publish-of-read": first.took.Seconds() / reading, "peak-MB": first.peakMB,
					"later-ms": later[0], "later-short-ms": later[1], "later-of-short": later[0] / later[1], "fetched-kB": long.mostFetched() / 1000,
				})
			}
		})
	}
}

type longLog struct {
	*publishedLog
	node   *witnesstest.Node
	policy *checkpoint.Policy
	size   uint64
}

// startLongLog returns a log that has a key, and none of the blocks of its node yet.
func startLongLog(b *testing.B, blocks uint64) *longLog {
	l := &longLog{node: witnesstest.StartNode(b, 0), size: blocks}
	l.publishedLog = newPublishedLog(b, l.node.Client.URL(), b.TempDir())
	l.policy = l.setPolicy(witnesstest.StartWitness(b, "auditor").Line())
	l.node.Grow(blocks)
	return l
}

// laterCheckpoints lets the logs grow by turns, each time by a minute of 5 blocks a second. It
// returns the median of a round in ms, which a process would hide behind the time of its start.
func laterCheckpoints(b *testing.B, logs ...*longLog) (medians []float64) {
	took := make([][]float64, len(logs))
	for range 51 {
		for i, l := range logs {
			l.size += 300
			l.node.Grow(l.size)
			p, err := publisher.Open(b.Context(), publisher.Config{
				Node: l.node.Client, Dir: l.www, Origin: logOrigin, KeyFile: publisher.DefaultKeyFile(l.home, logOrigin),
				Policy: l.policy, WitnessTimeout: time.Minute, Now: time.Now,
			})
			if err != nil {
				b.Fatal(err)
			}
			began := time.Now()
			round, err := p.Round(b.Context())
			took[i] = append(took[i], time.Since(began).Seconds()*1000)
			if _ = p.Close(); err != nil || !round.Quorum || round.Size != l.size {
				b.Fatalf("got %+v, %v", round, err)
			}
		}
	}
	for _, times := range took {
		slices.Sort(times)
		medians = append(medians, times[len(times)/2])
	}
	return medians
}

type countingWriter struct {
	http.ResponseWriter
	sent *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.sent.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

// mostFetched returns the most bytes of files that verify fetches, of 200 heights with a true and a forged tip.
func (l *longLog) mostFetched() (most float64) {
	var sent atomic.Int64
	files := http.FileServer(http.Dir(l.www))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { files.ServeHTTP(countingWriter{w, &sent}, r) }))
	defer server.Close()
	source, _ := tiles.NewSource(server.URL)
	for i := range uint64(400) {
		r := l.node.Receipt(0, l.size-1-i/2*(l.size/200))
		r.Tip.Hash[0] += byte(i % 2)
		if proof, err := source.Prove(l.t.Context(), l.policy, r); proof == nil {
			l.t.Fatal(fmt.Sprint("no proof of block ", r.Tip.Height), err)
		}
		most = max(most, float64(sent.Swap(0)))
	}
	return most
}
