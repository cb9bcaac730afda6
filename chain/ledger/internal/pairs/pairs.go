// Package pairs decides when a validator produces its next block under chain.PairRules (protocol §12.13).
//
// The owner of the next pair produces as soon as it has records and a quorum has notarized the tip. The other
// validators step in with their slots if it does not. All of this is policy: safety does not depend on it, and no
// block is invalid because of it.
//
// The package is pure. Its caller has the clock, the pool and the chain.
package pairs

import (
	"maps"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// The others wait so long for the owner of a pair, and longer after a large block, because the next one is
	// probably large too. No wait grows with the pool, which anybody can fill.
	patience               = 500 * time.Millisecond
	patiencePerTransaction = time.Millisecond
	maxPatience            = 2 * time.Second

	// maxGatheringMS limits the wait between two pairs of a stream.
	maxGatheringMS = 50
	// quorumSlots is how many slots the owner waits for the notarization of the tip, unless it has half a block of records.
	quorumSlots = 4
	// overlookedSlots is how many slots a record may wait while blocks have room for it.
	overlookedSlots = 6
	// MaxPaceSlots limits the pace. Validators would take a longer wait for an attempt to leave records out.
	MaxPaceSlots = overlookedSlots - 1
	// maxShares limits how long a validator with very little power lets its records wait, in pairs of slots.
	maxShares = 1000
	// sparePairs is by how many pairs a third of the validators may be late with their blocks while there is a backlog.
	sparePairs = 2
)

// Tip is the end of the best chain.
type Tip struct {
	*chain.Header
	AfterRecords bool // its parent has transactions
}

// IsHalf reports whether the tip is the first block of a pair, whose producer adds the second one at once.
// An empty block that no receipt needs, such as a heartbeat, stands alone.
func (t Tip) IsHalf() bool { return t.Height%2 == 1 && (t.TxCount > 0 || t.AfterRecords) }

// IsOpen reports whether another block is about to follow the tip. Validators vote for the parent of an open tip,
// so that their votes do not split between the halves of a pair, and so that one decision completes a receipt.
func (t Tip) IsOpen() bool { return t.IsHalf() || t.TxCount > 0 }

// Pool describes the transactions that wait at this validator.
type Pool struct {
	Includable bool      // a block on the tip could have one of them now
	Oldest     time.Time // when the oldest has arrived, or zero if one has come back from a displaced block
	Bytes      uint64    // of all, includable or not
}

// View is what a validator knows when it plans its next block.
type View struct {
	Me         chain.Address
	Validators chain.Validators // after the tip
	Tip        Tip
	Pool       Pool

	Now   time.Time // by the clock of all times that a Policy is given
	Clock uint64    // the same moment in Unix ms by the clock for timestamps, which may follow a slower validator
}

// at converts a time to the clock for timestamps.
func (v *View) at(t time.Time) uint64 {
	return uint64(max(0, int64(v.Clock)+t.UnixMilli()-v.Now.UnixMilli()))
}

// Plan is a validator's next block.
type Plan struct {
	Timestamp uint64 // the validator waits for it, and plans again if anything changes meanwhile
	Empty     bool   // the block completes the validator's own pair, so it gets no transactions
}

// Policy is one validator's plan for its blocks. It is not safe for concurrent use.
//
// The caller reports each change of the chain with Stored, Applied, Reverted and Notarized. It calls Next after
// each of them, and when a record becomes includable.
type Policy struct {
	params    *chain.Params
	allowance allowance
	slowest   allowance              // counts blocks, as an owner with --blocks-per-slot does
	pace      allowance              // counts blocks, and delays only small pairs; its tokens are free without a pace
	absent    map[chain.Address]bool // owners whose pair another validator has produced, until their next block

	adopted     time.Time // when the tip became the tip
	notarized   uint64    // the height of the last block with a quorum of notarizations
	notarizedAt time.Time
	lastCount   uint64    // transactions of the last block that had any
	lastRecords time.Time // when that block joined the best chain
	hurried     time.Time // since when the pair on the tip ignores the pace, or zero

	me       chain.Address
	wanted   time.Time // since when records have been includable without a break, or zero
	unserved time.Time // since when a record has waited without this validator getting a block of its own notarized, or zero

	// Blocks with records show that the chain serves everybody once they are notarized, if one of their producers is honest.
	pending  map[chain.Address]uint64 // the height of each producer's first one that is not notarized yet
	served   map[chain.Address]bool   // the producers of those that were notarized since servedAt
	servedAt time.Time                // when such producers last had more than a third of the power
}

// New returns the policy of a validator that lets the chain grow by so many blocks with records in each slot, in the
// long run. With 0, that is one full block or several smaller ones. pace is the sustained time between two small
// pairs, of at most MaxPaceSlots, or 0. Where both apply, the slower one decides.
func New(params *chain.Params, blocksPerSlot uint64, pace time.Duration) *Policy {
	p := &Policy{
		params: params, allowance: byBytes(params), slowest: byBlocks(params, max(blocksPerSlot, 1)), pace: byPace(params, pace),
		absent: map[chain.Address]bool{}, pending: map[chain.Address]uint64{}, served: map[chain.Address]bool{},
	}
	if blocksPerSlot > 0 {
		p.allowance = p.slowest
	}
	return p
}

// Stored notes a new block of any branch, which shows that its producer is present.
func (p *Policy) Stored(h *chain.Header) { delete(p.absent, h.Miner) }

// Applied notes a block of so many bytes that has joined the best chain. owner is the owner of its pair, or empty if
// that is not known.
func (p *Policy) Applied(h *chain.Header, bytes uint64, owner chain.Address, now time.Time) {
	p.adopted = now
	p.hurried = time.Time{}
	if h.TxCount == 0 {
		return
	}
	p.lastCount, p.lastRecords = h.TxCount, now
	p.allowance.spend(h.Timestamp, bytes)
	p.slowest.spend(h.Timestamp, bytes)
	p.pace.spend(h.Timestamp, bytes)
	if owner != "" && owner != h.Miner {
		p.absent[owner] = true
	}
	if owner != "" && p.pending[h.Miner] == 0 {
		p.pending[h.Miner] = h.Height
	}
}

// Reverted notes that the best chain has lost its blocks from a height on.
func (p *Policy) Reverted(height uint64) {
	p.notarized = min(p.notarized, height-1)
	maps.DeleteFunc(p.pending, func(_ chain.Address, first uint64) bool { return first >= height })
}

// Notarized notes that the block of the best chain at a height has a quorum of notarizations, or is final.
func (p *Policy) Notarized(height uint64, now time.Time) {
	p.notarized, p.notarizedAt = height, now
	for producer, first := range p.pending {
		if first >= height { // A receipt needs a block on top.
			continue
		}
		delete(p.pending, producer)
		p.served[producer] = true
		if producer == p.me {
			p.unserved = time.Time{}
		}
	}
}

// Next returns the validator's next block on the tip, or false if it is no validator. The caller produces it only
// if it has transactions, or if an empty block is needed.
func (p *Policy) Next(v View) (Plan, bool) {
	if v.Validators[v.Me] == 0 {
		return Plan{}, false
	}
	p.noteRecords(&v)
	p.noteServed(&v)
	tip, owner := v.Tip, v.Validators.PairOwner(v.Tip.Height+1)
	if p.completesOwnPair(&v, owner) {
		return Plan{Timestamp: tip.Timestamp + 1, Empty: true}, true
	}
	if !v.Pool.Includable && !tip.IsOpen() { // Otherwise empty blocks would follow each other as fast as the votes.
		return p.slotFrom(&v, 0)
	}
	ready := p.ready(&v)
	if owner == v.Me {
		return Plan{Timestamp: max(min(ready, p.deadline(&v)), v.Clock, tip.Timestamp+1)}, true
	}
	return p.slotFrom(&v, min(p.stepIn(&v, owner, ready), p.deadline(&v)))
}

// noteRecords starts and stops the clocks of waiting records. A block that is not notarized can be displaced, so it
// does not stop the clock of the deadline by including them. The records of an open tip wait too.
func (p *Policy) noteRecords(v *View) {
	p.me = v.Me
	if !v.Pool.Includable {
		p.wanted = time.Time{}
	} else if p.wanted.IsZero() || p.wanted.After(v.Now) { // The clock may have been set back.
		p.wanted = v.Now
	}
	safe := p.notarized >= v.Tip.Height // All records that have left the pool are.
	switch {
	case !v.Pool.Includable && !v.Tip.IsOpen():
		if safe {
			p.unserved = time.Time{}
		}
	case p.unserved.IsZero() || p.unserved.After(v.Now):
		p.unserved = v.Now
	case safe && v.Pool.Oldest.After(p.unserved):
		p.unserved = v.Pool.Oldest
	}
}

// noteServed starts a new count of producers when they cannot all be faulty.
func (p *Policy) noteServed(v *View) {
	var power uint64
	for producer := range p.served {
		power += v.Validators[producer]
	}
	if 3*power > v.Validators.Total() {
		p.servedAt = v.Now
		clear(p.served)
	}
}

// completesOwnPair reports whether the validator has just made the first half of a pair, and may add the second one.
func (p *Policy) completesOwnPair(v *View, owner chain.Address) bool {
	tip, slot := v.Tip, p.params.Slot(v.Tip.Timestamp)
	if !tip.IsHalf() || tip.Miner != v.Me || v.Clock > tip.Timestamp+p.params.MaxBehindMS()/2 {
		return false
	}
	return owner == v.Me || tip.Timestamp == p.params.SlotStart(slot) && v.Validators.Owner(slot) == v.Me
}

// ready returns from when on the owner of the next pair produces.
func (p *Policy) ready(v *View) uint64 {
	tip, slot, adopted := v.Tip, p.params.BlockIntervalMS, v.past(p.adopted)
	if tip.IsHalf() { // Its second half is probably on the way.
		return adopted + slot/4
	}
	ready := min(tip.Timestamp, adopted) + quorumSlots*slot
	backlog := 2*v.Pool.Bytes >= p.params.MaxBlockBytes
	if backlog { // On slow links, a backlog gets a block in each slot, as under rules 1.
		ready = min(tip.Timestamp, adopted) + slot
	}
	if tip.IsOpen() { // Nobody votes for it.
		ready = adopted
	} else if p.notarized >= tip.Height {
		ready = min(ready, v.past(p.notarizedAt))
	}
	ready = max(ready, p.allowedFrom(v, &p.allowance), p.pacedFrom(v))
	if v.Pool.Includable && !backlog {
		ready = max(ready, v.past(p.lastRecords)+p.gathering())
	}
	return max(ready, adopted)
}

// allowedFrom returns from when on an allowance lets the next pair begin. An empty block never waits for it, and
// records wait for at most a slot after the tip.
func (p *Policy) allowedFrom(v *View, a *allowance) uint64 {
	if !v.Pool.Includable {
		return 0
	}
	return min(a.next(), v.Tip.Timestamp+p.params.BlockIntervalMS)
}

// IsPaced reports whether the pace is holding the next pair back. While it does, the caller watches the pool, and calls
// Hurry when the pair would have an order or half a block of records.
func (p *Policy) IsPaced(v *View) bool { return p.pacedFrom(v) > v.Clock }

// Hurry lets the next pair ignore the pace from now on.
func (p *Policy) Hurry(now time.Time) { p.hurried = now }

// pacedFrom returns from when on the pace lets the next pair begin, which is at most one period after the tip. The
// records of an open tip have waited already, so the block that their receipts need is not delayed.
func (p *Policy) pacedFrom(v *View) uint64 {
	if p.pace.token == 0 || !v.Pool.Includable || v.Tip.IsOpen() {
		return 0
	}
	from := min(p.pace.next(), v.Tip.Timestamp+p.pace.token/1000)
	if !p.hurried.IsZero() { // The owner has not been late before that moment, so the patience of the others begins there.
		from = min(from, v.past(p.hurried))
	}
	return from
}

// gathering returns for how many ms records gather after the last block that had any. Each pair costs every
// node a decision and several syncs of its disk, so a stream gets fewer and larger pairs. After a lone
// record, nothing waits.
func (p *Policy) gathering() uint64 {
	return min(max(p.lastCount, 1)-1, p.params.BlockIntervalMS/4, maxGatheringMS)
}

// past is at for an event that has happened, even if the clock has been set back since.
func (v *View) past(t time.Time) uint64 { return min(v.at(t), v.Clock) }

// stepIn returns from when on a validator uses its slots in place of the owner of the next pair.
func (p *Policy) stepIn(v *View, owner chain.Address, ready uint64) uint64 {
	if v.Tip.IsHalf() {
		return ready + p.params.BlockIntervalMS/4
	}
	if !v.Tip.IsOpen() {
		ready = max(ready, v.past(p.wanted))
	}
	if p.absent[owner] {
		return ready
	}
	ready = max(ready, p.allowedFrom(v, &p.slowest)) // An owner that keeps a slower pace is not absent.
	return ready + uint64(min(patience+time.Duration(p.lastCount)*patiencePerTransaction, maxPatience).Milliseconds())
}

// deadline returns from when on the validator produces whenever it may, because its records are being left out.
// A faulty validator can restart every other wait with a block, but it moves this time only by getting the records notarized.
func (p *Policy) deadline(v *View) uint64 {
	slot, since := p.params.BlockIntervalMS, v.at(p.unserved)
	if v.Pool.Includable && v.Pool.Bytes >= p.params.MaxBlockBytes {
		// Even if the allowance is spent, an honest chain has a pair in every two slots. One of these is soon the
		// validator's own, and sooner one of an honest validator.
		own := since + 2*slot*min(v.Validators.Total()/v.Validators[v.Me], maxShares)
		honest := max(since, v.past(p.servedAt)) + 2*slot*uint64(len(v.Validators)/3+sparePairs)
		return min(own, honest)
	}
	// The block of any validator has room for all records. Those that have left the pool are on their way to a receipt
	// only if the validators vote for the tip, and their votes succeed.
	if !v.Tip.IsOpen() {
		since = max(since, min(v.at(v.Pool.Oldest), v.past(p.notarizedAt)))
	}
	return since + overlookedSlots*slot
}

// slotFrom returns the validator's first slot that begins at a time or later. A slot can be used until half of it is over.
func (p *Policy) slotFrom(v *View, from uint64) (Plan, bool) {
	after := max(from-min(from, 1), v.Clock-min(v.Clock, p.params.MaxAheadMS()), v.Tip.Timestamp)
	timestamp, ok := p.params.NextSlot(v.Validators, v.Me, after)
	return Plan{Timestamp: timestamp}, ok
}
