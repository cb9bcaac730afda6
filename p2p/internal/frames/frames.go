// Package frames changes what GossipSub writes to a peer, for which the library has no hook. It relies on
// GossipSub writing one frame at a time, which is an RPC with its length.
//
// No other code changes those RPCs.
package frames

import (
	"context"
	"fmt"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Rewriter changes the RPCs for some peers.
type Rewriter interface {
	// RuleFor returns the rule for a new stream, or nil if the peer gets everything as it is. The peer's
	// list of protocols is known by then.
	RuleFor(ctx context.Context, id peer.ID) Rule
}

// Rule changes the RPCs of one stream. Only one goroutine calls it.
type Rule interface {
	// MayChange reports whether a frame has to be decoded for Apply. Most frames do not.
	MayChange(frame []byte) bool
	// Apply changes an RPC, and reports whether it has. It may pass further RPCs to send, which go out first.
	Apply(rpc *pb.RPC, send func(*pb.RPC) error) (changed bool, err error)
}

// Rewrite returns a host for GossipSub, whose frames pass through the rewriters in their order.
func Rewrite(h host.Host, rewriters ...Rewriter) host.Host { return rewritingHost{h, rewriters} }

type rewritingHost struct {
	host.Host
	rewriters []Rewriter
}

// NewStream implements host.Host.
func (h rewritingHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	st, err := h.Host.NewStream(ctx, id, protocols...) // It waits for the peer's list of protocols.
	if err != nil {
		return nil, err
	}
	var rules []Rule
	for _, r := range h.rewriters {
		if rule := r.RuleFor(ctx, id); rule != nil {
			rules = append(rules, rule)
		}
	}
	if len(rules) == 0 {
		return st, nil
	}
	return &stream{st, rules}, nil
}

// stream is GossipSub's stream to a peer.
type stream struct {
	network.Stream
	rules []Rule
}

// Write decodes a frame at most once. If no rule changes it, the original bytes go out.
func (s *stream) Write(frame []byte) (int, error) {
	var rpc *pb.RPC
	isChanged := false
	for _, rule := range s.rules {
		if !rule.MayChange(frame) {
			continue
		}
		if rpc == nil {
			rpc = &pb.RPC{}
			if body, size := protowire.ConsumeBytes(frame); size != len(frame) || proto.Unmarshal(body, rpc) != nil {
				return 0, fmt.Errorf("send gossip: %d bytes are not one RPC", len(frame))
			}
		}
		changed, err := rule.Apply(rpc, s.send)
		if err != nil {
			return 0, err
		}
		isChanged = isChanged || changed
	}
	if !isChanged {
		return s.Stream.Write(frame)
	}
	return len(frame), s.send(rpc)
}

// send writes an RPC with its length, unless it is empty.
func (s *stream) send(rpc *pb.RPC) error {
	body, err := proto.Marshal(rpc)
	if err == nil && len(body) > 0 {
		_, err = s.Stream.Write(protowire.AppendBytes(nil, body))
	}
	return err
}
