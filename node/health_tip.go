package node

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// checkTip fails if the chain does not grow any more. While the node catches up, its tip is old.
func checkTip(n *Node) Check {
	if future := futureTip(n); future != "" {
		return failed("tip", "", "%s", future).withCode("future_tip")
	}
	age := max(0, n.TipAge())
	if n.net.Sync().MustCatchUp() {
		return passed("tip", "%s old, and the node is catching up", age)
	}
	if n.needsUpgrade() != "" { // the check of finality says so
		return passed("tip", "%s old, and the node takes no newer blocks", age)
	}
	params := n.cfg.rules.Params
	if params.RetargetWindow == 0 && age > n.cfg.stuckAfter() {
		// Its miners may wait for transactions, so only those show that it is stuck.
		waiting := longestWait(n)
		if waiting == 0 {
			return passed("tip", "%s old, and no transaction is waiting", age)
		}
		if age-savingTime(n) <= n.cfg.stuckAfter() {
			return passed("tip", "%s old, and records may be waiting for the record rate", age)
		}
		age = min(age, waiting)
	}
	if age > n.cfg.stuckAfter() {
		age = age.Round(time.Second)
		if params.ByTurns() {
			return failed("tip", "check that this node has peers, and that the validators run (lp2pnode validator list)", "no new block for %s, but one is expected every %s: no validator produces blocks, or this node does not receive them", age, params.BlockInterval()).withCode("no_blocks")
		}
		cause, fix := whyNotMined(n)
		return failed("tip", fix, "no new block for %s, but one is expected every %s: %s", age, params.BlockInterval(), cause).withCode("no_blocks")
	}
	return passed("tip", "%s old", age)
}

// whyNotMined says why a chain with proof of work does not grow, as far as this node knows.
func whyNotMined(n *Node) (cause, fix string) {
	if n.miner == nil {
		return "nobody mines fast enough, or this node does not receive the blocks", "start mining on a node (lp2pnode --mine), and check that this one has peers"
	}
	state, rate := n.miner.State(), n.miner.Hashrate()
	switch {
	case !state.Mining && state.Reason != "":
		return "this node's miner is paused: " + state.Reason, "see lp2pnode doctor for the cause, and check that this node has peers"
	case rate == 0:
		return "this node has only just begun to mine", "wait for its first block"
	}
	wait := expectedWait(n.ledger.Tip(), rate, n.cfg.Now())
	cause = fmt.Sprintf("this node mines at %.0f hashes a second, so alone it needs about %s for the next block", rate, wait.Round(time.Second))
	return cause, "wait, or add hash power: raise --max-hashrate if you have set it, raise --miner-threads, or start another miner"
}

// expectedWait returns after how long a miner can expect to have found one block, at most a century.
// It takes into account that the difficulty falls while no block is found.
func expectedWait(tip chain.State, hashrate float64, now time.Time) (wait time.Duration) {
	const century = 100 * 365 * 24 * time.Hour
	for blocks := 0.0; blocks < 1 && wait < century; {
		step := max(time.Second, wait/50)
		difficulty := tip.NextHeader("", "", uint64(now.Add(wait).UnixMilli())).Difficulty
		blocks += hashrate * step.Seconds() / float64(difficulty)
		wait += step
	}
	return wait
}

// stuckAfter is the age at which a tip counts as stuck.
func (s *settings) stuckAfter() time.Duration {
	return max(stuckIntervals*s.Params.BlockInterval(), minStuckAge)
}

// TipAge returns the time since the tip's timestamp, to the millisecond. It is negative
// if the timestamp is ahead of this clock. At genesis it is the time since the node was
// opened.
func (n *Node) TipAge() time.Duration {
	tip := n.ledger.Tip().Tip
	since := time.UnixMilli(int64(tip.Timestamp))
	if tip.Height == 0 && since.Before(n.started) {
		since = n.started
	}
	return n.cfg.Now().Sub(since).Round(time.Millisecond)
}

// longestWait returns how long the oldest transaction that can be mined has waited, or
// 0 if there is none.
func longestWait(n *Node) time.Duration {
	var longest time.Duration
	for _, e := range n.ledger.Pool().Entries(maxWaiting) {
		if !e.Waiting {
			longest = max(longest, n.cfg.Now().Sub(e.Seen), time.Millisecond)
		}
	}
	return longest.Round(time.Millisecond)
}

// savingTime returns how long after a block Config.RecordRate can hold back the waiting records, in
// whole seconds.
func savingTime(n *Node) time.Duration {
	if n.cfg.Params.Organisations == nil {
		return 0
	}
	_, rate, err := n.ledger.FreeBudget()
	if err != nil {
		return 0 // the check of the store reports it
	}
	largest := 0
	for _, e := range n.ledger.Pool().Entries(maxWaiting) {
		if !e.Waiting {
			largest = max(largest, len(e.Transaction.Raw()))
		}
	}
	return time.Duration(uint64(largest)/rate) * time.Second
}

// checkClock fails if the configured peers agree that this clock is wrong. What other
// peers say is in the detail.
func checkClock(c Clock) Check {
	switch {
	case c.Wrong:
		return failed("clock", "set this machine's clock (timedatectl set-ntp true)", "%s", c.Warning).withCode("clock_wrong")
	case c.Warning != "":
		return passed("clock", "%s", c.Warning)
	case c.Peers == 0:
		return passed("clock", "no peer to compare it with")
	}
	return passed("clock", "%s off the median of %d peers", -c.Offset.Round(time.Millisecond), c.Peers)
}
