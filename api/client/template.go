package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Template returns the next block on the node's tip, with the waiting transactions but without its nonce and hash. The
// block pays its reward to miner, or for "" to the node's miner address, and has note as its data. Seal its header, as
// miner.CPU does, and pass the Raw bytes of chain.NewBlock(sealed, template.Transactions) to SubmitBlock. Fetch a new
// template about once a second.
//
// It needs Client.Token. The *Problem has status 503 while the node produces no blocks, and status 409 if asking again
// does not help, as on a chain whose validators take turns.
func (c *Client) Template(ctx context.Context, miner chain.Address, note string) (*chain.Block, error) {
	query := url.Values{"miner": {string(miner)}, "data": {note}}
	raw, err := c.fetch(ctx, http.MethodGet, templatePath+"?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	b, err := parseUnsealedBlock(raw)
	if err != nil {
		return nil, fmt.Errorf("template from %s: %w", c.Redacted(), err)
	}
	return b, nil
}
