package votefilter

import (
	"bytes"
	"context"
	"slices"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/frames"
)

// RuleFor implements frames.Rewriter. Every peer gets a rule, because it may become a validator later.
func (f *Filter) RuleFor(_ context.Context, id peer.ID) frames.Rule {
	return &rule{filter: f, id: id, address: chain.Address(id.String())}
}

// rule withholds votes from one peer.
type rule struct {
	filter  *Filter
	id      peer.ID
	address chain.Address
}

// list returns the peer's list if it has one and is a validator, and otherwise nil.
func (r *rule) list() *List {
	p := r.filter.net.Peer(r.id)
	if p == nil || r.filter.validators.Load().powers[r.address] == 0 {
		return nil
	}
	return p.List()
}

// MayChange implements frames.Rule.
func (r *rule) MayChange(frame []byte) bool {
	return r.list() != nil && bytes.Contains(frame, []byte(r.filter.cfg.Topic))
}

// Apply implements frames.Rule.
func (r *rule) Apply(rpc *pb.RPC, _ func(*pb.RPC) error) (bool, error) {
	return r.filter.withhold(rpc, r.id, r.list()), nil
}

// withhold removes the votes of the authors that a peer lists from an RPC, and GossipSub's announcements of them.
// It reports whether there were any.
func (f *Filter) withhold(rpc *pb.RPC, to peer.ID, list *List) bool {
	validators := f.validators.Load()
	size := proto.Size(rpc)
	rpc.Publish = slices.DeleteFunc(rpc.Publish, func(m *pb.Message) bool {
		if m.GetTopic() != f.cfg.Topic {
			return false
		}
		author := f.withheldAuthor(f.cfg.MessageID(m))
		return author != f.me && validators.lists(list, author)
	})
	if control := rpc.Control; control != nil {
		for _, ihave := range control.Ihave {
			ihave.MessageIDs = slices.DeleteFunc(ihave.MessageIDs, func(id string) bool {
				announced := f.takeAnnouncement(id, to)
				return !announced && validators.lists(list, f.withheldAuthor(id))
			})
		}
		control.Ihave = slices.DeleteFunc(control.Ihave, func(ihave *pb.ControlIHave) bool { return len(ihave.MessageIDs) == 0 })
		if proto.Size(control) == 0 {
			rpc.Control = nil
		}
	}
	return proto.Size(rpc) < size
}
