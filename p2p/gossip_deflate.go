package p2p

import (
	"context"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/p2p/internal/deflate"
)

// Most of a vote or a small block repeats the messages before it, and the rest is hex digits. So GossipSub's stream is
// compressed as a whole if the peer offers that (protocol §8). The messages and their ids stay what they are.

// gossipProtocols are the protocols of GossipSub that a node speaks, with the preferred one first.
var gossipProtocols = append([]protocol.ID{deflatedProtocol}, pubsub.GossipSubDefaultProtocols...)

// hasGossipFeature reports whether one of gossipProtocols has a feature of GossipSub.
func hasGossipFeature(feature pubsub.GossipSubFeature, id protocol.ID) bool {
	if id == deflatedProtocol {
		id = pubsub.GossipSubID_v13
	}
	return pubsub.GossipSubDefaultFeatures(feature, id)
}

// deflatingHost is a host for GossipSub that compresses the streams of deflatedProtocol. Each of those carries data
// only from the side that has opened it.
type deflatingHost struct{ host.Host }

// NewStream implements host.Host.
func (h deflatingHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	st, err := h.Host.NewStream(ctx, id, protocols...)
	if err != nil || st.Protocol() != deflatedProtocol {
		return st, err
	}
	return &deflatingStream{st, deflate.NewWriter(st)}, nil
}

// SetStreamHandler implements host.Host.
func (h deflatingHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	if id != deflatedProtocol {
		h.Host.SetStreamHandler(id, handle)
		return
	}
	h.Host.SetStreamHandler(id, func(st network.Stream) { handle(&inflatingStream{st, deflate.NewReader(st)}) })
}

// deflatingStream is GossipSub's outbound stream, which GossipSub reads only to wait for its end.
type deflatingStream struct {
	network.Stream
	writer *deflate.Writer
}

func (s *deflatingStream) Write(frame []byte) (int, error) { return s.writer.Write(frame) }

type inflatingStream struct {
	network.Stream
	reader *deflate.Reader
}

func (s *inflatingStream) Read(b []byte) (int, error) { return s.reader.Read(b) }
