package blockwatch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// window is over how long the growth is measured.
	window = time.Hour
	// Growth lasts if it was too fast in lastingMinutes of the window, and in one of its last recentMinutes. A burst,
	// such as a backlog after an outage, is shorter.
	lastingMinutes = 10
	recentMinutes  = 5
	// horizon is how soon the disk has to be full for growth to be too fast.
	horizon = 7 * 24 * time.Hour
	// maxProducers is how many producers are told apart in a minute. A miner can name a new address in each block.
	maxProducers = 2 * chain.MaxValidators
)

// Growth is how fast blocks fill the disk.
type Growth struct {
	BytesPerDay uint64
	FullIn      time.Duration
	Shares      []Share // the largest first
}

// Share is one producer's part of the growth.
type Share struct {
	Producer chain.Address
	Fraction float64
}

// minute has the bytes of the blocks that were stored in one minute.
type minute struct {
	began      time.Time
	bytes      uint64
	byProducer map[chain.Address]uint64
}

// growth has the minutes of the window in which blocks came, the oldest first.
type growth []minute

func (g *growth) add(producer chain.Address, bytes uint64, now time.Time) {
	began := now.Truncate(time.Minute)
	if last := len(*g) - 1; last < 0 || !(*g)[last].began.Equal(began) {
		*g = append(g.within(now), minute{began: began, byProducer: map[chain.Address]uint64{}})
	}
	m := &(*g)[len(*g)-1]
	m.bytes += bytes
	if len(m.byProducer) < maxProducers || m.byProducer[producer] > 0 {
		m.byProducer[producer] += bytes
	}
}

// within returns the minutes of the window that ends now. The clock may have been set back.
func (g growth) within(now time.Time) growth {
	return slices.DeleteFunc(slices.Clone(g), func(m minute) bool { return m.began.After(now) || now.Sub(m.began) >= window })
}

// Growth returns lasting growth that would use up so many free bytes within a week, or false if there is none.
func (w *Watch) Growth(free uint64, now time.Time) (Growth, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	limit := free / uint64(horizon/time.Minute)
	minutes := w.growth.within(now)
	fast := slices.DeleteFunc(slices.Clone(minutes), func(m minute) bool { return m.bytes <= limit })
	if len(fast) < lastingMinutes || now.Sub(fast[len(fast)-1].began) > recentMinutes*time.Minute {
		return Growth{}, false
	}
	since := fast[0].began
	total, byProducer := uint64(0), map[chain.Address]uint64{}
	for _, m := range minutes {
		if m.began.Before(since) {
			continue
		}
		total += m.bytes
		for producer, bytes := range m.byProducer {
			byProducer[producer] += bytes
		}
	}
	perSecond := float64(total) / now.Sub(since).Seconds()
	seconds := float64(free) / perSecond
	if seconds >= horizon.Seconds() {
		return Growth{}, false
	}
	return Growth{
		BytesPerDay: uint64(perSecond * (24 * time.Hour).Seconds()),
		FullIn:      time.Duration(seconds * float64(time.Second)),
		Shares:      Shares(byProducer, total),
	}, true
}

// Shares returns the producers' parts of a total, the largest first.
func Shares(amounts map[chain.Address]uint64, total uint64) (shares []Share) {
	for _, producer := range slices.Sorted(maps.Keys(amounts)) {
		shares = append(shares, Share{producer, float64(amounts[producer]) / float64(total)})
	}
	slices.SortStableFunc(shares, func(a, b Share) int { return cmp.Compare(b.Fraction, a.Fraction) })
	return shares
}
