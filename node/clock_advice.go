package node

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/recovery"
	"github.com/lp2pnode/lp2pnode/internal/input"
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
		next.Height, recovery.TimeText(time.UnixMilli(int64(next.Timestamp))), futureAdvice(n, &due))
}

// futureAdvice says what works if the blocks after due were made by a wrong clock.
func futureAdvice(n *Node, due *chain.Header) string {
	final, dir := n.ledger.Final(), ""
	if n.cfg.DataDir != "" {
		dir = " --data-dir " + input.Quote(n.cfg.DataDir)
	}
	for _, r := range n.cfg.rules.Recoveries {
		if r.Seq > final.Seq {
			return fmt.Sprintf(", stop the node and adopt the file of recovery %s again, because that was not finished (lp2pnode help recovery)", r.Hash())
		}
	}
	if final.Height <= due.Height {
		return fmt.Sprintf(" and the node does not go back to block %d by itself within a minute, stop it, run lp2pnode chain rollback %[1]d%s and start it again", due.Height, dir)
	}
	tip, params := n.ledger.Tip().Tip, &n.cfg.Params
	last, ready := time.UnixMilli(int64(tip.Timestamp)), n.cfg.Now()
	wait := ", the chain goes on by itself at " + recovery.TimeText(last)
	validators := validatorsAt(n, due.Height)
	makes := !params.HasSchedule() || validators[n.key.address] > 0
	if makes && params.HasSchedule() {
		slots := tip.Height - due.Height
		if n.ledger.RulesVersion() == chain.PairRules { // Each slot then has room for two blocks.
			slots = (slots + 1) / 2
		}
		if remade := recovery.SlotsUntil(params, validators, n.key.address, time.UnixMilli(int64(due.Timestamp)), slots); remade.After(ready) {
			ready = remade
		}
	}
	switch {
	case last.Sub(ready) <= worthWaiting:
		return wait
	case !makes:
		return fmt.Sprintf("%s. The block is final, so only a recovery is quicker: ask for the file of an operator whose node was a validator at block %d (lp2pnode help recovery)", wait, due.Height)
	}
	return fmt.Sprintf("%s. The block is final, so only a recovery is quicker. Only one operator makes its file, and all adopt that one (lp2pnode help recovery). "+
		"To make it, stop the node and run lp2pnode validator recover --clock --out recovery-%d.jsonl%s", wait, final.Height, dir)
}

// validatorsAt returns the validators after the last handover up to a height.
func validatorsAt(n *Node, height uint64) chain.Validators {
	for from := n.ledger.Final().Seq + 1; ; {
		start, err := n.store.Finality().ProofStart(from)
		if err != nil || start.Seq == 0 {
			return n.cfg.Params.Validators // the check of the store reports an error
		}
		if h, err := n.store.Finality().Handovers(start.Seq, 1); err != nil || len(h) == 0 || h[0].Block().Height <= height {
			return start.Validators
		}
		from = start.Seq
	}
}
