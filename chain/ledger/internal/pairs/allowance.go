package pairs

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// burst is how many full blocks the allowance saves up.
	burst = 1000
	// smallPerFull is how many small blocks cost as much as a full one. It limits the decisions and syncs of a second.
	smallPerFull = 5
	// pairOverhead is about how many bytes the empty half of a pair and its certificate take. It matters only on a
	// chain whose blocks are limited to a few kilobytes.
	pairOverhead = 2000
)

// allowance is a token bucket that limits how fast the chain grows in the long run, because every node keeps
// every block. A full block costs a token and a smaller one its share, whoever has produced it. The bucket follows the
// timestamps of the blocks, so all validators agree on it, and catching up does not empty it. It is full at the start.
//
// Tokens are measured as the time in which the bucket gains them.
type allowance struct {
	token uint64 // the cost of a full block, in microseconds
	least uint64 // the cost of a small block, in microseconds
	full  uint64 // the bytes of a full block
	due   uint64 // from when on it has enough for a small block, in Unix microseconds
}

// byBytes returns an allowance for one full block in each slot, or for several smaller ones.
func byBytes(p *chain.Params) allowance {
	a := byBlocks(p, 1)
	a.least = a.token / smallPerFull
	return a
}

// byBlocks returns an allowance for so many blocks in each slot, whatever their size.
func byBlocks(p *chain.Params, perSlot uint64) allowance {
	token := max(1000*p.BlockIntervalMS/perSlot, 1)
	return allowance{token: token, least: token, full: p.MaxBlockBytes}
}

// byPace returns an allowance for one block in each period, whatever its size.
func byPace(p *chain.Params, pace time.Duration) allowance {
	token := uint64(pace.Microseconds())
	return allowance{token: token, least: token, full: p.MaxBlockBytes}
}

// spend pays for a block with records. A large block can leave a debt, because it would otherwise pass as often as a
// small one. But however many blocks ignore the allowance, the wait after the last of them is at most the time of one
// token, or a faulty validator could stop the others.
func (a *allowance) spend(timestampMS, bytes uint64) {
	now := 1000 * timestampMS
	cost := max(a.token*(bytes+pairOverhead)/(a.full+pairOverhead), a.least)
	dueIfFull := now - min(now, burst*a.token-a.least)
	a.due = min(max(a.due, dueIfFull)+cost, now+a.token)
}

// next returns from when on a validator may start a pair with records, in Unix ms.
func (a *allowance) next() uint64 { return (a.due + 999) / 1000 }
