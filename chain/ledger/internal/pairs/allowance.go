package pairs

// burst is how many blocks with records the allowance saves up.
const burst = 1000

// allowance is a token bucket that limits how fast the chain grows in the long run, because every node keeps
// every block. Each block with records costs a token, whoever has produced it. The bucket follows the timestamps
// of the blocks, so all validators agree on it, and catching up does not empty it. It is full at the start.
type allowance struct {
	each    uint64 // microseconds in which it gains a token
	emptyAt uint64 // when it would have had no token, in Unix microseconds
}

func newAllowance(slotMS, blocksPerSlot uint64) allowance {
	return allowance{each: max(1000*slotMS/max(blocksPerSlot, 1), 1)}
}

// spend takes a token for a block. A block that finds none leaves no debt, or a faulty validator could stop the others.
func (a *allowance) spend(timestampMS uint64) {
	now := 1000 * timestampMS
	a.emptyAt = min(max(a.emptyAt, now-min(now, burst*a.each))+a.each, now)
}

// next returns from when on there is a token, in Unix ms.
func (a *allowance) next() uint64 { return (a.emptyAt + a.each + 999) / 1000 }
