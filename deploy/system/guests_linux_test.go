package system_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// TestNodeWithGuestsFitsIn128MB sends full blocks to as many guests as a node admits. The blocks come faster than the
// guests read them, so the node holds different ones for different guests.
func TestNodeWithGuestsFitsIn128MB(t *testing.T) {
	tier.Need(t, tier.Memory)
	tier.Need(t, tier.Long)
	const blocks = 30
	w := newWorkload(t, blocks, 1)
	n := startSmall(t, t.TempDir(), "--genesis", w.genesis, "--mine=false")
	guests := attachGuests(t, n.process, 32)
	for range blocks {
		n.submitBlock(w.nextFull())
		n.requireAlive()
	}
	n.await("all blocks at all guests", func() bool {
		n.requireAlive()
		return guests.haveRead(blocks)
	})
	n.logPeaks()
}

// BenchmarkGuests measures the processor time that a node needs to take a block from its API, store it, and send it
// to its guests. The guests run in the benchmark's own process.
func BenchmarkGuests(b *testing.B) {
	for _, size := range []struct {
		name   string
		blocks int
		next   func(*workload) *chain.Block
	}{
		{"small", 300, func(w *workload) *chain.Block { return w.next(nil) }},
		{"full", 30, (*workload).nextFull},
	} {
		var alone float64
		for _, count := range []int{0, 32} {
			b.Run(fmt.Sprintf("%s/guests=%d", size.name, count), func(b *testing.B) {
				for b.Loop() {
					w := newWorkload(b, size.blocks, 1)
					n := start(b, "node", "--genesis", w.genesis, "--mine=false")
					guests := attachGuests(b, n, count)
					before := processorTime(b, n)
					for i := range size.blocks {
						n.submitBlock(size.next(w))
						n.await("the block at all guests", func() bool { return guests.haveRead(i + 1) })
					}
					each := (processorTime(b, n) - before).Seconds() * 1000 / float64(size.blocks)
					if count == 0 {
						alone = each
					}
					report(b, map[string]float64{"cpu-ms": each, "of-alone": each / alone, "peak-MB": peakMB(n.PID())})
					n.Stop()
				}
			})
		}
	}
}

// nextFull returns the next block, with 990 kB of records.
func (w *workload) nextFull() *chain.Block {
	var txs []*chain.Transaction
	for range 33 {
		txs = append(txs, w.rules.Sign(chain.Transaction{Nonce: w.sent, Data: strings.Repeat("x", 29_700)}, w.seeds[0]))
		w.sent++
	}
	return w.next(txs)
}

func (p *process) submitBlock(b *chain.Block) {
	p.t.Helper()
	status, answer, err := p.send(largeRequest{method: http.MethodPost, path: "/v1/blocks", body: b.Raw()}, 1000)
	if err != nil || status/100 != 2 {
		p.t.Fatalf("submit block %d: got %d, %s, %v", b.Height, status, answer, err)
	}
}

// blockCounts has the number of blocks that each guest has read.
type blockCounts []*atomic.Int64

func (c blockCounts) haveRead(blocks int) bool {
	return !slices.ContainsFunc(c, func(read *atomic.Int64) bool { return read.Load() < int64(blocks) })
}

// attachGuests connects programs with the defaults of go-libp2p, which subscribe to the blocks.
func attachGuests(t testing.TB, n *process, count int) (counts blockCounts) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	node, err := peer.AddrInfoFromString(n.Addr())
	check(err)
	for range count {
		h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.DisableMetrics())
		check(err)
		t.Cleanup(func() { _ = h.Close() })
		gossip, err := pubsub.NewGossipSub(t.Context(), h)
		check(err)
		topic, err := gossip.Join("blocks")
		check(err)
		blocks, err := topic.Subscribe()
		check(err)
		check(h.Connect(t.Context(), *node))
		n.await("the node in a guest's topic", func() bool { return len(topic.ListPeers()) > 0 })
		read := new(atomic.Int64)
		counts = append(counts, read)
		go func() {
			for {
				if _, err := blocks.Next(t.Context()); err != nil {
					return
				}
				read.Add(1)
			}
		}()
	}
	return counts
}
