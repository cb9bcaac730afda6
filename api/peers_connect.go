package api

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const connectDescription = `The node dials the address once, and answers within 30 seconds. A DNS name can lead to several peers. The node remembers them
like any other peer that it has dialled. Status 409 means that no peer has completed the handshake, and the detail says why. Bans and the
member list apply.`

func (h adminHandlers) connectPeer(ctx context.Context, in *input[client.ConnectRequest]) (*output[[]client.Peer], error) {
	entries, err := bootstrap.ParseEntries([]string{in.Body.Address})
	if err != nil {
		return nil, newProblem(http.StatusUnprocessableEntity, "body.address: %v", errors.Unwrap(err))
	}
	if len(entries) != 1 {
		return nil, newProblem(http.StatusUnprocessableEntity, "body.address: want one address, got %d", len(entries))
	}
	ids, err := h.node.ConnectPeer(ctx, entries[0])
	if failure, ok := errors.AsType[*bootstrap.ConnectError](err); ok {
		return nil, newProblem(http.StatusConflict, "cannot connect to %s: %v", entries[0].Text, failure)
	}
	network := h.node.Network()
	reached := slices.DeleteFunc(network.Peers(), func(p p2p.Peer) bool { return !slices.Contains(ids, p.ID) })
	return ok(convert(reached, func(p p2p.Peer) client.Peer { return describePeer(network, p) })), err
}
