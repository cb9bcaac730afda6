package p2p

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/bitmap"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// Large blocks travel compact: without their transactions, which most peers have in their pools
// (protocol §8).

const (
	// maxOtherPeers is how many peers of the mesh are asked if the sender of a block does not
	// send its transactions.
	maxOtherPeers = 3
	// blockTxsTimeout is how long each of them may withhold its answer.
	blockTxsTimeout = 2 * time.Second
)

// rebuildBlock returns the block for which a compact one stands. It takes the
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
		if err != nil && ctx.Err() == nil && !errors.Is(err, downloads.ErrGaveWay) {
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
	request := blockTxsRequest{Block: b.Hash, Missing: bitmap.New(b.TxCount, missing), Type: "parts"}
	want := downloads.Want{Kind: downloads.Blocks, Peer: id, Keys: []chain.Hash{b.Hash}}
	want.IsVouchedFor = n.ledger.Final().Validators[b.Miner] > 0
	want.IsNeedless = func() bool { return n.has(b.Hash) }
	branch := downloads.Branch{Hashes: []chain.Hash{b.PrevHash, b.Hash}, Height: b.Height}
	want.IsRuledOut = func() bool { return branch.IsRuledOut(n.ledger) }
	// The block's size is unknown, so this is the share of a full one, which compression halves.
	want.HeadStart = int64(n.rules.Params.MaxBlockBytes / 2 * (b.TxCount - uint64(len(missing))) / b.TxCount)
	got := 0
	began := time.Now()
	var unpooled []*chain.Transaction
	err := n.client.download(ctx, want, nil, request, len(missing), func(line []byte) error {
		tx, err := n.rules.DecodeUnverified(line)
		if err != nil {
			return reputation.Errorf(reputation.ReasonBadAnswer, "transaction of block %s: %v", b.Hash, err) // which does not make the block invalid
		}
		b.Set(missing[got], tx)
		got++
		// A block that takes this long often comes too late. Its transactions must not cross the link again for the next one.
		unpooled = append(unpooled, tx)
		if time.Since(began) >= downloads.Trial {
			g.keepTransactions(id, unpooled)
			unpooled = nil
		}
		return nil
	})
	if err == nil && got < len(missing) {
		return fmt.Errorf("peer %s sent %d of %d transactions of block %s", id, got, len(missing), b.Hash)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, downloads.ErrGaveWay) {
		n.reputation.ReportFailure(id, reputation.ReasonOf(err), err)
	}
	return err
}

// keepTransactions adds transactions of a block to the pool. It does not relay them, because the peers are getting that block too.
func (g *gossip) keepTransactions(from peer.ID, txs []*chain.Transaction) {
	if g.n.rules.VerifyTransactions(txs) == nil { // Otherwise the check of the block finds who is to blame.
		g.n.pool.AddEach(gossipSource(from), txs) // What the pool refuses is still part of the block.
	}
}

// blockTxs returns the transactions of a block that a peer asks for, in their order. There are
// none if the block is not here.
func (g *gossip) blockTxs(r blockTxsRequest) (found [][]byte, err error) {
	raw, err := g.rawBlock(r.Block)
	if err != nil || raw == nil {
		return nil, err
	}
	_, txs, err := chain.SplitBlock(raw)
	if err != nil {
		return nil, err
	}
	for i, tx := range chain.RawTransactions(txs) {
		if r.Missing.Has(i) {
			found = append(found, tx)
		}
	}
	return found, nil
}
