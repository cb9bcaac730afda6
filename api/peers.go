package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// peerHandlers implements the operations on peers and bans.
type peerHandlers struct{ net *p2p.Network }

// peers returns the connected peers, then those that are disconnected or refused. Who asks again
// sees where the peers are now.
func (h peerHandlers) peers(context.Context, *struct{}) (*output[[]client.Peer], error) {
	defer h.net.RefreshStatuses()
	known := h.net.Peers()
	mesh := h.net.Mesh()
	peers := make([]client.Peer, len(known))
	for i, p := range known {
		peers[i] = peerInfo(p)
		peers[i].Mesh = slices.Contains(mesh, p.ID)
	}
	return ok(peers), nil
}

func peerInfo(p p2p.Peer) client.Peer {
	out := client.Peer{
		ID: p.ID.String(), State: client.PeerHandshaking, Since: p.Connected, Reason: string(p.Reason), Detail: p.Detail,
		Address: p.Addr, Direction: p.Direction, Transport: p.Transport, Agent: p.Agent,
		Height: p.Head.Tip.Height, Tip: p.Head.Tip.Hash, Work: p.Head.Work, Latency: float64(p.Latency) / float64(time.Millisecond),
		PausedUntil: p.PausedUntil, PauseReason: string(p.PauseReason), BannedUntil: p.BannedUntil,
		Events: make([]client.PeerEvent, len(p.Events)),
	}
	for i, e := range p.Events {
		out.Events[i] = client.PeerEvent{Event: string(e.Event), Reason: string(e.Reason), Detail: e.Detail, At: e.At, Times: e.Times}
	}
	if p.DisconnectedAt.IsZero() {
		if p.Handshaked {
			out.State = client.PeerConnected
		}
		return out
	}
	out.State, out.Since = client.PeerDisconnected, p.DisconnectedAt
	switch {
	case !p.BannedUntil.IsZero():
		out.State = client.PeerBanned
	case p.Reason == reputation.ReasonOtherGenesis:
		out.State = client.PeerRefused
	}
	return out
}

const defaultBan = 24 * time.Hour

func (h peerHandlers) bans(context.Context, *struct{}) (*output[[]client.Ban], error) {
	list := h.net.Bans()
	bans := make([]client.Ban, len(list))
	for i, b := range list {
		bans[i] = banInfo(b)
	}
	return ok(bans), nil
}

func banInfo(b reputation.Ban) client.Ban {
	return client.Ban{ID: b.ID.String(), Reason: string(b.Reason), Detail: b.Detail, Since: b.Since, Until: b.Until, Times: b.Times}
}

type banInput struct {
	Body client.BanRequest
}

func (h peerHandlers) ban(_ context.Context, in *banInput) (*output[client.Ban], error) {
	id, err := parsePeerID(in.Body.ID)
	if err != nil {
		return nil, err
	}
	length := defaultBan
	if s := in.Body.Seconds; s > 0 {
		length = time.Duration(min(s, int64(reputation.MaxManualBan/time.Second)+1)) * time.Second
	}
	ban, err := h.net.Ban(id, length, in.Body.Detail)
	switch {
	case errors.Is(err, reputation.ErrBan):
		return nil, newProblem(http.StatusUnprocessableEntity, err.Error())
	case errors.Is(err, reputation.ErrTooManyBans):
		return nil, newProblem(http.StatusConflict, err.Error())
	case err != nil:
		return nil, err
	}
	return ok(banInfo(ban)), nil
}

type unbanInput struct {
	ID string `query:"id" required:"true" doc:"peer id"`
}

// unban ends a ban. If there is none, that is no error: a client that lost the response can
// ask again.
func (h peerHandlers) unban(_ context.Context, in *unbanInput) (*output[client.Unbanned], error) {
	id, err := parsePeerID(in.ID)
	if err != nil {
		return nil, err
	}
	unbanned, err := h.net.Unban(id)
	if err != nil {
		return nil, err
	}
	return ok(client.Unbanned{ID: id.String(), Unbanned: unbanned}), nil
}

func parsePeerID(text string) (peer.ID, error) {
	id, err := peer.Decode(text)
	if err != nil {
		return "", newProblem(http.StatusUnprocessableEntity, fmt.Sprintf("want a peer id such as 12D3KooW…, got %.100q; lp2pnode peers --wide lists them", text))
	}
	return id, nil
}
