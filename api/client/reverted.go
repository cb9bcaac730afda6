package client

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// searchedReorgs bounds the search for a reverted transaction, because each reorg costs at least one request.
	searchedReorgs = 1000
	reorgsPerPage  = 100
	heightsPerPage = 1000 // of GET /v1/forks
)

// findReverted returns a transaction from the blocks that the node's latest reorgs have reverted, or nil. A node keeps
// those blocks across restarts, but indexes only the transactions of its best chain.
func (c *Client) findReverted(ctx context.Context, id chain.Hash) (*chain.Transaction, error) {
	searched := map[chain.Hash]bool{} // The branches of several reorgs can have the same heights.
	before := ""
	for range searchedReorgs / reorgsPerPage {
		reorgs, err := c.get[[]Reorg](ctx, fmt.Sprintf("/v1/reorgs?limit=%d%s", reorgsPerPage, before))
		if err != nil {
			return nil, err
		}
		for _, r := range reorgs {
			if tx, err := c.searchSideBlocks(ctx, id, r.Fork.Height, r.Old.Tip.Height, searched); tx != nil || err != nil {
				return tx, err
			}
			before = fmt.Sprint("&before=", r.Number)
		}
		if len(reorgs) < reorgsPerPage {
			break
		}
	}
	return nil, nil
}

// searchSideBlocks looks for a transaction in the blocks of some heights that are not on the best chain. It skips the
// blocks that are in searched, and adds the others.
func (c *Client) searchSideBlocks(ctx context.Context, id chain.Hash, from, to uint64, searched map[chain.Hash]bool) (*chain.Transaction, error) {
	for low := from; low < to; low += heightsPerPage {
		high := min(low+heightsPerPage, to)
		infos, err := c.get[[]BlockInfo](ctx, fmt.Sprintf("/v1/forks?to=%d&depth=%d", high, high-low))
		if err != nil {
			return nil, err
		}
		for _, info := range infos {
			if info.Best || info.TxCount == 0 || searched[info.Hash] {
				continue
			}
			searched[info.Hash] = true
			b, err := c.Block(ctx, info.Hash.String())
			if err != nil {
				return nil, err
			}
			for _, tx := range b.Transactions {
				if tx.ID() == id {
					return tx, nil
				}
			}
		}
	}
	return nil, nil
}
