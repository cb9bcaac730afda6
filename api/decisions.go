package api

import (
	"context"

	"github.com/lp2pnode/lp2pnode/chain"
)

type decisionsInput struct {
	From  uint64 `query:"from" maximum:"9007199254740991" doc:"seq of the first decision"`
	Limit int    `query:"limit" minimum:"1" maximum:"100" default:"100" doc:"number of decisions; only the last page has fewer"`
}

func (h *handlers) decisions(_ context.Context, in *decisionsInput) (*output[[]chain.Handover], error) {
	decisions, err := h.node.Store().Finality().Decisions(in.From, in.Limit)
	return ok(append([]chain.Handover{}, decisions...)), err
}
