package client

import (
	"context"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Predecessors returns the genesis files of the earlier ledgers that the node's operator has named. Nobody else
// vouches for them, so do not use them as trust anchors.
func (c *Client) Predecessors(ctx context.Context) ([]chain.Params, error) {
	return c.get[[]chain.Params](ctx, "/v1/predecessors")
}
