package main

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// timedNode adds up the time that the handlers of a node take.
type timedNode struct {
	url   string
	spent atomic.Int64 // in ns
	last  chain.Hash   // the ID of the last payment
}

// newTimedNode returns a node that has had ten blocks with 1,000 payments each. With loses, a reorg has lost each of them.
func newTimedNode(b *testing.B, payer keys.Key, loses bool) *timedNode {
	cfg := nodetest.Config()
	cfg.Mine = true // so that it needs no peers; it does not run
	cfg.Params.InitialDifficulty = 1
	cfg.Params.RetargetWindow = 0
	cfg.Params.Allocations = map[chain.Address]uint64{payer.Address(): 1 << 40}
	n := nodetest.Open(b, cfg)
	add := func(parent chain.State, txs ...*chain.Transaction) chain.State {
		h := parent.NextHeader(someAddress, "", parent.Tip.Timestamp+1)
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()
		if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, txs)); err != nil {
			b.Fatal(err)
		}
		return parent.Extend(&h)
	}
	payments := func(round, amount uint64) (txs []*chain.Transaction) {
		for i := range uint64(1000) {
			txs = append(txs, n.Rules().Sign(chain.Transaction{Nonce: 1000*round + i, To: someAddress, Amount: amount}, payer.Private().Seed()))
		}
		return txs
	}
	timed := new(timedNode)
	for round := range uint64(10) {
		fork := n.Ledger().Tip()
		first := payments(round, 1)
		add(fork, first...)
		timed.last = first[len(first)-1].ID()
		if loses {
			add(add(fork, payments(round, 2)...))
		}
	}
	handler := api.New(n, api.Config{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder() // The command must not go on before the time is counted.
		start := time.Now()
		handler.ServeHTTP(answer, r)
		timed.spent.Add(int64(time.Since(start)))
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(w) // The command reports a broken answer.
	}))
	b.Cleanup(server.Close)
	timed.url = server.URL
	return timed
}

// BenchmarkCommandsAfterReorgs compares what a command costs a node after ten reorgs of 1,000 payments with what it costs
// a node without reorgs. The two take turns, and the times are medians. The first run, for which the node reads the
// reverted blocks, is also reported by itself.
func BenchmarkCommandsAfterReorgs(b *testing.B) {
	payer := keys.Generate()
	for _, command := range []struct {
		name, line string
		status     int
	}{
		{"tx-unknown", "tx " + strings.Repeat("1", 64), exitFailure},
		{"tx-known", "tx LAST", exitSuccess},
		{"history", "account " + string(payer.Address()) + " --history", exitSuccess},
	} {
		b.Run(command.name, func(b *testing.B) {
			calm := newTimedNode(b, payer, false)
			reorged := newTimedNode(b, payer, true)
			env := []string{"LP2P_DATA_DIR=" + b.TempDir()}
			times := map[*timedNode][]float64{} // in ms
			for b.Loop() {
				for _, n := range []*timedNode{calm, reorged} {
					args := strings.Fields(strings.Replace(command.line, "LAST", n.last.String(), 1) + " --api " + n.url)
					if got := run(b.Context(), args, env, nil, io.Discard, io.Discard); got != command.status {
						b.Fatalf("%s: got status %d", args, got)
					}
					times[n] = append(times[n], float64(n.spent.Swap(0))/1e6)
				}
			}
			median := func(n *timedNode) float64 { return slices.Sorted(slices.Values(times[n]))[len(times[n])/2] }
			b.ReportMetric(median(calm), "calm-ms")
			b.ReportMetric(median(reorged), "reorged-ms")
			b.ReportMetric(median(reorged)/median(calm), "of-calm")
			b.ReportMetric(times[reorged][0], "first-ms")
		})
	}
}
