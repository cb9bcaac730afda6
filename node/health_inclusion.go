package node

import (
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/blockwatch"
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

// update returns the watched transaction and how long it has waited, if it has been overlooked. Otherwise the time is 0.
func (w *inclusionWatch) update(n *Node) (chain.Hash, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var oldest chain.Hash
	if n.cfg.Params.ByTurns() && n.ledger.Busy() < time.Second && !n.net.Sync().MustCatchUp() {
		oldest, _ = n.ledger.Transactions().OldestIncludable(n.key.address)
	}
	now := n.cfg.Now()
	if oldest != w.id {
		w.id, w.since = oldest, now
	}
	if oldest == (chain.Hash{}) {
		return oldest, 0
	}
	final, err := n.store.BlockInfo(n.ledger.Final().Hash)
	if err != nil || final.Seen.Sub(w.since) < max(overlookedAfter, stuckIntervals*n.cfg.Params.BlockInterval()) {
		return oldest, 0
	}
	return oldest, now.Sub(w.since)
}

// checkInclusion fails while a record is overlooked. It does not fail if nothing becomes final, which has a check of its own.
func checkInclusion(n *Node) Check {
	id, waited := n.inclusion.update(n)
	if waited == 0 {
		return passed("inclusion", "no record is being left out")
	}
	producers, suspect := recentProducers(n, n.cfg.Now().Add(-waited)), "ADDRESS"
	if len(producers) == 1 && producers[0].Producer != n.key.address {
		suspect = string(producers[0].Producer)
	}
	fix := "compare --record-rate, --free-rate and --min-fee with those of the producers. If they are equal and one producer keeps the others out, " +
		removalFix(&n.cfg.Params, suspect) + " (lp2pnode help validators)"
	return failed("inclusion", fix, "transaction %s has been ready for a block for %s, but blocks become final without it; their producers are %s",
		id, waited.Round(time.Second), describeShares(producers)).withCode("records_left_out")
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
