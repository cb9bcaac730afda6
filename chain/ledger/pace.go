package ledger

import (
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// Under load, a block can take longer than a short slot to be stored and to reach the next
// producer. If that one used its slot all the same, it would fork the chain, and each reorg would
// make the nodes slower still. So after a large block, producers wait for those before them. This is
// the policy under chain.SlotRules (protocol §12.3).

const (
	patiencePerTransaction = time.Millisecond // of the tip
	maxPatience            = 2 * time.Second  // for one producer
	maxLateness            = time.Second      // of a slot that the next producer still uses
	maxAwaitedSlots        = 8
)

// pace chooses the slots of this node's blocks. It is guarded by the ledger's lock.
type pace struct {
	adopted time.Time              // when the tip became the tip
	absent  map[chain.Address]bool // validators that were waited for in vain, until their next block

	// Faulty validators could keep the others waiting with one large block after another. So nobody waits after a second
	// block of one producer until producers with more than a third of the power have had a block, of whom one is honest.
	producers chain.Validators // of the blocks since then
	repeated  bool             // the tip is such a second block
}

// noteProducer counts the producer of a block that has joined the best chain.
func (c *pace) noteProducer(miner chain.Address, v chain.Validators) {
	c.repeated = c.producers[miner] > 0
	c.producers[miner] = v[miner]
	if c.producers.Total() > v.Total()/3 {
		clear(c.producers)
	}
}

// patience returns how long the producers after a block wait for each one before them. It is 0 if
// a slot is long enough.
func patience(p *chain.Params, tip *chain.Header) time.Duration {
	if d := min(time.Duration(tip.TxCount)*patiencePerTransaction, maxPatience); p.HasSchedule() && d > p.BlockInterval() {
		return d
	}
	return 0
}

// before returns the validators that have a slot after the tip before miner has one, without the
// absent ones.
func (c *pace) before(p *chain.Params, v chain.Validators, tip *chain.Header, miner chain.Address) (owners []chain.Address) {
	for i := range uint64(maxAwaitedSlots) {
		owner := v.Owner(p.Slot(tip.Timestamp) + 1 + i)
		if owner == miner {
			break
		}
		if !c.absent[owner] && !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	return owners
}

// earliest returns the time after which the slot of a miner's next block begins, in Unix ms like
// now. clock is the time of the ledger.
func (c *pace) earliest(p *chain.Params, v chain.Validators, tip *chain.Header, miner chain.Address, now uint64, clock time.Time) uint64 {
	late := p.MaxAheadMS() // a slot can still be used until half of it is over
	if each := patience(p, tip); each > 0 && !c.repeated {
		waited, others := max(clock.Sub(c.adopted), 0), len(c.before(p, v, tip, miner))
		if left := time.Duration(others)*each - waited; left > 0 {
			return max(now+uint64(left.Milliseconds()), tip.Timestamp)
		}
		if others == 0 && waited < each { // the others wait for this block
			late = max(late, uint64(maxLateness.Milliseconds()))
		}
	}
	return max(now-min(now, late), tip.Timestamp)
}

// notePace follows a committed batch. old is the tip before it. With mu held.
func (l *Ledger) notePace(old *chain.Header, batch *store.Batch) {
	c, p := &l.templates.pace, &l.rules.Params
	if len(batch.Apply) > 0 && len(batch.Revert) == 0 && patience(p, old) > 0 {
		if t, known := l.finality.schedules.Get(old.Hash); known {
			for _, skipped := range c.before(p, t.validators, old, batch.Apply[0].Block.Miner) {
				c.absent[skipped] = true
			}
		}
	}
	for _, b := range batch.Put {
		delete(c.absent, b.Block.Miner)
	}
	if p.HasSchedule() && l.RulesVersion() != chain.PairRules {
		for _, a := range batch.Apply {
			c.noteProducer(a.Block.Miner, l.Final().Validators)
		}
	}
	if len(batch.Apply) > 0 {
		c.adopted = l.now()
	}
}
