package p2p

import (
	"context"
	"errors"
	"fmt"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/guests"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

var (
	errGuestRate    = errors.New(dropRate.detail)
	errGuestCompact = fmt.Errorf("%w: a guest has to publish the whole block", errNotRebuilt)
)

// checkGuestMessage does for the message of a guest what inspect and validate do for gossip. It returns why the message
// was dropped, or nil. A guest relays without checking, so it is penalized only for what it has published itself.
func (n *Network) checkGuestMessage(ctx context.Context, from peer.ID, m guests.Message) error {
	g, limits := n.gossip, n.reputation.Limits(from)
	if !g.topics[m.Topic].limit(limits).Allow() {
		g.count(m.Topic, "ignore", ruleRate, 1)
		return errGuestRate
	}
	err := n.safely(func() error {
		if m.Topic == topicBlocks {
			return g.addGuestBlock(ctx, from, m.Data)
		}
		return g.addTransaction(from, &pubsub.Message{Message: &pb.Message{Data: m.Data}})
	})
	if m.IsRelayed && breaksRule(err) {
		g.countRejection(m.Topic, ruleOf(err), from)
		limits.Ignored.Allow() // Without a penalty, only this limit ends a flood of invalid transactions.
	} else {
		g.recordResult(m.Topic, from, err)
	}
	if errors.Is(err, chain.ErrKnown) || errors.Is(err, errNonceGap) { // The node has it.
		return nil
	}
	return err
}

// addGuestBlock checks and stores a whole block. A guest cannot be asked for a missing parent or for transactions. The
// block is passed on only if it has joined the best chain, because only then has the ledger executed it.
func (g *gossip) addGuestBlock(ctx context.Context, from peer.ID, raw []byte) error {
	if formOf(raw) == compactForm {
		return errGuestCompact
	}
	b, err := g.n.pool.DecodeBlock(raw)
	if err != nil {
		return reputation.DecodeError(raw, err)
	}
	if err := g.checkSubmitted(ctx, gossipSource(from), b); err != nil {
		return err
	}
	if err := g.addBlock(gossipSource(from), b); err != nil {
		return err
	}
	if guests.IsInBestChain(g.n.ledger, &b.Header) {
		// The guest may have left already. Publishing fails only after the end.
		_ = g.blocks.Publish(context.WithoutCancel(ctx), g.prepareBlock(b, from), pubsub.WithValidatorData(b))
	}
	return nil
}
