package p2p

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/internal/peerlink"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
)

// patientHost is a host for GossipSub, whose messages end by the rule of package transfer. The library allows each of
// them 30 s, in which a slow link carries neither a whole block nor what waits before a vote.
type patientHost struct{ host.Host }

// NewStream implements host.Host.
func (h patientHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	st, err := peerstream.Open(ctx, h.Host, id, protocols...)
	if err != nil {
		return nil, err
	}
	return patientStream{st}, nil
}

// patientStream lasts as long as its connection, so each message on it is a transfer of its own.
type patientStream struct{ network.Stream }

func (s patientStream) Write(message []byte) (int, error) {
	peerlink.ExpectMessage(s.Conn(), len(message))
	return peerstream.Guard(s.Stream).Write(message)
}

func (patientStream) SetWriteDeadline(time.Time) error { return nil }
