package node

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node/internal/blockwatch"
)

// watchedLedger is the ledger as the network sees it. It shows the watch each header that a validator has signed,
// including those that the ledger refuses.
type watchedLedger struct {
	*ledger.Ledger
	watch *blockwatch.Watch
	now   func() time.Time
}

// CheckHeader implements p2p.Ledger. The network has verified the seal.
func (l watchedLedger) CheckHeader(h *chain.Header) error {
	if l.Final().Validators[h.Miner] > 0 {
		l.watch.AddHeader(h, l.now())
	}
	return l.Ledger.CheckHeader(h)
}
