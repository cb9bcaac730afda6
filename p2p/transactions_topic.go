package p2p

import (
	"context"
	"errors"
	"slices"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Peers without /lp2p/transactions/1, such as other libp2p programs, exchange transactions
// over the topic transactions, and ask for whole pools (protocol §8).

// wholePoolRequest asks for the transactions of the pool.
type wholePoolRequest struct {
	Type string `json:"type"`
}

const (
	maxWholePool = 5000 // transactions of an answer
	// topicRate is how many transactions the node publishes a second. Such peers take 300.
	topicRate = 250
)

// usesTopic reports whether this node exchanges the messages of a topic with a peer.
func (g *gossip) usesTopic(id peer.ID, name string) bool {
	if name != topicTransactions {
		return true
	}
	// Identify can time out on a slow link. Then acceptsCompact has found out whether the peer serves sync, as a node does.
	seemsNode := !g.n.isIdentified(id) && supports(g.n.host, id, syncProtocol)
	return !seemsNode && !supports(g.n.host, id, transactionsProtocol)
}

// ignoreOfferedTransactions removes the IHAVE of the topic. If a transaction came over a stream
// before the answer to IWANT, GossipSub would penalize the peer for a broken promise.
func ignoreOfferedTransactions(rpc *pubsub.RPC) {
	if c := rpc.Control; c != nil {
		c.Ihave = slices.DeleteFunc(c.Ihave, func(i *pb.ControlIHave) bool { return i.GetTopicID() == topicTransactions })
	}
}

// inTxMesh reports whether a peer gets transactions over the topic.
func (g *gossip) inTxMesh(id peer.ID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, in := g.txMesh[id]
	return in
}

// addTransaction adds a transaction of the topic to the pool, and sends it over the streams.
func (g *gossip) addTransaction(from peer.ID, m *pubsub.Message) error {
	n := g.n
	if n.reputation.Limits(from).Ignored.Tokens() < 1 {
		return chain.ErrPolicy
	}
	tx, err := n.rules.DecodeTransaction(m.GetData())
	if err != nil {
		return err
	}
	switch ready, err := n.pool.AddTransaction(gossipSource(from), tx); {
	case errors.Is(err, chain.ErrKnown):
		return err
	case err != nil:
		n.reputation.Limits(from).Ignored.Reserve()
		return err
	case !ready:
		return errNonceGap
	}
	n.txRelay.broadcast(from, tx)
	return nil
}

// queueForTopic hands transactions to publishTransactions, if a peer is on the topic.
func (g *gossip) queueForTopic(txs []*chain.Transaction) {
	g.mu.Lock()
	needed := len(g.txMesh) > 0
	g.mu.Unlock()
	if needed {
		g.count(topicTransactions, "unsent", "", g.txOutbox.add(txs))
	}
}

// publishTransactions publishes queued transactions until ctx ends.
func (g *gossip) publishTransactions(ctx context.Context) {
	for pace := rate.NewLimiter(topicRate, outboundQueue/4); ; {
		select {
		case <-g.txOutbox.filled:
		case <-ctx.Done():
			return
		}
		for txs := g.txOutbox.take(); len(txs) > 0; txs = g.txOutbox.take() {
			for _, tx := range txs {
				if pace.Wait(ctx) != nil {
					return
				}
				_ = g.transactions.Publish(ctx, tx.Raw(), pubsub.WithValidatorData(tx)) // fails only after the end
			}
		}
	}
}
