package client

import (
	"context"
	"net/http"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Predecessors returns the genesis files of the earlier ledgers that the node's operator has named. Nobody else
// vouches for them, so do not use them as trust anchors. A node of an earlier release names none.
func (c *Client) Predecessors(ctx context.Context) ([]chain.Params, error) {
	all, err := get[[]chain.Params](ctx, c, "/v1/predecessors")
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil
	}
	return all, err
}
