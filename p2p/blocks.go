package p2p

import (
	"context"
	"errors"
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// Gossip carries compact blocks: blocks without their transactions, which most peers have in their
// pools (protocol §8).

const (
	// recentBlocks is how many blocks are kept for peers that lack transactions of them: a
	// node relays a block before it has stored it.
	recentBlocks = 4
	// maxOtherPeers is how many peers of the mesh are asked if the sender of a block does not
	// send its transactions.
	maxOtherPeers = 3
	// blockTxsTimeout is how long each of them may be silent.
	blockTxsTimeout = 2 * time.Second
)

// The stages of a block from gossip, for Config.Observe.
const (
	StageDecode   = "decode"   // how long decoding took, with proof of work, roots and fetching missing transactions
	StageReceived = "received" // from the block's timestamp until it was decoded
	StageAccepted = "accepted" // from the block's timestamp until it was relayed
)

// PublishBlock publishes a block that the ledger has accepted.
func (n *Network) PublishBlock(ctx context.Context, b *chain.Block) error {
	n.gossip.recent.Add(b.Hash, b.Raw())
	return n.gossip.blocks.Publish(ctx, b.Compact())
}

// checkBlock rebuilds and checks a block. After nil, GossipSub relays it, and addLoop adds it
// to the ledger.
func (g *gossip) checkBlock(ctx context.Context, from peer.ID, m *pubsub.Message) error {
	n, began := g.n, time.Now()
	compact, err := n.rules.DecodeCompactBlock(m.GetData())
	if err != nil {
		return reputation.DecodeError(m.GetData(), err)
	}
	if err = n.ledger.CheckHeader(&compact.Header); errors.Is(err, chain.ErrUnknownParent) {
		err = g.handleOrphan(ctx, from, &compact.Header)
	}
	if err != nil {
		return err
	}
	b, err := g.rebuildBlock(ctx, from, compact)
	if err != nil {
		return err
	}
	decode, age := time.Since(began), n.cfg.Now().Sub(time.UnixMilli(int64(b.Timestamp)))
	n.cfg.Observe(StageDecode, decode)
	n.cfg.Observe(StageReceived, age)
	n.log.Debug("block received", "height", b.Height, "hash", b.Hash, "peer", from,
		"bytes", len(b.Raw()), "since_timestamp", age, "decode", decode)
	if err = n.ledger.CheckBlock(gossipSource(from), b); err != nil {
		return err
	}
	m.ValidatorData = b
	g.recent.Add(b.Hash, b.Raw())
	age = n.cfg.Now().Sub(time.UnixMilli(int64(b.Timestamp)))
	n.cfg.Observe(StageAccepted, age)
	n.log.Debug("block relayed", "height", b.Height, "hash", b.Hash, "since_timestamp", age)
	return nil
}

// addLoop adds the blocks to the ledger that gossip has relayed.
func (g *gossip) addLoop(ctx context.Context) {
	for {
		m, err := g.relayed.Next(ctx)
		if err != nil {
			return
		}
		b, ok := m.ValidatorData.(*chain.Block)
		if !ok {
			continue // this node has published it
		}
		err = g.addBlock(gossipSource(m.ReceivedFrom), b)
		if errors.Is(err, chain.ErrUnknownParent) {
			g.n.refreshStatus(m.ReceivedFrom, b.Height) // the parent found the queue full
		}
	}
}

// addBlock adds a block that was checked. No peer is to blame if that fails.
func (g *gossip) addBlock(src chain.Source, b *chain.Block) error {
	err := g.n.safely(func() error {
		_, err := g.n.ledger.AddBlocks(src, b)
		return err
	})
	if ruleOf(err) == ruleInternal && !errors.Is(err, errPanic) {
		g.n.log.Error("cannot add a block", "height", b.Height, "hash", b.Hash, "error", err)
	}
	return err
}

// publishLoop adds and publishes blocks that came too early when they are due, and
// publishes transactions that waited for an earlier one. Other nodes do not send them
// again, because they did so before.
func (g *gossip) publishLoop(ctx context.Context) {
	n := g.n
	for ctx.Err() == nil {
		changed := n.ledger.Changed()
		b, src, next := n.ledger.DueBlock()
		if b != nil {
			if n.ledger.CheckBlock(src, b) == nil && g.addBlock(src, b) == nil {
				if err := n.PublishBlock(ctx, b); err != nil && ctx.Err() == nil {
					n.log.Error("cannot publish a block", "height", b.Height, "hash", b.Hash, "error", err)
				}
			}
			continue
		}
		for _, tx := range n.pool.UnblockedTransactions() {
			n.PublishTransaction(tx)
		}
		var due <-chan time.Time
		if !next.IsZero() {
			due = time.After(max(next.Sub(n.cfg.Now()), 10*time.Millisecond))
		}
		select {
		case <-changed:
		case <-due:
		case <-ctx.Done():
		}
	}
}

// rebuildBlock returns the block for which a message of the topic blocks stands. It takes the
// transactions from the pool, and fetches those that are missing.
func (g *gossip) rebuildBlock(ctx context.Context, from peer.ID, compact *chain.CompactBlock) (*chain.Block, error) {
	n := g.n
	if err := n.pool.FillBlock(compact); err != nil {
		return nil, err
	}
	// The sender may answer slowly on purpose. Then sync fetches the block from another peer.
	defer time.AfterFunc(blockTxsTimeout, n.RefreshStatuses).Stop()
	others := without(n.Mesh(), from)
	err := g.fetchBlockTxs(ctx, from, compact)
	for _, id := range others[:min(len(others), maxOtherPeers)] {
		if err != nil && ctx.Err() == nil {
			err = g.fetchBlockTxs(ctx, id, compact)
		}
	}
	if err == nil {
		b, invalid := n.rules.RebuildBlock(compact)
		if ruleOf(invalid) != string(chain.RuleTxRoot) {
			return b, invalid
		}
		// Another transaction of the pool may have the same short id. If all of them come from
		// the sender and the block is still not valid, the sender is to blame.
		compact.Clear()
		if err = g.fetchBlockTxs(ctx, from, compact); err == nil {
			return n.rules.RebuildBlock(compact)
		}
	}
	n.RefreshStatuses() // a status wakes sync, which fetches the block
	return nil, fmt.Errorf("%w: %v", errNotRebuilt, err)
}

// fetchBlockTxs fetches the missing transactions of a block from a peer, and reports the peer if
// it fails. Those that arrive before a failure stay.
func (g *gossip) fetchBlockTxs(ctx context.Context, id peer.ID, b *chain.CompactBlock) error {
	n, missing := g.n, b.Missing()
	if len(missing) == 0 {
		return nil
	}
	request := blockTxsRequest{Block: b.Hash, Missing: newBitmap(b.TxCount, missing), Type: "parts"}
	got := 0
	err := n.client.ask(ctx, id, nil, request, len(missing), func(line []byte) error {
		tx, err := n.rules.DecodeUnverified(line)
		if err != nil {
			return reputation.Errorf(reputation.ReasonBadAnswer, "transaction of block %s: %v", b.Hash, err) // which does not make the block invalid
		}
		b.Set(missing[got], tx)
		got++
		return nil
	})
	if err == nil && got < len(missing) {
		return fmt.Errorf("peer %s sent %d of %d transactions of block %s", id, got, len(missing), b.Hash)
	}
	if err != nil && ctx.Err() == nil {
		n.reputation.ReportFailure(id, reputation.ReasonOf(err), err)
	}
	return err
}

// blockTxs returns the transactions of a block that a peer asks for, in their order. There are
// none if the block is not here.
func (g *gossip) blockTxs(r blockTxsRequest) (found [][]byte, err error) {
	raw, ok := g.recent.Get(r.Block)
	if !ok {
		if raw, err = storedBlock(g.n.ledger, r.Block); err != nil || raw == nil {
			return nil, err
		}
	}
	_, txs, err := chain.SplitBlock(raw)
	if err != nil {
		return nil, err
	}
	for i, tx := range chain.RawTransactions(txs) {
		if r.Missing.has(i) {
			found = append(found, tx)
		}
	}
	return found, nil
}
