package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node"
)

const mineDescription = `This route is for tests. The node mines a block with the waiting transactions, or else up to count empty
blocks, and responds with them when they are on its disk. Ask again for the rest, with the last block as the parent. If the
response has no block, mine a template instead. That is so at a difficulty above 1000, and under a limit of the hash rate on a
chain that adjusts its difficulty. With guests, the node keeps to the pace at which they read blocks. With peers it does
so too, and mines only one block for each request.

Repeating a request adds nothing. The latest one gets its blocks again, and any other whose parent is not the tip gets status 409
with the code not_tip. The other problems are those of GET /v1/template.`

// mineBlocks returns the blocks that the node has mined and stored.
func (h *handlers) mineBlocks(ctx context.Context, in *input[client.MineRequest]) (*output[canonicalJSON[[]block]], error) {
	r := in.Body
	fields := &templateInput{Miner: r.Miner, Data: r.Data}
	if err := h.prepareTemplate(fields, "body"); err != nil {
		return nil, err
	}
	if err := reserve(ctx, pageCost(h.node)); err != nil {
		return nil, err
	}
	blocks, err := h.node.MineOnDemand(ctx, node.Demand{Parent: r.Parent, Miner: fields.Miner, Data: fields.Data, Count: int(r.Count), Key: r.Key})
	if errors.Is(err, ledger.ErrNotTip) {
		tip := h.node.Ledger().Tip().Tip
		return nil, newProblem(http.StatusConflict, "this request has added no block, because its parent is not the tip, "+
			"which is block %d, %s", tip.Height, tip.Hash).withCode(client.ProblemNotTip)
	}
	if err != nil {
		return nil, templateProblem(err)
	}
	list := bytes.Join(convert(blocks, (*chain.Block).Raw), []byte(","))
	return ok(canonicalJSON[[]block](fmt.Appendf(nil, "[%s]", list))), nil
}
