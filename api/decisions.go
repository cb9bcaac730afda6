package api

import (
	"context"
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

type decisionsInput struct {
	From      uint64 `query:"from" maximum:"9007199254740991" doc:"seq of the first decision"`
	Limit     int    `query:"limit" minimum:"1" maximum:"100" default:"100" doc:"number of decisions; only the last page has fewer"`
	Handovers bool   `query:"handovers" doc:"list only the handovers, the recoveries and the last decision, which together prove the last final block"`
}

func (h *handlers) decisions(_ context.Context, in *decisionsInput) (*output[[]chain.Handover], error) {
	read := store.Finality.Decisions
	if in.Handovers {
		read = provingDecisions
	}
	decisions, err := read(h.node.Store().Finality(), in.From, in.Limit)
	return ok(append([]chain.Handover{}, decisions...)), err
}

// provingDecisions returns the handovers from a seq on, and then the last decision. It reads that first,
// so that no handover before it can be missing.
func provingDecisions(f store.Finality, from uint64, limit int) ([]chain.Handover, error) {
	last, err := f.LastDecision()
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	list, err := f.Handovers(from, limit)
	if len(list) > 0 {
		from = list[len(list)-1].After().Seq + 1
	}
	if len(list) < limit && last.Certificate != nil && last.Certificate.Seq >= from {
		list = append(list, chain.Handover{Certificate: last.Certificate})
	}
	return list, err
}
