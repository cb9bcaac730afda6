package pairs

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// The bytes of blocks.
const (
	full  = 1_000_000
	small = 1000
)

func paramsWith(slotMS uint64) *chain.Params {
	return &chain.Params{BlockIntervalMS: slotMS, Consensus: "authority", MaxBlockBytes: full}
}

func TestAllowanceHoldsABurstAndThenRefillsBySlots(t *testing.T) {
	p := paramsWith(slot)
	for name, c := range map[string]struct {
		allowance
		bytes, blocks, wait uint64
	}{
		"full blocks":             {byBytes(p), full, burst, slot / 5},
		"small blocks":            {byBytes(p), small, 5 * burst, slot / 5},
		"one block in each slot":  {byBlocks(p, 1), small, burst, slot},
		"four blocks in one slot": {byBlocks(p, 4), small, burst, slot / 4},
	} {
		for spent := range c.blocks {
			if c.next() > start {
				t.Fatalf("%s: there is no token after %d blocks", name, spent)
			}
			c.spend(start, c.bytes)
		}
		if c.next() != start+c.wait {
			t.Errorf("%s: want the next block after %d ms, got %d", name, c.wait, int64(c.next()-start))
		}
	}
}

// So an owner is never later than an earlier release expects, and a faulty validator gains nothing from the debt.
func TestNoBlocksMakeTheWaitLongerThanCountingBlocksDoes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	bytes, blocks, now := byBytes(paramsWith(slot)), byBlocks(paramsWith(slot), 1), uint64(start)
	for i := range 20 * burst {
		now += random.Uint64N(slot / 2)
		timestamp := now - random.Uint64N(2)*random.Uint64N(slot) // A reorg goes back.
		size := []uint64{small, full, random.Uint64N(full)}[random.IntN(3)]
		bytes.spend(timestamp, size)
		blocks.spend(timestamp, size)
		if bytes.next() > blocks.next() || blocks.next() > timestamp+slot {
			t.Fatalf("after block %d at %d, the next is due at %d, or at %d by counting blocks", i, timestamp, bytes.next(), blocks.next())
		}
	}
	if bytes.next() < now-slot {
		t.Error("the blocks have not spent the allowance")
	}
}

func TestASmallBlockDoesNotCancelTheDebtOfAFullOne(t *testing.T) {
	a := byBytes(paramsWith(slot))
	for range 2 * burst {
		a.spend(start, full)
	}
	a.spend(start+1, small)
	if a.next() != start+1+slot {
		t.Errorf("want the next block a slot later, got %d ms", a.next()-start-1)
	}
}

// flood is four validators with instant links whose allowance is spent, and at which records always wait.
type flood struct {
	params   *chain.Params
	policies map[chain.Address]*Policy // of the honest validators
	view     View

	bytes     uint64                   // of all pairs
	pairs     map[chain.Address]uint64 // by producer
	steppedIn int                      // pairs that an honest validator has made in place of their owner
	longest   uint64                   // the most ms between two pairs of honest validators
}

// newFlood takes the setting of each honest validator. If there are three, the fourth is faulty.
func newFlood(slotMS uint64, blocksPerSlot ...uint64) *flood {
	f := &flood{params: paramsWith(slotMS), policies: map[chain.Address]*Policy{}, pairs: map[chain.Address]uint64{}}
	f.view = View{Validators: chain.Validators{"a": 1, "b": 1, "c": 1, "d": 1}, Tip: Tip{Header: &chain.Header{Height: 2, Timestamp: start}}}
	for i, perSlot := range blocksPerSlot {
		p := New(f.params, perSlot, 0)
		p.allowance.due = 1000 * start
		p.slowest.due = 1000 * start
		f.policies[chain.Address("abcd"[i:i+1])] = p
	}
	f.advance(start)
	f.view.Pool = Pool{Includable: true, Oldest: f.view.Now, Bytes: small}
	return f
}

func (f *flood) advance(to uint64) {
	f.view.Clock = to
	f.view.Now = time.UnixMilli(int64(to))
}

// next returns who produces next, and when. A faulty validator uses each of its pairs and slots at once.
func (f *flood) next() (by chain.Address, at uint64) {
	at = math.MaxUint64
	for _, me := range []chain.Address{"a", "b", "c", "d"} {
		f.view.Me = me
		turn := Plan{Timestamp: f.view.Tip.Timestamp + 1}
		if p := f.policies[me]; p != nil {
			turn, _ = p.Next(f.view)
		} else if f.view.Validators.PairOwner(f.view.Tip.Height+1) != me {
			turn.Timestamp, _ = f.params.NextSlot(f.view.Validators, me, f.view.Tip.Timestamp)
		}
		if turn.Timestamp < at {
			by = me
			at = turn.Timestamp
		}
	}
	return by, at
}

// run lets so many slots pass. The honest validators' blocks have the sizes in turn, and those of a faulty one are full.
func (f *flood) run(slots uint64, sizes ...uint64) {
	for honest := 0; ; {
		by, at := f.next()
		if at >= start+slots*f.params.BlockIntervalMS {
			return
		}
		f.advance(at + 1)
		owner := f.view.Validators.PairOwner(f.view.Tip.Height + 1)
		size := uint64(full)
		if f.policies[by] != nil {
			size = sizes[honest%len(sizes)]
			honest++
			f.longest = max(f.longest, f.view.Clock-f.view.at(f.view.Pool.Oldest))
			f.view.Pool.Oldest = f.view.Now
			if by != owner {
				f.steppedIn++
			}
		}
		first := &chain.Header{Height: f.view.Tip.Height + 1, Miner: by, Timestamp: at, TxCount: 1}
		second := &chain.Header{Height: first.Height + 1, Miner: by, Timestamp: at + 1}
		for _, p := range f.policies {
			p.Applied(first, size, owner, f.view.Now)
			p.Applied(second, small, owner, f.view.Now)
			p.Stored(first)
			p.Notarized(second.Height, f.view.Now)
		}
		f.view.Tip = Tip{Header: second, AfterRecords: true}
		f.bytes += size + pairOverhead
		f.pairs[by]++
	}
}

func (f *flood) allPairs() uint64 { return f.pairs["a"] + f.pairs["b"] + f.pairs["c"] + f.pairs["d"] }

func TestLastingFloodGetsOneFullBlockOrFiveSmallOnesInASlot(t *testing.T) {
	const slots = 60
	for _, c := range []struct {
		sizes []uint64
		pairs uint64
	}{
		{[]uint64{full}, slots},
		{[]uint64{full / 2}, 2 * slots},
		{[]uint64{full / 5}, 5 * slots},
		{[]uint64{small}, 5 * slots},
		{[]uint64{small, full}, 2 * slots * 5 / 6},
		{[]uint64{full, small, small, small, small, small}, 3 * slots},
	} {
		f := newFlood(slot, 0, 0, 0, 0)
		f.run(slots, c.sizes...)
		if got := f.allPairs(); got+3 < c.pairs || got > c.pairs {
			t.Errorf("blocks of %d bytes: want %d pairs, got %d", c.sizes, c.pairs, got)
		}
		if most := uint64((slots + 1) * (full + pairOverhead)); f.bytes > most { // The last block is the debt.
			t.Errorf("blocks of %d bytes: want at most %d bytes, got %d", c.sizes, most, f.bytes)
		}
	}
}

func TestBlocksPerSlotCountsBlocksOfAnySize(t *testing.T) {
	for _, size := range []uint64{small, full} {
		f := newFlood(slot, 1, 1, 1, 1)
		f.run(20, size)
		if got := f.allPairs(); got != 20 {
			t.Errorf("want 20 blocks of %d bytes in 20 slots, got %d", size, got)
		}
	}
}

// With a long slot, the slower validator waits for its token for much longer than the others are patient.
func TestNobodyStepsInForAnOwnerThatCountsBlocks(t *testing.T) {
	for _, slotMS := range []uint64{slot, 5000} {
		f := newFlood(slotMS, 0, 0, 1, 0)
		f.run(40, small)
		if f.steppedIn > 0 || f.pairs["c"] < 20 {
			t.Errorf("with slots of %d ms, %d pairs are not their owner's, and the producers are %v", slotMS, f.steppedIn, f.pairs)
		}
	}
}

func TestFullBlocksWithoutAllowanceDelayTheOthersByASlotEach(t *testing.T) {
	for _, size := range []uint64{small, full} {
		f := newFlood(slot, 0, 0, 0)
		f.run(100, size)
		honest := f.allPairs() - f.pairs["d"]
		// The faulty validator's slot can come just before the end of a wait, and so can its pair after that.
		if f.longest > 2*slot+5 || honest < 50 || f.pairs["d"] < 25 {
			t.Errorf("blocks of %d bytes: records have waited for up to %d ms, and the producers are %v", size, f.longest, f.pairs)
		}
	}
}
