package pairs

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	slot  = 200
	start = 1_000_000 // the time at which each test begins, in Unix ms
)

// world is one validator of four on a chain whose tip is final.
type world struct {
	*Policy
	t    *testing.T
	view View
}

// newWorld lets the validator own the next pair or not.
func newWorld(t *testing.T, owner bool) *world {
	w := &world{Policy: New(&chain.Params{BlockIntervalMS: slot, Consensus: "authority", MaxBlockBytes: 1000}, 0, 0), t: t}
	w.view = View{Me: "a", Validators: chain.Validators{"a": 1, "b": 1, "c": 1, "d": 1}, Tip: Tip{Header: &chain.Header{Height: 2, Timestamp: start - 9000}}}
	for (w.owner() == "a") != owner {
		w.view.Tip.Height += 2
	}
	w.pass(start - 9000)
	w.Applied(w.view.Tip.Header, w.params.MaxBlockBytes, "", w.view.Now)
	w.notarize()
	w.pass(9000)
	return w
}

func (w *world) owner() chain.Address { return w.view.Validators.PairOwner(w.view.Tip.Height + 1) }

func (w *world) pass(ms uint64) {
	w.view.Clock += ms
	w.view.Now = time.UnixMilli(int64(w.view.Clock))
}

func (w *world) record(bytes uint64) {
	w.view.Pool = Pool{Includable: true, Oldest: w.view.Now, Bytes: bytes}
	w.next()
}

func (w *world) block(by chain.Address, txs uint64) {
	h := &chain.Header{Height: w.view.Tip.Height + 1, Miner: by, TxCount: txs, Timestamp: max(w.view.Clock, w.view.Tip.Timestamp+1)}
	w.Applied(h, w.params.MaxBlockBytes, w.owner(), w.view.Now)
	w.Stored(h)
	w.view.Tip = Tip{Header: h, AfterRecords: w.view.Tip.TxCount > 0}
}

// pairsUntil adds pairs of their owners until the validator does or does not own the next one.
func (w *world) pairsUntil(owner bool, txs uint64) {
	for first := true; first || (w.owner() == "a") != owner; first = false {
		by := w.owner()
		if by == "a" {
			by = "b"
		}
		w.block(by, txs)
		w.block(by, 0)
	}
}

func (w *world) notarize() { w.Notarized(w.view.Tip.Height, w.view.Now) }

func (w *world) next() Plan {
	turn, ok := w.Next(w.view)
	if !ok {
		w.t.Fatal("the validator has no turn")
	}
	return turn
}

func (w *world) wantAt(timestamp uint64) {
	w.t.Helper()
	if got := w.next().Timestamp; got != timestamp {
		w.t.Errorf("want the next block at %+d ms, got %+d", int64(timestamp-start), int64(got-start))
	}
}

func (w *world) wantSlotFrom(from uint64) {
	w.t.Helper()
	timestamp, _ := w.params.NextSlot(w.view.Validators, "a", from-1)
	w.wantAt(timestamp)
}

func TestOwnerProducesAtOnceAndCompletesItsPair(t *testing.T) {
	w := newWorld(t, true)
	w.pass(3)
	w.record(100)
	w.wantAt(start + 3)
	w.block("a", 1)
	if got := w.next(); got != (Plan{Timestamp: start + 4, Empty: true}) {
		t.Errorf("want an empty second half 1 ms later, got %+v", got)
	}
}

func TestEmptyBlocksTakeSlots(t *testing.T) {
	w := newWorld(t, true)
	w.view.Pool.Bytes = 5000 // They wait for the record rate.
	w.wantSlotFrom(start - slot/2 + 1)
	w.block("b", 0)
	if w.view.Tip.IsOpen() {
		t.Error("validators would not vote for a heartbeat")
	}
}

func TestOwnerWaitsForTheQuorumButNotForEver(t *testing.T) {
	w := newWorld(t, false)
	w.pairsUntil(true, 1)
	tip := min(w.view.Tip.Timestamp, w.view.Clock)
	w.record(100)
	w.wantAt(tip + 4*slot)
	w.record(500)
	w.wantAt(tip + slot)
	w.pass(30)
	w.notarize()
	w.wantAt(start + 30)
}

func TestRecordsOfAStreamGatherBetweenPairs(t *testing.T) {
	for _, row := range []struct{ last, waiting, wait uint64 }{{1, 100, 0}, {21, 100, 20}, {1500, 100, slot / 4}, {1500, 500, 0}} {
		w := newWorld(t, false)
		w.pairsUntil(true, row.last)
		w.notarize()
		w.record(row.waiting)
		w.wantAt(max(start+row.wait, w.view.Tip.Timestamp+1))
	}
}

func TestRecordsDoNotGatherLongAfterAStream(t *testing.T) {
	w := newWorld(t, false)
	w.pairsUntil(false, 1500)
	w.pass(9000)
	w.pairsUntil(true, 0)
	w.notarize()
	w.record(100)
	w.wantAt(w.view.Tip.Timestamp + 1)
}

func TestOthersWaitForAnOwnerOnlyOnce(t *testing.T) {
	w := newWorld(t, false)
	dead := w.owner()
	w.record(100)
	w.wantSlotFrom(start + 500)
	w.block("a", 1)
	w.block("a", 0)
	for w.owner() != dead {
		w.block(w.owner(), 0)
	}
	w.pass(50)
	w.notarize()
	w.wantSlotFrom(start + 50)
	w.Stored(&chain.Header{Miner: dead})
	w.wantSlotFrom(start + 50 + 501)
}

func TestNobodyWaitsLongForAMissingHalf(t *testing.T) {
	w := newWorld(t, false)
	w.block(w.owner(), 1500)
	w.wantSlotFrom(start + slot/2)
}

func TestNoBlockOfAnotherValidatorMovesTheDeadline(t *testing.T) {
	for bytes, deadline := range map[uint64]uint64{100: 6 * slot, 5000: 2 * slot * 4} {
		w := newWorld(t, false)
		w.record(bytes)
		for range 3 {
			w.pass(300)
			w.pairsUntil(false, 1600)
			w.notarize()
			w.wantSlotFrom(start + deadline)
		}
	}
}

func TestOnlyANotarizedOwnBlockEndsTheDeadline(t *testing.T) {
	w := newWorld(t, false)
	w.record(5000)
	w.pass(2000)
	before := w.view.Tip
	w.block("a", 1)
	w.view.Pool = Pool{}
	w.next()
	w.Reverted(before.Height + 1)
	w.view.Tip = before
	w.pairsUntil(false, 1600)
	w.notarize()
	w.view.Pool = Pool{Includable: true, Bytes: 5000}
	w.wantSlotFrom(w.view.Tip.Timestamp + 1)

	w.block("a", 1)
	w.block("a", 0)
	w.pairsUntil(false, 1600)
	w.notarize()
	w.wantSlotFrom(start + 2000 + 6*slot)
}

func TestRecordsOfAnOpenTipHaveADeadline(t *testing.T) {
	w := newWorld(t, false)
	for range 3 {
		w.pairsUntil(false, 0)
		w.view.Tip.TxCount = 1600
		w.Applied(w.view.Tip.Header, w.params.MaxBlockBytes, "", w.view.Now)
		w.wantSlotFrom(start + 6*slot)
		w.pass(300)
	}
}

func TestBlocksThatGetNoVotesDoNotMoveTheDeadline(t *testing.T) {
	w := newWorld(t, false)
	for range 3 {
		w.record(100)
		w.pass(300)
		w.pairsUntil(false, 1600)
		w.record(100)
		w.wantSlotFrom(start + 6*slot)
	}
}

func TestBacklogWaitsOnlyForAThirdOfThePower(t *testing.T) {
	w := newWorld(t, false)
	w.view.Validators = chain.Validators{"a": 1, "b": 33, "c": 33, "d": 33}
	w.record(5000)
	for _, step := range []struct {
		by       chain.Address
		deadline uint64
	}{{"b", 6 * slot}, {"b", 6 * slot}, {"c", 900 + 6*slot}} {
		w.pass(300)
		w.block(step.by, 1600)
		w.block(step.by, 0)
		w.notarize()
		w.next()
		if got := w.deadline(&w.view) - start; got != step.deadline {
			t.Errorf("after a pair of %s, want the deadline at %+d ms, got %+d", step.by, step.deadline, got)
		}
	}
}

// On slow links, a validator's own pairs can be many slots apart, and stepping in would only fork the chain.
func TestNoDeadlinePassesWhileOthersIncludeTheRecords(t *testing.T) {
	w := newWorld(t, false)
	for range 20 {
		w.record(100)
		w.pass(300)
		w.pairsUntil(false, 1)
		w.notarize()
	}
	w.record(5000)
	w.wantSlotFrom(w.view.Clock + 501)
}

func TestAClockThatIsSetBackStopsNobody(t *testing.T) {
	w := newWorld(t, false)
	w.pass(3_600_000)
	w.record(100)
	w.notarize()
	w.view.Clock = start
	w.pass(0)
	w.wantSlotFrom(start + 500)
}

func TestOnlyValidatorsHaveTurns(t *testing.T) {
	w := newWorld(t, false)
	w.view.Me = "stranger"
	if turn, ok := w.Next(w.view); ok {
		t.Errorf("got %+v", turn)
	}
}

func TestOwnRecordsAreServedOnlyWithABlockOnTop(t *testing.T) {
	w := newWorld(t, false)
	w.record(100)
	w.pass(2000)
	w.block("a", 1)
	w.notarize()
	w.next()
	if got := w.deadline(&w.view) - start; got != 6*slot {
		t.Errorf("want the deadline to stay at %+d ms, got %+d", 6*slot, got)
	}
}
