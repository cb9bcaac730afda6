package node

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/internal/recovery"
)

// worthWaiting is how far ahead final blocks may be for waiting to be quicker than a recovery.
const worthWaiting = 10 * time.Minute

// futureTip returns what to do if the tip is too far ahead of this clock, or "". Only a node
// that starts before the genesis time, or whose clock was set back, has such a tip.
func futureTip(n *Node) string {
	if waiting := beforeGenesis(n); waiting != "" {
		return waiting
	}
	due, next, err := n.ledger.FutureBlocks().LastDueBlock()
	if err != nil || next == nil {
		return "" // the ledger returns the same error when the miner asks for a template
	}
	return fmt.Sprintf("block %d has the timestamp %s, which is ahead of this clock, so no other node accepts a block on it. "+
		"Compare this clock with a watch. If it is wrong, correct it. If it is right%s",
		next.Height, recovery.TimeText(time.UnixMilli(int64(next.Timestamp))), futureAdvice(n, due.Height))
}

// futureAdvice says what works if the blocks above a height were made by a wrong clock.
func futureAdvice(n *Node, due uint64) string {
	final, dir := n.ledger.Final(), ""
	if n.cfg.DataDir != "" {
		dir = " --data-dir " + input.Quote(n.cfg.DataDir)
	}
	for _, r := range n.cfg.rules.Recoveries {
		if r.Seq > final.Seq {
			return fmt.Sprintf(", stop the node and adopt the file of recovery %s again, because that was not finished (docs/recovery.md)", r.Hash())
		}
	}
	if final.Height <= due {
		return fmt.Sprintf(" and the node does not go back to block %d by itself within a minute, stop it, run lp2pnode chain rollback %[1]d%s and start it again", due, dir)
	}
	last := time.UnixMilli(int64(n.ledger.Tip().Tip.Timestamp))
	wait := ", the chain goes on by itself at " + recovery.TimeText(last)
	switch {
	case last.Sub(n.cfg.Now()) <= worthWaiting:
		return wait
	case n.cfg.Params.ByTurns() && final.Validators[n.key.address] == 0:
		return wait + ". The block is final, so only a recovery is quicker: ask the operator of a validator for its file (docs/recovery.md)"
	}
	return fmt.Sprintf("%s. The block is final, so only a recovery is quicker, for which all operators need the same file (docs/recovery.md). "+
		"To make it, stop the node and run lp2pnode validator recover --clock --out recovery-%d.jsonl%s", wait, final.Height, dir)
}
