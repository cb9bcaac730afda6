package api

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// lastBlockWait bounds awaitLastBlock, because the validators may have lost their quorum just before the end.
const lastBlockWait = 3 * time.Second

// awaitLastBlock delays a submission between the deciding vote and the end of a ledger, when no block would take it any
// more. A plain HTTP program takes the refusal of a submission as final, but may wait for ever for a
// record that a node has accepted once. The vote may still be reverted, so it is too early to refuse.
func awaitLastBlock(ctx context.Context, l *ledger.Ledger) {
	if l.Rules().Params.Validators == nil {
		return
	}
	isImminent := func() bool {
		tip := l.Tip().Tip
		return !ending.Holds(l) && l.Finality().WouldEnd(tip.Cursor())
	}
	if !isImminent() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lastBlockWait)
	defer cancel()
	for changed := l.Changed(); isImminent(); changed = l.Changed() {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}
