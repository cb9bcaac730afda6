package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/miner"
)

// maxDemandDifficulty is the highest difficulty at which MineOnDemand makes a block. Its proof of work then takes less time
// than a request for a template does.
const maxDemandDifficulty = 1000

// Demand is a request for blocks that the node mines at once.
type Demand struct {
	Parent chain.Hash // has to be the tip
	Miner  chain.Address
	Data   string
	Count  int    // the most blocks to mine, at least 1
	Key    string // tells this request from an equal one of another caller
}

// demands lets one Demand run at a time, and remembers the last one that has added blocks.
type demands struct {
	mu     sync.Mutex
	last   Demand         // guarded by mu
	blocks []*chain.Block // guarded by mu; that last has added
}

// MineOnDemand extends the tip by a block with the waiting transactions, or else by several empty blocks, and returns them
// once they are on disk, which takes one sync. It may mine fewer than d.Count, and mines none where the caller has to
// mine a template instead: at a difficulty above 1,000, under a limit of the hash rate on a chain that retargets, and if
// the ledger refuses the first block. The caller checks NoExternalMining first.
//
// Repeating a Demand adds nothing. The last one returns its blocks again, and an earlier one fails with
// ledger.ErrNotTip, like any whose parent is not the tip. The other errors are those of ledger.ExternalTemplate and AddBlocks.
func (n *Node) MineOnDemand(ctx context.Context, d Demand) ([]*chain.Block, error) {
	n.demands.mu.Lock()
	defer n.demands.mu.Unlock()
	if earlier := n.demands.blocks; len(earlier) > 0 && d == n.demands.last {
		isBest, err := n.store.OnBestChain(earlier[len(earlier)-1].Cursor())
		if err != nil || isBest {
			return slices.Clone(earlier), err
		}
	}
	parent := n.ledger.Tip()
	if parent.Tip.Hash != d.Parent {
		return nil, ledger.ErrNotTip
	}
	if n.cfg.Params.RetargetWindow != 0 && n.MaxHashrate() > 0 {
		return nil, nil
	}
	count, err := n.net.AwaitBurst(ctx, d.Count)
	if err != nil {
		return nil, err
	}
	if !n.awaitClock(ctx, &parent.Tip, count) {
		return nil, ctx.Err()
	}
	blocks, err := n.sealOnDemand(ctx, parent, d, count)
	if err != nil || len(blocks) == 0 {
		return nil, err
	}
	added, err := n.ledger.ExtendTip(chain.Source{Origin: chain.FromAPI}, blocks...)
	if added == 0 {
		return nil, unlessRefusal(err)
	}
	// If a later block was refused, the next Demand meets the same cause at its first block.
	n.demands.last = d
	n.demands.blocks = blocks[:added]
	if err := n.net.PublishBurst(context.WithoutCancel(ctx), blocks[:added]); err != nil { // even if the caller has left
		return nil, err
	}
	return slices.Clone(blocks[:added]), nil
}

// unlessRefusal returns nil for an error that is about a block, which a submission of that block explains better.
func unlessRefusal(err error) error {
	refusals := []error{chain.ErrInvalid, chain.ErrInvalidState, chain.ErrPolicy, chain.ErrFuture}
	if slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) }) {
		return nil
	}
	return err
}

// awaitClock keeps quick blocks, each of which needs a millisecond of its own, from running far ahead of the clock. They
// may use half of what the protocol allows, and leave the rest to the clocks of the peers. If the tip is further ahead
// already, the new blocks only keep its distance. It reports false if ctx has ended.
func (n *Node) awaitClock(ctx context.Context, tip *chain.Header, count int) bool {
	span := time.Duration(count) * time.Millisecond
	due := time.UnixMilli(int64(tip.Timestamp)).Add(span - n.cfg.maxAhead()/2)
	wait := min(due.Sub(n.cfg.Now()), span)
	return wait <= 0 || waits.Sleep(ctx, wait)
}

// sealOnDemand mines at most count blocks. It stops after one with transactions, because more of those may be waiting.
func (n *Node) sealOnDemand(ctx context.Context, state chain.State, d Demand, count int) ([]*chain.Block, error) {
	template, err := n.ledger.ExternalTemplate(d.Miner, d.Data)
	if err != nil {
		return nil, err
	}
	if template.PrevHash != d.Parent {
		return nil, ledger.ErrNotTip
	}
	if len(template.Transactions) > 0 {
		count = 1
	}
	cpu := miner.NewCPU(1, 0)
	var blocks []*chain.Block
	for h := template.Header; len(blocks) < count && h.Difficulty <= maxDemandDifficulty; {
		sealed, err := cpu.Seal(ctx, h)
		if err != nil {
			return nil, err
		}
		b, err := n.ledger.Transactions().DecodeBlock(chain.NewBlock(sealed, template.Transactions).Raw())
		if err != nil {
			return nil, err
		}
		blocks = append(blocks, b)
		state = state.Extend(&sealed)
		h = state.NextHeader(d.Miner, d.Data, max(uint64(n.cfg.Now().UnixMilli()), sealed.Timestamp+1))
	}
	return blocks, nil
}
