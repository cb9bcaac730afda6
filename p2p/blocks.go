package p2p

import (
	"context"
	"errors"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// recentBlocks is how many blocks are kept for peers that lack transactions of them: a
// node relays a block before it has stored it.
const recentBlocks = 8

// The stages of a block from gossip, for Config.Observe.
const (
	StageDecode   = "decode"   // how long decoding took, with proof of work, roots and fetching missing transactions
	StageReceived = "received" // from the block's timestamp until it was decoded
	StageAccepted = "accepted" // from the block's timestamp until it was relayed
)

// PublishBlock publishes a block that the ledger has accepted.
func (n *Network) PublishBlock(ctx context.Context, b *chain.Block) error {
	return n.gossip.publishOwn(ctx, n.gossip.blocks, n.gossip.prepareBlock(b, ""))
}

// prepareBlock returns the message for a block, and keeps what peers may ask about it.
func (g *gossip) prepareBlock(b *chain.Block, from peer.ID) []byte {
	message := b.Raw()
	if formFor(b) == compactForm {
		message = b.Compact()
	}
	g.recent.Add(b.Hash, b.Raw())
	g.translator.add(message, b, from)
	return message
}

// checkedBlock is a block from a peer that can be relayed. GossipSub keeps it for seconds with its
// message, so addLoop takes the block out.
type checkedBlock struct {
	*chain.Block
	from peer.ID
}

// relayBlock returns the verdict on a valid message. If its form does not fit the block's size,
// the node relays the other form in its place.
func (g *gossip) relayBlock(ctx context.Context, message []byte, b *checkedBlock) pubsub.ValidationResult {
	if formOf(message) != formFor(b.Block) {
		_ = g.blocks.Publish(ctx, g.prepareBlock(b.Block, b.from), pubsub.WithValidatorData(b)) // fails only after the end
		return pubsub.ValidationIgnore
	}
	g.recent.Add(b.Hash, b.Raw())
	g.translator.add(message, b.Block, b.from)
	return pubsub.ValidationAccept
}

// decodedBlock is a message of the topic blocks, which has one of two forms.
type decodedBlock struct {
	header  *chain.Header
	whole   *chain.Block        // or nil
	compact *chain.CompactBlock // or nil
}

// decodeBlock applies the rules that need nothing but the message, such as the proof of work.
func (g *gossip) decodeBlock(message []byte) (decodedBlock, error) {
	if formOf(message) == wholeForm {
		b, err := g.n.pool.DecodeBlock(message)
		if err != nil {
			return decodedBlock{}, reputation.DecodeError(message, err)
		}
		return decodedBlock{header: &b.Header, whole: b}, nil
	}
	compact, err := g.n.rules.DecodeCompactBlock(message)
	if err != nil {
		return decodedBlock{}, reputation.DecodeError(message, err)
	}
	return decodedBlock{header: &compact.Header, compact: compact}, nil
}

func (g *gossip) checkHeader(ctx context.Context, from peer.ID, h *chain.Header) error {
	err := g.checkHeaderAfterParent(ctx, h)
	if errors.Is(err, chain.ErrUnknownParent) {
		return g.handleOrphan(ctx, from, h)
	}
	return err
}

// observeReceived reports how long a block took to arrive and to be decoded.
func (g *gossip) observeReceived(b *chain.Block, from peer.ID, decode time.Duration) {
	age := g.ageOf(b)
	g.n.cfg.Observe(StageDecode, decode)
	g.n.cfg.Observe(StageReceived, age)
	g.n.log.Debug("block received", "height", b.Height, "hash", b.Hash, "peer", from,
		"bytes", len(b.Raw()), "since_timestamp", age, "decode", decode)
}

// observeAccepted reports how long a block took until it could be relayed.
func (g *gossip) observeAccepted(b *chain.Block) {
	age := g.ageOf(b)
	g.n.cfg.Observe(StageAccepted, age)
	g.n.log.Debug("block relayed", "height", b.Height, "hash", b.Hash, "since_timestamp", age)
}

func (g *gossip) ageOf(b *chain.Block) time.Duration {
	return g.n.cfg.Now().Sub(time.UnixMilli(int64(b.Timestamp)))
}

// keepIfOvertaken keeps a block that arrived so slowly that the node's own chain has moved on, and the ledger has
// refused it. A download that waits for the block can still use it.
func (g *gossip) keepIfOvertaken(b *chain.Block, refusal error, took time.Duration) {
	if errors.Is(refusal, chain.ErrPolicy) && took >= downloads.Trial && g.n.rules.VerifyTransactions(b.Transactions) == nil {
		g.recent.Add(b.Hash, b.Raw())
	}
}

// addLoop adds the blocks to the ledger that gossip has relayed.
func (g *gossip) addLoop(ctx context.Context) {
	var next checkedBlock // came while the loop waited for the other half of a pair
	for {
		b := next
		if b.Block == nil {
			b = g.nextRelayed(ctx)
		}
		if b.Block == nil {
			return
		}
		var blocks []*chain.Block
		blocks, next = g.withOtherHalf(ctx, b.Block)
		added, err := g.addBlocks(gossipSource(b.from), blocks...)
		for range blocks[added:] {
			g.countDroppedBlock(ruleOf(err), true)
		}
		if errors.Is(err, chain.ErrUnknownParent) {
			g.n.refreshStatus(b.from, b.Height) // the parent found the queue full
		}
	}
}

// nextRelayed returns the next block of a peer that gossip has relayed, or the zero value when ctx ends.
func (g *gossip) nextRelayed(ctx context.Context) checkedBlock {
	for {
		m, err := g.relayed.Next(ctx)
		if err != nil {
			return checkedBlock{}
		}
		if checked, ok := m.ValidatorData.(*checkedBlock); ok { // otherwise this node has published it
			b := *checked
			checked.Block = nil
			return b
		}
	}
}

// addBlock adds a block that was checked. No peer is to blame if that fails.
func (g *gossip) addBlock(src chain.Source, b *chain.Block) error {
	_, err := g.addBlocks(src, b)
	return err
}

// addBlocks is addBlock for one block or the two of a pair. It returns how many of them are stored.
func (g *gossip) addBlocks(src chain.Source, blocks ...*chain.Block) (added int, _ error) {
	err := g.safelyAdd(blocks[0], func() (err error) {
		added, err = g.n.ledger.AddBlocks(src, blocks...)
		return err
	})
	return added, err
}

// safelyAdd calls add, which adds a block to the ledger. It turns a panic into an error, and logs this node's own faults.
func (g *gossip) safelyAdd(b *chain.Block, add func() error) error {
	err := g.n.safely(add)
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
				if err := g.blocks.Publish(ctx, g.prepareBlock(b, "")); err != nil && ctx.Err() == nil {
					n.log.Error("cannot publish a block", "height", b.Height, "hash", b.Hash, "error", err)
				}
			}
			continue
		}
		reverted, others := n.pool.TakeUnblocked()
		n.txRelay.republish(reverted)
		for _, tx := range others {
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

// rawBlock returns the bytes of a block that was relayed or stored, or nil.
func (g *gossip) rawBlock(hash chain.Hash) ([]byte, error) {
	if raw, ok := g.recent.Get(hash); ok {
		return raw, nil
	}
	return storedBlock(g.n.ledger, hash)
}
