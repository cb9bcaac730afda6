package blockwatch

import (
	"maps"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// An honest producer signs a second child of a parent only if it has lost the first one, as after a restore or a
	// rollback. So only another such parent within repeatedWithin counts against it.
	repeatedWithin = 10 * time.Minute
	// namedFor is for how long a producer stays named after its last conflicting block.
	namedFor = time.Hour
	// keptPlaces is the least number of blocks for which a second version is noticed.
	keptPlaces = 2048
)

// Conflict describes a producer that repeatedly signs two children of one parent.
type Conflict struct {
	Parents int           // for how many parents it has done so
	Height  uint64        // of the last such children
	Blocks  [2]chain.Hash // these children, whose signatures are the proof
	Seen    time.Time     // when the second one came

	parent chain.Hash // of these children
}

// place is where a producer may put one block.
type place struct {
	producer chain.Address
	parent   chain.Hash
}

// version is the first block of a place.
type version struct {
	hash    chain.Hash
	counted bool // another one has come
}

type conflicts struct {
	recent, older map[place]version // older is dropped when recent is full
	byProducer    map[chain.Address]Conflict
}

func (c *conflicts) add(h *chain.Header, now time.Time) {
	at := place{h.Miner, h.PrevHash}
	first, known := c.recent[at]
	if !known {
		first, known = c.older[at]
	}
	switch {
	case !known:
		c.remember(at, version{hash: h.Hash})
	case first.hash != h.Hash && !first.counted:
		c.remember(at, version{hash: first.hash, counted: true})
		c.count(h, first.hash, now)
	}
}

func (c *conflicts) remember(at place, v version) {
	if c.recent == nil || len(c.recent) >= keptPlaces {
		c.older = c.recent
		c.recent = map[place]version{}
	}
	c.recent[at] = v
}

func (c *conflicts) count(second *chain.Header, first chain.Hash, now time.Time) {
	if c.byProducer == nil {
		c.byProducer = map[chain.Address]Conflict{}
	}
	maps.DeleteFunc(c.byProducer, func(_ chain.Address, old Conflict) bool { return old.hasExpired(now) })
	before := c.byProducer[second.Miner]
	if before.parent == second.PrevHash { // Anybody can show the same two blocks again after their place was dropped.
		return
	}
	c.byProducer[second.Miner] = Conflict{
		parent: second.PrevHash, Parents: before.Parents + 1, Height: second.Height, Blocks: [2]chain.Hash{first, second.Hash}, Seen: now,
	}
}

func (c Conflict) isRepeated() bool { return c.Parents > 1 }

func (c Conflict) hasExpired(now time.Time) bool {
	if c.isRepeated() {
		return now.Sub(c.Seen) > namedFor
	}
	return now.Sub(c.Seen) > repeatedWithin
}

// Conflicts returns the producers that have repeatedly signed two children of one parent, and last did so within an hour.
func (w *Watch) Conflicts(now time.Time) map[chain.Address]Conflict {
	w.mu.Lock()
	defer w.mu.Unlock()
	named := maps.Clone(w.conflicts.byProducer)
	maps.DeleteFunc(named, func(_ chain.Address, c Conflict) bool { return !c.isRepeated() || c.hasExpired(now) })
	return named
}
