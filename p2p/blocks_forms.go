package p2p

import (
	"bytes"
	"context"
	"sync"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/p2p/internal/frames"
)

// A message of the topic blocks is a whole or a compact block (protocol §8). This node's GossipSub
// has each block in one form, chosen by its size. Some peers accept only one form, so the node
// translates what GossipSub writes to them.

const (
	// maxWholeBlock is the size of the largest block that travels whole, in bytes.
	maxWholeBlock = 16 << 10
	// keptMessages is how many messages can be translated. GossipSub keeps each for 12 s.
	keptMessages = 256
)

// blockForm is a set of forms of blocks.
type blockForm uint8

const (
	wholeForm blockForm = 1 << iota
	compactForm
	bothForms = wholeForm | compactForm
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

// translation leads from a message to the other form of its block.
type translation struct {
	form    blockForm     // of the message
	from    peer.ID       // the peer that sent the block
	other   func() []byte // nil if the block is no longer here
	otherID func() string
}

// translator gives each peer a form that the peer accepts.
type translator struct {
	host      host.Host
	rawBlock  func(chain.Hash) ([]byte, error)
	messages  lru.Cache[string, translation] // by message id
	originals lru.Cache[string, string]      // message ids, by the announced id of the other form
}

func newTranslator(h host.Host, rawBlock func(chain.Hash) ([]byte, error)) *translator {
	h.SetStreamHandler(bothFormsProtocol, func(st network.Stream) { _ = st.Close() })
	return &translator{
		host: h, rawBlock: rawBlock,
		messages: must(lru.New[string, translation](keptMessages)), originals: must(lru.New[string, string](keptMessages)),
	}
}

// add makes the message of a block translatable. The message has the form of formFor.
func (t *translator) add(message []byte, b *chain.Block, from peer.ID) {
	hash := b.Hash // the functions must not keep b in memory
	other := func() []byte {
		raw, _ := t.rawBlock(hash) // without it, the peer gets the block by sync
		return raw
	}
	if formFor(b) == wholeForm {
		compact := b.Compact()
		other = func() []byte { return compact }
	}
	otherID := sync.OnceValue(func() string {
		if data := other(); data != nil {
			return messageID(blockMessage(data))
		}
		return ""
	})
	t.messages.ContainsOrAdd(messageID(blockMessage(message)), translation{formFor(b), from, other, otherID})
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
	forms := t.acceptedBy(ctx, id)
	if forms == bothForms {
		return nil
	}
	return &oneForm{translator: t, to: id, form: forms}
}

// listedForms returns the forms that a peer accepts according to its list of protocols.
func listedForms(h host.Host, id peer.ID) blockForm {
	switch {
	case supports(h, id, bothFormsProtocol):
		return bothForms
	case supports(h, id, transactionsProtocol):
		return compactForm
	}
	return wholeForm
}

// acceptedBy returns the forms that a peer accepts. The list of a peer that has just started may
// be incomplete, so it asks before it relies on a missing protocol.
func (t *translator) acceptedBy(ctx context.Context, id peer.ID) blockForm {
	if listedForms(t.host, id) == wholeForm {
		if st, err := peerstream.Open(ctx, t.host, id, transactionsProtocol); err == nil {
			_ = st.Reset()
			return compactForm
		}
	}
	return listedForms(t.host, id)
}

// oneForm is the rule for a peer that accepts one form.
type oneForm struct {
	translator *translator
	to         peer.ID
	form       blockForm
}

// MayChange implements frames.Rule.
func (s *oneForm) MayChange(frame []byte) bool { return bytes.Contains(frame, []byte(topicBlocks)) }

// Apply implements frames.Rule. Each translated block gets an RPC of its own, because several whole ones may
// exceed the peer's limit.
func (s *oneForm) Apply(rpc *pb.RPC, send func(*pb.RPC) error) (bool, error) {
	if s.form == wholeForm && listedForms(s.translator.host, s.to) == compactForm {
		s.form = compactForm // it has added the protocol since
	}
	messages := rpc.Publish
	rpc.Publish = nil
	for _, m := range messages {
		if m.GetTopic() != topicBlocks || formOf(m.Data) == s.form {
			rpc.Publish = append(rpc.Publish, m)
		} else if err := s.sendOtherForm(m, send); err != nil {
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

func (s *oneForm) sendOtherForm(m *pb.Message, send func(*pb.RPC) error) error {
	t, ok := s.translator.messages.Peek(messageID(m))
	if !ok || t.from == s.to {
		return nil
	}
	if data := t.other(); data != nil {
		return send(&pb.RPC{Publish: []*pb.Message{blockMessage(data)}})
	}
	return nil
}

// translateIDs returns the ids of the messages that the peer would get. GossipSub penalizes a node
// that announces an id and then sends another message.
func (s *oneForm) translateIDs(ids []string) (translated []string) {
	for _, id := range ids {
		switch t, ok := s.translator.messages.Peek(id); {
		case !ok || t.from == s.to:
		case t.form == s.form:
			translated = append(translated, id)
		case t.otherID() != "":
			s.translator.originals.Add(t.otherID(), id)
			translated = append(translated, t.otherID())
		}
	}
	return translated
}
