package pairs

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// withPace gives all honest validators a pace whose burst is spent.
func (f *flood) withPace(pace time.Duration) *flood {
	for _, p := range f.policies {
		p.pace = byPace(f.params, pace)
		p.pace.due = 1000 * start
	}
	return f
}

func TestTheSlowerOfPaceAndBlocksPerSlotDecides(t *testing.T) {
	const slots = 60
	for _, c := range []struct {
		pace           time.Duration
		perSlot, pairs uint64
	}{
		{time.Second, 0, slots / 5},
		{time.Second, 1, slots / 5},
		{100 * time.Millisecond, 0, 2 * slots},
		{100 * time.Millisecond, 1, slots},
		{100 * time.Millisecond, 4, 2 * slots},
		{time.Millisecond, 0, 5 * slots},
	} {
		f := newFlood(slot, c.perSlot, c.perSlot, c.perSlot, c.perSlot).withPace(c.pace)
		f.run(slots, small)
		if got := f.allPairs(); got+3 < c.pairs || got > c.pairs || f.steppedIn > 0 {
			t.Errorf("%+v: got %d pairs, of which %d are not their owner's", c, got, f.steppedIn)
		}
	}
}

// pacedWorld has a record that has come just after the last pair that the burst of a pace of 1 s allows.
func pacedWorld(t *testing.T, owner bool) *world {
	w := newWorld(t, owner)
	w.pace = byPace(w.params, time.Second)
	for range burst {
		w.pace.spend(start, small)
	}
	w.view.Tip.Header = &chain.Header{Height: w.view.Tip.Height, Timestamp: start}
	w.record(100)
	return w
}

func TestPaceLetsABurstThrough(t *testing.T) {
	w := newWorld(t, true)
	w.pace = byPace(w.params, time.Second)
	for range burst - 1 {
		w.pace.spend(start, small)
	}
	w.record(100)
	w.wantAt(start)
}

func TestHurriedPairIgnoresThePaceOnce(t *testing.T) {
	w := pacedWorld(t, true)
	w.wantAt(start + 1000)
	w.pass(300)
	w.Hurry(w.view.Now)
	w.wantAt(start + 300)
	w.pairsUntil(true, 1)
	w.notarize()
	if !w.IsPaced(&w.view) {
		t.Error("the pair after a hurried one does not wait")
	}
}

func TestOthersArePatientWithAnOwnerThatHasToHurry(t *testing.T) {
	w := pacedWorld(t, false)
	w.pass(600)
	w.Hurry(w.view.Now)
	w.wantSlotFrom(start + 600 + 500)
}

func TestOpenTipDoesNotWaitForThePace(t *testing.T) {
	w := pacedWorld(t, true)
	w.view.Tip.TxCount = 1
	if w.IsPaced(&w.view) {
		t.Error("the records of the tip wait a second time")
	}
}
