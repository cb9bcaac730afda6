package ledger

import (
	"fmt"
	"slices"
	"time"
)

// Time without blocks does not count towards the expiry of a transaction. The ledger measures it
// by when blocks arrived here, because a miner chooses their timestamps.

// pauseAfter returns when expiry pauses if no block follows one that arrived at some time.
func (p *Transactions) pauseAfter(arrival time.Time) time.Time {
	return arrival.Add(min(max(3*p.ledger.rules.Params.BlockInterval(), time.Minute), time.Hour))
}

// noteBlock ends a pause of expiry, if there is one. With mu held.
func (p *Transactions) noteBlock(arrival time.Time) {
	next := p.pauseAfter(arrival)
	if from := p.pause.Swap(&next); from != nil && from.Before(arrival) {
		p.pool.PauseExpiry(*from, arrival)
	}
}

// followClock moves the next pause along with a clock that was set back. Otherwise its correction would
// count as time with blocks, and expire what has arrived meanwhile. With mu held.
func (p *Transactions) followClock() {
	if next := p.pauseAfter(p.ledger.now()); next.Before(*p.pause.Load()) {
		p.pause.Store(&next)
	}
}

// expiryTime returns the present time, or the beginning of the present pause.
func (p *Transactions) expiryTime() time.Time {
	now := p.ledger.now()
	if from := p.pause.Load(); from.Before(now) {
		return *from
	}
	return now
}

// restorePauses gives a loaded pool the pauses since its oldest transaction arrived.
func (p *Transactions) restorePauses(oldest time.Time) error {
	var arrivals []time.Time // the last first
	for hash := p.ledger.Tip().Tip.Hash; ; {
		info, err := p.ledger.store.BlockInfo(hash)
		if err != nil {
			return fmt.Errorf("read header of %s: %w", hash, err)
		}
		arrivals, hash = append(arrivals, info.Seen), info.Header.PrevHash
		if info.Header.Height == 0 || !info.Seen.After(oldest) || len(arrivals) == maxArrivals {
			break
		}
	}
	for _, arrival := range slices.Backward(arrivals) {
		p.noteBlock(arrival)
	}
	return nil
}

// maxArrivals is more than the blocks of a transaction's lifetime at the shortest interval.
const maxArrivals = 1 << 17
