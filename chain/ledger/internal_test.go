package ledger

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestFutureBlocksAreBoundedAndTheEarliestStay(t *testing.T) {
	rules, err := chain.NewRules(chain.Params{
		BlockIntervalMS: 1000, ChainID: "future", Consensus: "pow", InitialDifficulty: 1,
		MaxBlockBytes: 8 << 20, MaxDataBytes: 8 << 20, Timestamp: 1_790_000_000_000,
	})
	if err != nil {
		t.Fatal(err)
	}
	block := func(nonce int, txs ...*chain.Transaction) *chain.Block {
		h := rules.Genesis().Header
		h.Nonce = uint64(nonce)
		h.Hash = h.ComputeHash()
		return chain.NewBlock(h, txs)
	}
	var f FutureBlocks
	start := time.Now()
	for i := range 2 * maxFutureBlocks {
		due := start.Add(time.Duration(2*maxFutureBlocks-i) * time.Second)
		if b := block(i); !f.add(chain.Source{}, b, due) || f.add(chain.Source{}, b, due) {
			t.Fatalf("block %d: want it kept once", i)
		}
	}
	if f.add(chain.Source{}, block(-1), start.Add(time.Hour)) || len(f.blocks) != maxFutureBlocks {
		t.Errorf("want %d blocks kept, and none that is due later, got %d", maxFutureBlocks, len(f.blocks))
	}
	if _, _, next := f.take(start); !next.Equal(start.Add(time.Second)) {
		t.Errorf("want the next one due in a second, got %s", next.Sub(start))
	}
	large := rules.Sign(chain.Transaction{Data: string(make([]byte, maxFutureBytes/6))}, make([]byte, 32)) // a NUL takes 6 bytes
	if f.add(chain.Source{}, block(-2, large), start); len(f.blocks) != 1 {
		t.Errorf("want the large block alone, got %d blocks", len(f.blocks))
	}
	if b, _, _ := f.take(start); b == nil || f.bytes != 0 {
		t.Errorf("want no bytes counted without blocks, got %d", f.bytes)
	}
}

func TestLockReportsHowLongItIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &timedLock{start: time.Now()}
		if l.held() != 0 {
			t.Errorf("got a free lock held for %s, want 0", l.held())
		}
		time.Sleep(time.Hour)
		l.Lock()
		time.Sleep(11 * time.Minute)
		if got := l.held(); got != 11*time.Minute {
			t.Errorf("want 11m, got %s", got)
		}
		l.Unlock()
		time.Sleep(time.Minute)
		if l.held() != 0 {
			t.Errorf("got a free lock held for %s, want 0", l.held())
		}
	})
}

func TestBranchIsReadInTheOrderOfItsHashesAndKeepsItsOwn(t *testing.T) {
	var calls []byte
	got, err := readInHashOrder([]chain.Hash{{3}, {1}, {4}, {2}}, func(hash chain.Hash) (byte, error) {
		calls = append(calls, hash[0])
		return hash[0], nil
	})
	if err != nil || !slices.Equal(calls, []byte{1, 2, 3, 4}) || !slices.Equal(got, []byte{3, 1, 4, 2}) {
		t.Errorf("got %v and %v, from reads in the order %v", got, err, calls)
	}
}
