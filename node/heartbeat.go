package node

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// heartbeatEvery is how long a validator may go without a vote before it makes a block.
	heartbeatEvery = 5 * time.Minute
	// secondHeartbeat follows a start, if the validator still has not voted. It is longer than maxSlotLag,
	// because a validator that has lost its votes needs a block that is newer than its start (protocol §12.4).
	secondHeartbeat = 5 * time.Second
)

// heartbeat gives the validators of an idle chain a block to vote on. Their votes show which of
// them work. Only the miner's goroutine uses it.
type heartbeat struct {
	node *Node
	hold *holdback
	next time.Time // no block is due before it
}

// needsBlock reports whether the miner has to make a block, even one without transactions.
func (h *heartbeat) needsBlock() bool {
	return h.node.ledger.NeedsBlock() || h.roundsWait() || h.isDue()
}

// roundsWait reports whether the validators skip rounds because they have no block. One vote for a
// block that the others lack starts that, and only a decision ends it.
func (h *heartbeat) roundsWait() bool {
	if h.node.finalizer == nil {
		return false
	}
	state := h.node.finalizer.State()
	return state.Round > 0 && h.node.ledger.Tip().Tip.Height == state.Final.Height
}

func (h *heartbeat) isDue() bool {
	n := h.node
	now := n.cfg.Now()
	if n.finalizer == nil || now.Before(h.next) {
		return false
	}
	state := n.finalizer.State()
	if next := state.LastVote[n.key.address].Add(heartbeatEvery); now.Before(next) {
		h.next = next
		return false
	}
	idle := n.ledger.Tip().Tip.Height == state.Final.Height
	return idle && state.Final.Validators[n.key.address] > 0 && (state.Silent != "" || n.cfg.MineHeartbeat && h.hold.heartbeat() == nil)
}

// submit submits a block of the miner. A validator that cannot vote on it does not make the next
// one at once.
func (h *heartbeat) submit(ctx context.Context, b *chain.Block) error {
	now := h.node.cfg.Now()
	if h.next = h.node.started.Add(secondHeartbeat); !now.Before(h.next) {
		h.next = now.Add(heartbeatEvery)
	}
	return h.node.submitProduced(ctx, b)
}
