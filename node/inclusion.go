package node

import (
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/blockwatch"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// overlookedAfter is for how long the validators may finalize blocks without a record that this node's next block would have. That
// is far more than honest validators need, also with a backlog, because they take the records in about the same order.
const overlookedAfter = 10 * time.Second

// inclusionEvery is how often the watch selects a block while nothing is left out. A selection holds the ledger's lock.
const inclusionEvery = time.Second

// inclusionWatch notices that blocks become final while a record waits that they could have included. That
// is how censorship by a faulty validator would look. It is safe for concurrent use.
type inclusionWatch struct {
	mu    sync.Mutex
	id    chain.Hash // of the watched transaction, or zero; guarded by mu
	since time.Time  // since when the next block would have had it; guarded by mu

	looked time.Time // when the last selection began; guarded by mu
}

// update returns the watched transaction if it has been overlooked, and otherwise nil.
func (w *inclusionWatch) update(n *Node) *health.LeftOut {
	now := n.cfg.Now()
	if !w.beginLook(n, now) {
		return nil
	}
	var oldest chain.Hash
	if n.ledger.Busy() < time.Second && !n.net.Sync().MustCatchUp() {
		oldest, _ = n.ledger.Transactions().OldestIncludable(n.key.address) // without mu, so that others need not wait for the ledger
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if oldest != w.id {
		w.id = oldest
		w.since = now
	}
	if !w.isOverlooked(n) {
		return nil
	}
	return &health.LeftOut{ID: oldest, Waited: now.Sub(w.since), Producers: recentProducers(n, w.since)}
}

// beginLook reports whether the caller has to select a block. It always has to before it reports a record.
func (w *inclusionWatch) beginLook(n *Node, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.looked).Abs() < inclusionEvery && !w.isOverlooked(n) {
		return false
	}
	w.looked = now
	return true
}

// isOverlooked reports whether blocks have become final for too long since the watch began. The caller holds mu.
func (w *inclusionWatch) isOverlooked(n *Node) bool {
	if w.id == (chain.Hash{}) {
		return false
	}
	final, err := n.store.BlockInfo(n.ledger.Final().Hash)
	return err == nil && final.Seen.Sub(w.since) >= max(overlookedAfter, health.StuckIntervals*n.cfg.Params.BlockInterval())
}

// recentProducers returns who has made the last final blocks that came after a time.
func recentProducers(n *Node, since time.Time) []blockwatch.Share {
	const most = 32
	made, total := map[chain.Address]uint64{}, uint64(0)
	for hash := n.ledger.Final().Hash; total < most; total++ {
		b, err := n.store.BlockInfo(hash)
		if err != nil || b.Seen.Before(since) {
			break
		}
		made[b.Header.Miner]++
		hash = b.Header.PrevHash
	}
	return blockwatch.Shares(made, total)
}
