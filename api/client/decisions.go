package client

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Decisions returns the decisions of the validators that the node keeps, ascending from a seq on:
// handovers, recoveries, the certificates that receipts need, and the last one.
// It returns fewer than limit only at the end. It
// does not verify them.
func (c *Client) Decisions(ctx context.Context, from uint64, limit int) ([]chain.Handover, error) {
	return c.decisions(ctx, from, limit, "")
}

func (c *Client) decisions(ctx context.Context, from uint64, limit int, filter string) ([]chain.Handover, error) {
	decisions, err := c.get[[]chain.Handover](ctx, fmt.Sprintf("/v1/decisions?from=%d&limit=%d%s", from, limit, filter))
	for _, d := range decisions {
		if d.Certificate == nil && d.Recovery == nil || d.After().Seq < from {
			return nil, fmt.Errorf("%s/v1/decisions: want a certificate or recovery with a seq of at least %d", c.Redacted(), from)
		}
		from = d.After().Seq + 1
	}
	return decisions, err
}
