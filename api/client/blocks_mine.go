package client

import (
	"context"
	"encoding/json/jsontext"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/chain"
)

// ProblemNotTip is the Problem.Code of a MineRequest whose parent is not the node's tip.
const ProblemNotTip = "not_tip"

// maxMinedBlocks is the most blocks that a node mines for one request.
const maxMinedBlocks = 1000

// MineRequest is the body of POST /v1/admin/blocks.
type MineRequest struct {
	Parent chain.Hash    `json:"parent" doc:"the hash of the node's tip"`
	Count  uint64        `json:"count" minimum:"1" maximum:"1000" doc:"the most blocks to mine"`
	Miner  chain.Address `json:"miner,omitempty" doc:"the address that gets the rewards and the fees; by default the one that the node's own miner pays, or would pay"`
	Data   string        `json:"data,omitempty" doc:"the miner's note, at most 256 bytes of UTF-8"`
	Key    string        `json:"key,omitempty" maxLength:"64" doc:"any text that tells your request from an equal one of another program"`
}

// MineBlocks makes the node mine and store the next blocks, and returns them. They may be fewer than requested. If there
// are none, as at a difficulty above 1,000, mine a Template instead.
//
// It needs Client.Token. Repeating a request adds nothing: the node's latest request returns its blocks again, and any other
// fails with ProblemNotTip once the tip has changed. The other problems are those of Template.
func (c *Client) MineBlocks(ctx context.Context, r MineRequest) ([]*chain.Block, error) {
	r.Count = min(r.Count, maxMinedBlocks)
	raws, err := c.call[[]jsontext.Value](ctx, http.MethodPost, adminPath+"blocks", r)
	if err != nil {
		return nil, err
	}
	if uint64(len(raws)) > r.Count {
		return nil, fmt.Errorf("blocks mined by %s: asked for %d, got %d", c.Redacted(), r.Count, len(raws))
	}
	blocks := make([]*chain.Block, len(raws))
	parent := r.Parent
	for i, raw := range raws {
		b, err := parseBlock(raw)
		if err != nil {
			return nil, fmt.Errorf("block mined by %s: %w", c.Redacted(), err)
		}
		if b.PrevHash != parent {
			return nil, fmt.Errorf("block %d mined by %s: want the parent %s, got %s", b.Height, c.Redacted(), parent, b.PrevHash)
		}
		blocks[i] = b
		parent = b.Hash
	}
	return blocks, nil
}
