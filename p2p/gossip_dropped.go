package p2p

import (
	"context"
	"errors"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/p2p/internal/deflate"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// GossipSub drops some messages before the node's validator sees them, and tells neither the sender
// nor the log. This file records each such drop as an event of the peer.

// dropReason is why a message was dropped without validation.
type dropReason struct {
	name   reputation.Reason
	detail string
}

var (
	dropSigned     = dropReason{"signed message", "the peer has to publish with the signature policy StrictNoSign"}
	dropAuthor     = dropReason{"message with an author", "the peer has to publish without the fields from, seqno and key"}
	dropNoStatus   = dropReason{ruleNoStatus, "the peer had not sent its status yet, which is harmless just after it has connected"}
	dropTopic      = dropReason{"unknown topic", "this node does not subscribe to the topic of the message"}
	dropUnreadable = dropReason{"unreadable message", "the message exceeds the chain's size limit, is no RPC of GossipSub, or breaks the rules of compression"}
	dropScore      = dropReason{"low score", "after too many invalid messages, GossipSub ignores the peer for up to an hour"}
	dropRate       = dropReason{"rate limit", "the peer sends more messages than this node accepts from one peer"}
	dropBusy       = dropReason{"node busy", "this node could not validate the messages in time, and fetches what it missed later"}
)

// rejections explains the reasons of the library that a peer's settings cause.
var rejections = map[string]dropReason{
	pubsub.RejectUnexpectedSignature: dropSigned,
	pubsub.RejectUnexpectedAuthInfo:  dropAuthor,
}

func (g *gossip) noteDrop(from peer.ID, why dropReason) {
	g.n.reputation.AddEvent(from, reputation.EventDropped, why.name, why.detail)
	g.n.log.Debug("gossip dropped", "peer", from, "reason", why.name, "detail", why.detail)
}

// noteGraylisted records the messages of an RPC that GossipSub is about to ignore as a whole.
func (g *gossip) noteGraylisted(from peer.ID, rpc *pubsub.RPC) {
	if len(rpc.Publish) == 0 {
		return
	}
	for _, m := range rpc.Publish {
		g.count(m.GetTopic(), "ignore", string(dropScore.name), 1)
	}
	g.noteDrop(from, dropScore)
}

// watchUnreadable returns a host for GossipSub that notices when GossipSub gives up on a working
// stream. Until ctx ends, it does that only because of the stream's content.
func (g *gossip) watchUnreadable(ctx context.Context, h host.Host) host.Host {
	return watchedHost{h, func(from peer.ID) {
		if ctx.Err() == nil {
			g.noteDrop(from, dropUnreadable)
		}
	}}
}

type watchedHost struct {
	host.Host
	abandoned func(from peer.ID)
}

// SetStreamHandler implements host.Host.
func (h watchedHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(st network.Stream) {
		watched := &watchedStream{Stream: st}
		handle(watched)
		if !watched.ended {
			h.abandoned(st.Conn().RemotePeer())
		}
	})
}

type watchedStream struct {
	network.Stream
	ended bool // a read has failed, and not for what the peer has sent; owned by the stream's handler
}

func (s *watchedStream) Read(p []byte) (int, error) {
	n, err := s.Stream.Read(p)
	if err != nil && !errors.Is(err, deflate.ErrInvalid) {
		s.ended = true
	}
	return n, err
}
