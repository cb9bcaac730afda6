package system_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/tiles"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
)

// BenchmarkCheckpoints publishes a long chain with the released program and one witness. The node
// is a stand-in that has its headers in memory, so the reference is shorter than with a real one.
func BenchmarkCheckpoints(b *testing.B) {
	program(b)
	for name, blocks := range map[string]uint64{"small": 20_000, "blocks=1000000": 1_000_000} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				long := startLongLog(b, blocks)
				began := time.Now()
				for from := uint64(0); from < blocks; from += 2000 {
					if _, err := long.node.Client.Headers(b.Context(), from, 2000); err != nil {
						b.Fatal(err)
					}
				}
				reading := time.Since(began).Seconds()
				first := measure(b, long.publish("--once", "--policy", "union.policy"), nil)
				for range 51 { // later checkpoints leave partial tiles, which verify has to fetch too
					long.size += 300
					long.node.Grow(long.size)
					long.expect(long.publish("--once", "--policy", "union.policy"), 0, "cosigned by auditor")
				}
				report(b, map[string]float64{
					"publish-s": first.took.Seconds(), "read-s": reading, "publish-of-read": first.took.Seconds() / reading, "peak-MB": first.peakMB,
					"fetched-kB": long.mostFetched() / 1000,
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
