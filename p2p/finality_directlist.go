package p2p

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/votefilter"
)

// Over /lp2p/direct/1, a validator tells its peers whose votes it gets from their authors (protocol §12.7).
// The peers' vote filters then leave these votes out. This file connects package votefilter to the network.

// maxDirectLine limits the line of a votefilter.List, in bytes.
const maxDirectLine = 128

// newVoteFilter returns nil on a chain without votes. It also does under proof of stake, where evidence costs
// the bond and so has to reach the validators as soon as possible.
func newVoteFilter(n *Network) *votefilter.Filter {
	if n.cfg.Finality == nil || n.rules.Params.Consensus == "stake" {
		return nil
	}
	return votefilter.New(votefilter.Config{
		Network: filterNetwork{n}, Self: n.host.ID(), Topic: topicFinality, MessageID: messageID,
		AddVote: n.cfg.Finality.AddVote, AddMissedVote: n.cfg.Finality.AddMissedVote,
	})
}

// readDirectList reads the line of a peer.
func readDirectList(r io.Reader) (votefilter.List, error) {
	raw, err := readLine(bufio.NewReaderSize(r, maxDirectLine), maxDirectLine)
	if err != nil {
		return votefilter.List{}, err
	}
	return parse[votefilter.List](raw)
}

// serveDirectList replaces the list of a peer, and offers the votes that the peer may be waiting for. After an
// invalid list, the peer gets all votes.
func serveDirectList(_ context.Context, r *remote, st lineStream) error {
	if !r.n.reputation.Limits(r.ID).Statuses.Allow() {
		r.refuse("lists of validators")
		return errors.New("too many lists of validators")
	}
	list, err := readDirectList(st)
	if err != nil {
		r.votes.ForgetList()
		return fmt.Errorf("read the list of validators: %w", err)
	}
	r.n.gossip.voteFilter.SetList(&r.votes, list, st.Conn())
	return nil
}

// filterNetwork implements votefilter.Network.
type filterNetwork struct{ *Network }

func (n filterNetwork) Validators() chain.Validators { return n.ledger.Final().Validators }

func (n filterNetwork) Filters(id peer.ID) bool { return supports(n.host, id, directProtocol) }

func (n filterNetwork) Peer(id peer.ID) *votefilter.Peer {
	if r := n.remote(id); r != nil {
		return &r.votes
	}
	return nil
}

func (n filterNetwork) SendList(ctx context.Context, id peer.ID, list votefilter.List) (over network.Conn) {
	err := n.client.withStream(ctx, id, nil, directProtocol, func(st lineStream) error {
		if err := st.send(line(list)); err != nil {
			return err
		}
		if _, err := st.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			return errors.Join(errors.New("the peer has not closed the stream"), err)
		}
		over = st.Conn()
		return nil
	})
	if err != nil {
		n.log.Debug("cannot send the list of validators that are heard directly", "peer", id, "error", err)
	}
	return over
}

// Announce makes an RPC for each peer, because GossipSub changes one that it drops.
func (n filterNetwork) Announce(ids []string, id peer.ID) {
	to := &recipients{peers: []peer.ID{id}}
	to.rpc.Control = &pb.ControlMessage{Ihave: []*pb.ControlIHave{{TopicID: new(topicFinality), MessageIDs: ids}}}
	if err := n.gossip.sendTo(to, &pubsub.MessageBatch{}); err != nil {
		n.log.Debug("cannot announce votes", "peer", id, "error", err)
	}
}
