package node

import (
	"context"
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// The peers of a pinned node may all follow another chain. So when such a node has set its store aside, it takes what it can
// read of the pinned branch from there.

// salvagePin adds the blocks up to the pin. It returns when the node has its pin by any means, when the damaged chain
// turns out to lack it, or when ctx ends.
func (n *Node) salvagePin(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_ = n.AwaitPin(ctx) // Its errors end the salvage too.
		cancel()
	}()
	for pause := firstRepairPause; n.ledger.LacksPin(); pause = min(2*pause, lastRepairPause) {
		err := n.salvage(ctx, n.cfg.rules.Genesis().Cursor(), n.pin)
		if err == nil || ctx.Err() != nil || errors.Is(err, store.ErrNotSalvageable) {
			return
		}
		if !errors.Is(err, errNoPeer) { // A node has none just after its start.
			n.log.Warn("cannot take the pinned branch from the damaged chain yet", "error", err)
		}
		if !n.awaitChance(ctx, err, pause) {
			return
		}
	}
}

// salvageAbovePin adds the blocks from the pin up to the damaged chain's tip, which the ledger refuses if they are of another
// branch. One attempt is enough, because a peer that has an unreadable one of them supplies it through sync.
func (n *Node) salvageAbovePin(ctx context.Context, tip chain.Cursor) {
	pin, _ := n.ledger.Pin()
	if err := n.salvage(ctx, pin, tip.Hash); err != nil {
		n.log.Debug("cannot take the blocks above the pin from the damaged chain", "error", err)
	}
}

func (n *Node) salvage(ctx context.Context, after chain.Cursor, tip chain.Hash) error {
	return n.lock.SalvageBranch(ctx, n.cfg.rules, after, tip, repairPeers{n}, func(blocks []*chain.Block) error {
		_, err := n.ledger.AddBlocks(chain.Source{Origin: chain.FromImport}, blocks...)
		return err
	})
}
