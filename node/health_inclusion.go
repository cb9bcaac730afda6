package node

import (
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// overlookedAfter is for how long the validators may finalize blocks without a record that this node's next block would have. That
// is far more than honest validators need, also with a backlog, because they take the records in about the same order.
const overlookedAfter = 10 * time.Second

// inclusionWatch notices that blocks become final while a record waits that they could have included. Under rules 2,
// that is how censorship by a faulty validator would look. It is safe for concurrent use.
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
	if n.ledger.RulesVersion() == chain.PairRules && n.ledger.Busy() < time.Second && !n.net.Sync().MustCatchUp() {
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
	return failed("inclusion", "compare --record-rate, --free-rate and --min-fee with those of the validators. If they are equal, see in lp2pnode blocks "+
		"which validator produces the blocks, and contact its operator (lp2pnode help validators)",
		"transaction %s has been ready for a block for %s, but blocks become final without it", id, waited.Round(time.Second)).withCode("records_left_out")
}
