package sync

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOnlyBlocksWithTransactionsAreFetched(t *testing.T) {
	for name, runs := range map[string][]int{ // of empty blocks and others by turns
		"only empty blocks":        {maxKeptEmpty + 10},
		"empty ones at both ends":  {MaxHeaders + 10, 200, 300},
		"transactions at the ends": {0, 1, MaxHeaders + 10, 1},
		"by turns":                 {1, 1, 1, 1, 2, 3, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 0, func(n *testNode, rules *chain.Rules) {
				p := &testPeer{}
				full := 0
				for i, count := range runs {
					if i%2 == 0 {
						p.blocks = extendWith(rules, p.blocks, count, "")
					} else {
						p.blocks = extend(rules, p.blocks, count, "")
						full += count
					}
				}
				n.connect(0, p)
				n.awaitTip(p, time.Second)
				if got := n.fetched(p); got != full {
					t.Errorf("want %d blocks fetched, got %d", full, got)
				}
			})
		})
	}
}

func TestEmptyBlocksOfValidatorsAreFetched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules, blocks := signedChain(t, 5)
		n := startNode(t, rules, nil)
		p := &testPeer{blocks: blocks}
		n.connect(0, p)
		n.awaitTip(p, time.Second)
		if got := n.fetched(p); got != len(blocks) {
			t.Errorf("want %d blocks fetched, got %d", len(blocks), got)
		}
	})
}

func TestEmptyBlocksAfterAWithheldOneWaitForItAndStopTheHeaders(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		blocks := extendWith(rules, nil, 5, "")
		blocks = extend(rules, blocks, 1, "")
		blocks = extendWith(rules, blocks, 2*MaxHeaders+10, "")
		withholder := &testPeer{blocks: blocks, delay: silent("blocks")}
		n.connect(0, withholder)
		time.Sleep(time.Second)
		if height, answers := n.ledger.Tip().Tip.Height, n.asked(withholder, "headers"); height != 5 || answers != 2 {
			t.Errorf("want the 5 blocks before the withheld one and 2 requests for headers, got %d and %d", height, answers)
		}
		honest := &testPeer{blocks: blocks}
		n.connect(0, honest)
		n.awaitTip(honest, 5*time.Second)
	})
}

func TestHeadersBelowAPinAreKeptOnlyUpToALimit(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		const beyond = 100
		p := &testPeer{blocks: extendWith(rules, nil, maxKeptEmpty+beyond+1, "")}
		n.setPin(p.blocks[len(p.blocks)-1])
		n.connect(0, p)
		n.awaitTip(p, time.Second)
		if got := n.fetched(p); got != beyond {
			t.Errorf("want %d blocks fetched, got %d", beyond, got)
		}
	})
}

func wantedEmpty(count int) []wantedBlock {
	blocks := make([]wantedBlock, count)
	for i := range blocks {
		blocks[i].empty = &chain.Header{}
	}
	return blocks
}

// Otherwise the next headers would arrive while all the earlier ones are still in memory.
func TestEmptyBlocksCountAgainstTheLimitUntilTheLedgerTakesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newBlockQueue(32<<20, 20_000)
		blocks := wantedEmpty(maxQueuedEmpty + maxAddBlocks + 1)
		first := weak.Make(blocks[0].empty)
		pushed := make(chan bool, 1)
		go func(blocks []wantedBlock) { pushed <- q.push(t.Context(), blocks) }(blocks)
		for taken := range 2 {
			synctest.Wait()
			if len(pushed) > 0 {
				t.Fatalf("the queue asks for more headers after %d portions", taken)
			}
			if p, ok := q.next(t.Context()); !ok || len(p.blocks) != maxAddBlocks || p.from != "" {
				t.Fatalf("want %d blocks from nobody, got %d from %q", maxAddBlocks, len(p.blocks), p.from)
			}
		}
		<-pushed
		synctest.Wait()
		runtime.GC()
		if first.Value() != nil {
			t.Error("the first header is still in memory")
		}
		if got, want := q.arrived(), maxQueuedEmpty+maxAddBlocks+1; got != want { // Otherwise the fetch would seem to stall.
			t.Errorf("want %d blocks counted as arrived, got %d", want, got)
		}
	})
}

func TestFetchedBlockAmongManyEmptyOnesDoesNotWaitForMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newBlockQueue(32<<20, 20_000)
		q.push(t.Context(), append([]wantedBlock{{}}, wantedEmpty(MaxBlocks)...))
		b, _, _ := q.reserve(t.Context(), "sender")
		q.deliver(b, "sender", []*chain.Block{chain.NewBlock(chain.Header{}, nil)})
		began := time.Now()
		p, _ := q.next(t.Context())
		if waited := time.Since(began); len(p.blocks) != 1+MaxBlocks || p.from != "sender" || waited > 0 {
			t.Errorf("want %d blocks of the sender at once, got %d from %q after %v", 1+MaxBlocks, len(p.blocks), p.from, waited)
		}
	})
}
