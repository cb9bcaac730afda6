package ledger_test

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// paced is a world whose validators ann and ben have slots of 100 ms.
type paced struct {
	*world
	nonce uint64
}

func newPaced(t *testing.T) *paced {
	return &paced{world: newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		bare, err := chain.NewRules(*p)
		if err != nil {
			t.Fatal(err)
		}
		p.Consensus, p.BlockIntervalMS, p.MaxDataBytes, p.MaxBlockBytes = "authority", 100, 2048, 1<<20
		p.Validators = chain.Validators{addressOf(bare, "ann"): 1, addressOf(bare, "ben"): 1}
	})}
}

// produce adds a block of a validator with count transactions, in the first slot from now on after
// which the other validator has the next one. It sets the clock to that slot.
func (w *paced) produce(by string, count int) {
	w.t.Helper()
	p, tip := &w.rules.Params, w.ledger.Tip()
	slot := p.Slot(uint64(w.now.UnixMilli())) + 1
	for p.Validators.Owner(slot) != addressOf(w.rules, by) || p.Validators.Owner(slot+1) == addressOf(w.rules, by) {
		slot++
	}
	w.now = time.UnixMilli(int64(p.SlotStart(slot)))
	txs := w.records("alice", w.nonce, uint64(count), 0)
	w.nonce += uint64(count)
	h := tip.NextHeader(addressOf(w.rules, by), "", p.SlotStart(slot))
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Sign(key(by))
	if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, txs)); err != nil {
		w.t.Fatal(err)
	}
}

// wantSlot checks how long after the tip's slot that of a validator's template begins.
func (w *paced) wantSlot(by string, leastMS, mostMS uint64) {
	w.t.Helper()
	b, _, err := w.ledger.Template(addressOf(w.rules, by), "")
	if err != nil {
		w.t.Fatal(err)
	}
	if got := b.Timestamp - w.ledger.Tip().Tip.Timestamp; got < leastMS || got > mostMS {
		w.t.Errorf("%s: want a slot %d to %d ms after the tip's, got %d", by, leastMS, mostMS, got)
	}
}

func TestProducersWaitForTheNextOneAfterALargeBlock(t *testing.T) {
	w := newPaced(t)
	w.produce("ann", 100) // a slot is long enough for it
	w.wantSlot("ann", 200, 300)
	w.now = w.now.Add(250 * time.Millisecond)
	w.wantSlot("ben", 300, 500)

	w.produce("ann", 350)
	w.wantSlot("ann", 400, 700)
	w.now = w.now.Add(250 * time.Millisecond)
	w.wantSlot("ben", 100, 100) // late, while ann waits
	w.now = w.now.Add(time.Second)
	w.wantSlot("ben", 1300, 1500)
	w.wantSlot("ann", 1300, 1500)

	w.produce("ann", 350) // ben was waited for in vain
	w.wantSlot("ann", 200, 300)
	w.produce("ben", 0)
	w.produce("ann", 350)
	w.wantSlot("ann", 400, 700)
}
