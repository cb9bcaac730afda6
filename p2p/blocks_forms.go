package p2p

import (
	"bytes"
	"context"
	"sync"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/p2p/internal/frames"
)

// A message of the topic blocks is a whole or a compact block (protocol §8). This node's GossipSub
// has each block in one form, chosen by its size. Readers accept only whole blocks, so the node
// translates what GossipSub writes to them.

const (
	// maxWholeBlock is the size of the largest block that travels whole, in bytes.
	maxWholeBlock = 16 << 10
	// keptMessages is how many messages can be translated. GossipSub keeps each for 12 s.
	keptMessages = 256
)

// blockForm is the form in which a message has its block.
type blockForm uint8

const (
	wholeForm blockForm = iota
	compactForm
)

// formOf returns the form that a message claims. A string cannot contain the mark, because a
// quote there is escaped.
func formOf(message []byte) blockForm {
	if bytes.Contains(message, []byte(`,"tx_ids":`)) {
		return compactForm
	}
	return wholeForm
}

// formFor returns the form in which a block travels between nodes that accept both.
func formFor(b *chain.Block) blockForm {
	if len(b.Raw()) > maxWholeBlock {
		return compactForm
	}
	return wholeForm
}

func blockMessage(data []byte) *pb.Message { return &pb.Message{Topic: new(topicBlocks), Data: data} }

// translation leads from a message to its whole block.
type translation struct {
	from    peer.ID       // the peer that sent the block
	whole   func() []byte // nil if the message is whole; it returns nil if the block is no longer here
	wholeID func() string
}

// translator gives each peer a form that the peer accepts.
type translator struct {
	host      host.Host
	rawBlock  func(chain.Hash) ([]byte, error)
	messages  lru.Cache[string, translation] // by message id
	originals lru.Cache[string, string]      // message ids, by the announced id of the whole block
}

func newTranslator(h host.Host, rawBlock func(chain.Hash) ([]byte, error)) *translator {
	return &translator{
		host: h, rawBlock: rawBlock,
		messages: must(lru.New[string, translation](keptMessages)), originals: must(lru.New[string, string](keptMessages)),
	}
}

// add makes the message of a block translatable. The message has the form of formFor.
func (t *translator) add(message []byte, b *chain.Block, from peer.ID) {
	entry := translation{from: from}
	if formFor(b) == compactForm {
		hash := b.Hash // the functions must not keep b in memory
		entry.whole = func() []byte {
			raw, _ := t.rawBlock(hash) // without it, the peer gets the block by sync
			return raw
		}
		entry.wholeID = sync.OnceValue(func() string {
			if raw := entry.whole(); raw != nil {
				return messageID(blockMessage(raw))
			}
			return ""
		})
	}
	t.messages.ContainsOrAdd(messageID(blockMessage(message)), entry)
}

// restoreIDs replaces translated ids in a peer's IWANT by those that GossipSub knows.
func (t *translator) restoreIDs(control *pb.ControlMessage) {
	for _, iwant := range control.GetIwant() {
		for i, id := range iwant.MessageIDs {
			if original, ok := t.originals.Peek(id); ok {
				iwant.MessageIDs[i] = original
			}
		}
	}
}

// RuleFor implements frames.Rewriter.
func (t *translator) RuleFor(ctx context.Context, id peer.ID) frames.Rule {
	if t.acceptsCompact(ctx, id) {
		return nil
	}
	return &wholeBlocks{translator: t, to: id}
}

// acceptsCompact reports whether a peer accepts compact blocks too, which every peer does that offers sync. The list of
// protocols of a peer that has just started may be incomplete, so it asks before it relies on a missing protocol.
func (t *translator) acceptsCompact(ctx context.Context, id peer.ID) bool {
	if supports(t.host, id, syncProtocol) {
		return true
	}
	st, err := peerstream.Open(ctx, t.host, id, syncProtocol)
	if err != nil {
		return false
	}
	_ = st.Reset()
	return true
}

// wholeBlocks is the rule for a peer that accepts only whole blocks.
type wholeBlocks struct {
	translator *translator
	to         peer.ID
}

// MayChange implements frames.Rule.
func (s *wholeBlocks) MayChange(frame []byte) bool { return bytes.Contains(frame, []byte(topicBlocks)) }

// Apply implements frames.Rule. Each translated block gets an RPC of its own, because several whole ones may
// exceed the peer's limit.
func (s *wholeBlocks) Apply(rpc *pb.RPC, send func(*pb.RPC) error) (bool, error) {
	messages := rpc.Publish
	rpc.Publish = nil
	for _, m := range messages {
		if m.GetTopic() != topicBlocks || formOf(m.Data) == wholeForm {
			rpc.Publish = append(rpc.Publish, m)
		} else if err := s.sendWhole(m, send); err != nil {
			return false, err
		}
	}
	for _, ihave := range rpc.GetControl().GetIhave() {
		if ihave.GetTopicID() == topicBlocks {
			ihave.MessageIDs = s.translateIDs(ihave.MessageIDs)
		}
	}
	return true, nil
}

func (s *wholeBlocks) sendWhole(m *pb.Message, send func(*pb.RPC) error) error {
	t, ok := s.translator.messages.Peek(messageID(m))
	if !ok || t.from == s.to {
		return nil
	}
	if data := t.whole(); data != nil {
		return send(&pb.RPC{Publish: []*pb.Message{blockMessage(data)}})
	}
	return nil
}

// translateIDs returns the ids of the messages that the peer would get. GossipSub penalizes a node
// that announces an id and then sends another message.
func (s *wholeBlocks) translateIDs(ids []string) (translated []string) {
	for _, id := range ids {
		switch t, ok := s.translator.messages.Peek(id); {
		case !ok || t.from == s.to:
		case t.whole == nil:
			translated = append(translated, id)
		case t.wholeID() != "":
			s.translator.originals.Add(t.wholeID(), id)
			translated = append(translated, t.wholeID())
		}
	}
	return translated
}
