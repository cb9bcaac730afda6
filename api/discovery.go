package api

import (
	"cmp"
	"context"

	"github.com/danielgtaylor/huma/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/bootstrap"
)

func (h *handlers) discovery(context.Context, *struct{}) (*output[client.Discovery], error) {
	return ok(client.Discovery{
		Missing: convert(h.node.MissingPeers(), func(m bootstrap.MissingPeer) client.MissingPeer {
			return client.MissingPeer{ID: m.ID.String(), Source: m.Source, Entry: m.Entry, Address: m.Addr.String(), Error: m.Error, Fix: m.Fix, NextAttempt: m.Next}
		}),
		Interfaces: convert(h.node.Interfaces(), func(i bootstrap.Interface) client.Interface { return client.Interface(i) }),
	}), nil
}

type forgetInput struct {
	ID string `query:"id" required:"true" doc:"a peer id, or all"`
}

// forgetPeers returns the ids of the peers that the node has forgotten. It is no error if there are none.
func (h adminHandlers) forgetPeers(ctx context.Context, in *forgetInput) (_ *output[[]string], err error) {
	var id peer.ID
	if in.ID != "all" {
		if id, err = parsePeerID(in.ID); err != nil {
			return nil, err
		}
	}
	forgotten, err := h.node.ForgetPeers(ctx, id)
	return ok(convert(forgotten, peer.ID.String)), err
}

// cutOff returns why the node is cut off, or "".
func (h *handlers) cutOff() string {
	_, why := h.node.CutOff()
	return why
}

// markCutOff adds client.CutOffHeader to a response.
func (r *routes) markCutOff(ctx huma.Context, next func(huma.Context)) {
	_, why := r.node.CutOff()
	ctx.SetHeader(client.CutOffHeader, cmp.Or(why, "no"))
	next(ctx)
}
