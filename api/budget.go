package api

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func (h *handlers) budget(context.Context, *struct{}) (*output[client.Budget], error) {
	saved, rate, err := h.node.Ledger().FreeBudget()
	senders, waiting := h.node.Ledger().Pool().Free()
	return ok(client.Budget{Bytes: saved, Rate: rate, Senders: senders, WaitingBytes: waiting}), err
}
