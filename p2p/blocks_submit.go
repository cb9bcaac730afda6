package p2p

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
)

// SubmitBlock takes the canonical bytes of a block from the node's operator. It validates the block
// like one from gossip, and passes it to AddAndPublish. No peer is penalized for it, and none is asked
// for a missing parent. A block that is ahead of the clock waits like one from gossip.
//
// The block is returned whenever it could be decoded, also with an error. The error matches one of
// the errors of package chain, or else it is this node's own fault.
func (n *Network) SubmitBlock(ctx context.Context, raw []byte) (*chain.Block, error) {
	b, err := n.pool.DecodeBlock(raw)
	if err != nil {
		return nil, err
	}
	src := chain.Source{Origin: chain.FromAPI}
	if err := n.gossip.checkSubmitted(ctx, src, b); err != nil {
		return b, err
	}
	return b, n.gossip.safelyAdd(b, func() error { return n.AddAndPublish(ctx, src, b) })
}

// AddAndPublish adds blocks to the ledger, parents first, and publishes those that it accepts, even if ctx has ended.
// It returns when they are on disk and GossipSub has them. Its errors are those of the ledger's AddBlocks and of
// PublishBlock. A mined block is published during its sync, so peers may have it although the disk has failed.
func (n *Network) AddAndPublish(ctx context.Context, src chain.Source, blocks ...*chain.Block) error {
	var publishing sync.WaitGroup
	var publishErr error
	// Publishing waits for GossipSub's event loop and its queue. That takes a goroutine, because the ledger holds its lock.
	publish := func(count int) {
		publishing.Go(func() {
			for _, b := range blocks[:count] {
				publishErr = errors.Join(publishErr, n.PublishBlock(context.WithoutCancel(ctx), b))
			}
		})
	}
	_, err := n.ledger.SubmitBlocks(src, publish, blocks...)
	publishing.Wait()
	return errors.Join(err, publishErr)
}

// checkSubmitted validates a decoded block like one from gossip, but asks nobody for a missing parent.
func (g *gossip) checkSubmitted(ctx context.Context, src chain.Source, b *chain.Block) error {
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
	return g.n.ledger.CheckBlock(src, b)
}
