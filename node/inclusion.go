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

// inclusionWatch notices that blocks become final while a record waits that they could have included. That
// is how censorship by a faulty validator would look. It is safe for concurrent use.
type inclusionWatch struct {
	mu    sync.Mutex
	id    chain.Hash // of the watched transaction, or zero; guarded by mu
	since time.Time  // since when the next block would have had it; guarded by mu
}

// update returns the watched transaction if it has been overlooked, and otherwise nil.
func (w *inclusionWatch) update(n *Node) *health.LeftOut {
	w.mu.Lock()
	defer w.mu.Unlock()
	var oldest chain.Hash
	if n.ledger.Busy() < time.Second && !n.net.Sync().MustCatchUp() {
		oldest, _ = n.ledger.Transactions().OldestIncludable(n.key.address)
	}
	now := n.cfg.Now()
	if oldest != w.id {
		w.id, w.since = oldest, now
	}
	if oldest == (chain.Hash{}) {
		return nil
	}
	final, err := n.store.BlockInfo(n.ledger.Final().Hash)
	if err != nil || final.Seen.Sub(w.since) < max(overlookedAfter, health.StuckIntervals*n.cfg.Params.BlockInterval()) {
		return nil
	}
	return &health.LeftOut{ID: oldest, Waited: now.Sub(w.since), Producers: recentProducers(n, w.since)}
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
