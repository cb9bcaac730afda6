package mempool

import (
	"math"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// evict removes entries from the back of the order until the limits hold, and those without
// a fee take at most zeroFee bytes. It fails if the next one to remove would be newcomer.
// top is a rate just above the best that was removed.
func (p *Pool) evict(newcomer *entry, zeroFee uint64) (out []*entry, top float64, ok bool) {
	for {
		full := p.memory > p.cfg.MaxBytes || p.waiting > p.cfg.maxWaiting()
		if !full && p.zeroFee <= zeroFee {
			return out, top, true
		}
		from := p.worst.items
		if !full {
			from = p.worstZeroFee.items
		}
		if len(from) == 0 {
			return out, top, false
		}
		s := from[0]
		e := s.list[len(s.list)-1]
		if e == newcomer {
			return out, top, false
		}
		if full && !e.waiting {
			top = max(top, s.last.rate+rateStep)
		}
		p.unlink(e)
		p.refresh(s)
		out = append(out, e)
	}
}

// enforceLimits evicts what is too much, and returns it as drop does.
func (p *Pool) enforceLimits(keepAll bool, now time.Time) []*chain.Transaction {
	out, top, _ := p.evict(nil, math.MaxUint64)
	if top > 0 {
		p.minRate.raise(top, now)
	}
	return p.drop(out, Removal{Reason: RemovedEvicted}, keepAll, now)
}
