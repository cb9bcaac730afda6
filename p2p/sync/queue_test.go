package sync

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// sender sends the requested blocks one after another.
type sender struct {
	latency time.Duration // of a request
	block   time.Duration // to send one block; 0: never sends one
}

// delivery is the result of emptying a queue.
type delivery struct {
	took  time.Duration
	used  map[int]int // used blocks by sender
	asked map[int]int // requested blocks by sender
}

// deliver empties a queue of these blocks. Each batch takes the time adding to be stored.
func deliver(t *testing.T, blocks []*chain.Block, adding time.Duration, senders ...sender) delivery {
	t.Helper()
	d := delivery{used: map[int]int{}, asked: map[int]int{}}
	var mu sync.Mutex // guards d.asked
	var hashes, got []chain.Hash
	var queued []wantedBlock
	byHash := map[chain.Hash]*chain.Block{}
	for _, b := range blocks {
		hashes = append(hashes, b.Hash)
		queued = append(queued, wantedBlock{hash: b.Hash})
		byHash[b.Hash] = b
	}
	began := time.Now()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	q := newBlockQueue(32<<20, 20_000)
	if !q.push(ctx, queued) {
		t.Fatal("want the queue to accept hashes")
	}
	q.end()
	ids := map[peer.ID]int{}
	for i, s := range senders {
		id := peer.ID(fmt.Sprint("sender ", i))
		ids[id] = i
		go func() {
			for {
				b, hashes, ok := q.reserve(ctx, id)
				if !ok {
					return
				}
				mu.Lock()
				d.asked[i] += len(hashes)
				mu.Unlock()
				trip := s.latency + s.block*time.Duration(len(hashes))
				if s.block == 0 {
					trip = time.Hour
				}
				select {
				case <-time.After(trip):
				case <-ctx.Done():
					return
				}
				sent := make([]*chain.Block, len(hashes))
				for i, hash := range hashes {
					sent[i] = byHash[hash]
				}
				q.deliver(b, id, sent)
			}
		}()
	}
	for {
		b, ok := q.next(ctx)
		if !ok {
			break
		}
		d.used[ids[b.from]] += len(b.blocks)
		for _, block := range b.blocks {
			got = append(got, block.Hash)
		}
		time.Sleep(adding)
	}
	d.took = time.Since(began)
	cancel()
	synctest.Wait()
	if fmt.Sprint(got) != fmt.Sprint(hashes) {
		t.Errorf("want each block once and in order")
	}
	return d
}

func TestFastPeersSendMoreBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blocks := extend(testRules(t), nil, 4000, "a")
		d := deliver(t, blocks, 0, sender{block: 10 * time.Millisecond}, sender{block: 40 * time.Millisecond}, sender{block: 20 * time.Millisecond})
		// 100, 25 and 50 blocks a second: 175.
		if ideal := 4000 * time.Second / 175; d.took > ideal*11/10 {
			t.Errorf("took %s, want at most 10 %% more than %s", d.took, ideal)
		}
		for i, share := range []int{4000 * 100 / 175, 4000 * 25 / 175, 4000 * 50 / 175} {
			if d.used[i] < share*8/10 || d.used[i] > share*12/10 {
				t.Errorf("sender %d: got %d blocks, want about %d", i, d.used[i], share)
			}
		}
		if asked := d.asked[0] + d.asked[1] + d.asked[2]; asked > 4000*11/10 {
			t.Errorf("got requests for %d blocks, want at most 4400", asked)
		}
	})
}

func TestSlowOrSilentPeerCostsLittle(t *testing.T) {
	fast := sender{latency: time.Millisecond, block: time.Millisecond}
	for _, row := range []struct {
		name string
		slow sender
	}{
		{"a hundred times slower", sender{latency: 100 * time.Millisecond, block: 100 * time.Millisecond}},
		{"ten times slower", sender{latency: 10 * time.Millisecond, block: 10 * time.Millisecond}},
		{"silent", sender{}},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const adding = 20 * time.Millisecond // a batch
				blocks := extend(testRules(t), nil, 2000, "a")
				alone := deliver(t, blocks, adding, fast, fast, fast)
				with := deliver(t, blocks, adding, row.slow, fast, fast, fast)
				if with.took > alone.took*12/10 {
					t.Errorf("took %s with a slow peer, want at most 20 %% more than %s", with.took, alone.took)
				}
			})
		})
	}
}

func TestLastBatchOfSlowPeerIsRequestedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blocks := extend(testRules(t), nil, 2*firstBatch, "a")
		d := deliver(t, blocks, 0, sender{block: time.Second}, sender{block: 10 * time.Millisecond})
		if d.took > 2*time.Second || d.used[1] != 2*firstBatch {
			t.Errorf("took %s with %d of %d blocks from the fast peer, want at most 2 s and all blocks", d.took, d.used[1], 2*firstBatch)
		}
	})
}

func TestBlocksThatArriveSoonAreAddedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newBlockQueue(32<<20, 32<<20) // the first requests are for one block
		q.push(t.Context(), make([]wantedBlock, 2))
		q.end()
		go func() {
			for range 2 {
				b, _, _ := q.reserve(t.Context(), "sender")
				time.Sleep(gatherTime / 2)
				q.deliver(b, "sender", []*chain.Block{chain.NewBlock(chain.Header{}, nil)})
			}
		}()
		if b, ok := q.next(t.Context()); !ok || len(b.blocks) != 2 {
			t.Errorf("want 2 blocks, got %+v", b)
		}
	})
}

// Otherwise they fill the heap, and a node near its limit spends its time on collecting garbage.
func TestQueueLetsGoOfBlocksThatLeftIt(t *testing.T) {
	q := newBlockQueue(32<<20, 32<<20) // the first requests are for one block
	q.push(t.Context(), make([]wantedBlock, 2))
	q.end()
	first, _, _ := q.reserve(t.Context(), "a")
	second, _, _ := q.reserve(t.Context(), "b")
	q.deliver(first, "a", []*chain.Block{chain.NewBlock(chain.Header{}, nil)})
	q.deliver(second, "b", []*chain.Block{chain.NewBlock(chain.Header{}, nil)})
	left, _ := q.next(t.Context())
	block := weak.Make(left.blocks[0])
	if runtime.GC(); block.Value() != nil {
		t.Error("the first block is still in memory")
	}
	if b, ok := q.next(t.Context()); !ok || b.from != "b" {
		t.Errorf("want the second block, got %+v", b)
	}
}
