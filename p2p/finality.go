package p2p

import (
	"context"
	"errors"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// Finality makes blocks final, on a chain with validators (protocol §12.7). It is safe for
// concurrent use.
type Finality interface {
	// AddVote takes a message of the topic finality. Its errors are like those of the ledger:
	// only one that matches chain.ErrInvalid blames the sender.
	AddVote(from peer.ID, raw []byte) error
	// AddMissedVote is AddVote, but also returns nil for a new and valid vote of a recent decision.
	AddMissedVote(from peer.ID, raw []byte) error
	// AwaitsTrusted says why the node still waits for the block that its operator trusts, or returns "".
	AwaitsTrusted() string
	// Answer returns the answer to the request line of /lp2p/finality/1.
	Answer(request []byte) ([][]byte, error)
	// CatchUp is called before a peer's claim counts that decision number seq has made a block
	// final. If the claim is new, CatchUp asks the peer for the proof.
	CatchUp(ctx context.Context, from peer.ID, seq uint64, final chain.Cursor)
}

// finalityRequest is a request line of /lp2p/finality/1.
type finalityRequest []byte

func (g *gossip) addVote(from peer.ID, m *pubsub.Message) error {
	if g.voteFilter != nil {
		return g.voteFilter.AddVote(from, m.Message)
	}
	return g.n.cfg.Finality.AddVote(from, m.GetData())
}

// PublishVote publishes a vote of this node.
func (n *Network) PublishVote(ctx context.Context, v *chain.Vote) error {
	raw := v.Canonical()
	if f := n.gossip.voteFilter; f != nil {
		f.AddOwnVote(voteMessage(raw))
	}
	return n.gossip.publishOwn(ctx, n.gossip.votes, raw)
}

func voteMessage(data []byte) *pb.Message { return &pb.Message{Topic: new(topicFinality), Data: data} }

// AskFinality asks a peer for votes and certificates. take gets each line of the answer, and
// returns an error if the line is not valid.
func (n *Network) AskFinality(ctx context.Context, id peer.ID, request finality.Request, take func(line []byte) error) error {
	err := n.client.ask(ctx, id, nil, request, finality.MaxLines, func(line []byte) error {
		if err := take(line); err != nil {
			return reputation.Errorf(reasonOfRefused(line, err), "%w", err)
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		n.reputation.ReportFailure(id, reputation.ReasonOf(err), err)
	}
	return err
}

// reasonOfRefused returns why a line of an answer was refused with err. A recovery has no signatures,
// so the only proof that it can lack is the operator's word.
func reasonOfRefused(raw []byte, err error) reputation.Reason {
	l, malformed := finality.ParseLine(raw)
	rule, broken := errors.AsType[*chain.RuleError](err)
	if malformed == nil && l.Handover != nil && l.Handover.Recovery != nil && broken && rule.Rule == chain.RuleProof {
		return reputation.ReasonUnknownRecovery
	}
	return reputation.ReasonBadAnswer
}

// AskCertificates asks a peer for certificates of past decisions, and does not verify them. With an
// error, it returns those that have arrived. Only a malformed answer counts against the peer,
// because a peer may refuse the request.
func (n *Network) AskCertificates(ctx context.Context, id peer.ID, request finality.RangeRequest) (certificates []*chain.Certificate, err error) {
	if err := n.reputation.Limits(id).Asked.Wait(ctx); err != nil {
		return nil, err
	}
	take := func(raw []byte) error {
		l, err := finality.ParseLine(raw)
		if err != nil || l.Certificate == nil {
			return reputation.Errorf(reputation.ReasonBadAnswer, "want a certificate, got %.80q", raw)
		}
		certificates = append(certificates, l.Certificate)
		return nil
	}
	err = n.client.withStream(ctx, id, nil, finalityProtocol, func(st lineStream) error {
		if err := st.send(line(request)); err != nil {
			return err
		}
		return readAnswer(st, finality.MaxRangeLines, finality.MaxLineBytes, take)
	})
	if err != nil && reputation.ReasonOf(err) == reputation.ReasonBadAnswer {
		n.reputation.ReportFailure(id, reputation.ReasonBadAnswer, err)
	}
	return certificates, err
}
