package singleblock

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
)

// Branch adds blocks without transactions to an older block of a node's best chain.
type Branch struct {
	HasWon bool // the node has switched to the branch

	best  *bestChain
	tip   chain.State // of the branch
	payee chain.Address
	text  string
}

// NewBranch returns a branch that begins after the block at the height parent. It reads the headers like FromHeaders.
func NewBranch(ctx context.Context, node *client.Client, parent uint64, payee chain.Address, text string, reading func(height uint64)) (*Branch, error) {
	best, err := newBestChain(ctx, node, reading)
	if err != nil {
		return nil, err
	}
	tip, err := best.update(ctx, parent)
	if err != nil {
		return nil, err
	}
	if tip.Tip.Height < parent {
		return nil, fmt.Errorf("there is no block %d, because the chain ends at block %d: choose a lower parent", parent, tip.Tip.Height)
	}
	return &Branch{best: best, tip: tip, payee: payee, text: text}, nil
}

// Add mines the next block and submits it. Once the branch has won, Add follows the node's tip, because the node's own
// miner now extends the branch too.
func (b *Branch) Add(ctx context.Context, sealer miner.Sealer, mining func(chain.Header)) (*chain.Block, *client.SubmittedBlock, error) {
	if b.HasWon {
		return Add(ctx, b.best.node, b.best.source(b.payee, b.text), sealer, mining)
	}
	next := func(context.Context) (*chain.Block, error) { return emptyBlock(b.tip, b.payee, b.text), nil }
	block, err := Mine(ctx, next, sealer, mining)
	if err != nil {
		return nil, nil, err
	}
	result, err := b.best.node.SubmitBlock(ctx, block.Raw())
	if err != nil {
		return nil, nil, err
	}
	if isStored(result) {
		b.tip = b.tip.Extend(&block.Header)
		b.HasWon = result.Best
	}
	return block, result, nil
}
