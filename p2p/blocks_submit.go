package p2p

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// SubmitBlock takes the canonical bytes of a block from the node's operator. It validates the block
// like one from gossip, stores it, and publishes it. No peer is penalized for it, and none is asked
// for a missing parent. A block that is ahead of the clock waits like one from gossip.
//
// The block is returned whenever it could be decoded, also with an error. The error matches one of
// the errors of package chain, or else it is this node's own fault.
func (n *Network) SubmitBlock(ctx context.Context, raw []byte) (*chain.Block, error) {
	b, err := n.pool.DecodeBlock(raw)
	if err != nil {
		return nil, err
	}
	if err := n.gossip.checkAndStore(ctx, chain.Source{Origin: chain.FromAPI}, b); err != nil {
		return b, err
	}
	return b, n.PublishBlock(context.WithoutCancel(ctx), b) // a stored block is published even if the caller has left
}

// checkAndStore validates a decoded block like one from gossip, and adds it to the ledger. It asks nobody for a missing parent.
func (g *gossip) checkAndStore(ctx context.Context, src chain.Source, b *chain.Block) error {
	known, err := g.n.ledger.Has(b.Hash) // CheckBlock refuses an old block for its depth, even if it is stored
	if err != nil {
		return err
	}
	if known {
		return fmt.Errorf("block %s: %w", b.Hash, chain.ErrKnown)
	}
	if err := g.checkHeaderAfterParent(ctx, &b.Header); err != nil {
		return err
	}
	if err := g.n.ledger.CheckBlock(src, b); err != nil {
		return err
	}
	return g.addBlock(src, b)
}
