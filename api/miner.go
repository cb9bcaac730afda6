package api

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
)

const pauseDescription = `The node goes on validating and relaying blocks, and still serves miners outside the node. A repeated request changes
nothing. Status 409 means that the node does not mine, or that its chain has validators.`

func (h adminHandlers) pauseMiner(ctx context.Context, _ *struct{}) (*output[client.MinerPause], error) {
	changed, err := h.node.SetMinerPaused(ctx, true)
	return ok(client.MinerPause{PausedByUser: true, Changed: changed}), err
}

func (h adminHandlers) resumeMiner(ctx context.Context, _ *struct{}) (*output[client.MinerPause], error) {
	changed, err := h.node.SetMinerPaused(ctx, false)
	return ok(client.MinerPause{Changed: changed}), err
}
