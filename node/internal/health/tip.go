package health

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// checkTip fails if the chain does not grow any more. While the node catches up, its tip is old.
func checkTip(f *Facts) Check {
	age, stuckAfter := max(0, f.Tip.Age), StuckAfter(&f.Params)
	switch {
	case f.holds(condition.FutureTip):
		return f.reported(condition.FutureTip)
	case f.holds(condition.CatchingUp):
		return passed("tip", "%s old, and the node is catching up", age)
	case f.holds(condition.Outdated): // the check of finality says so
		return passed("tip", "%s old, and the node takes no newer blocks", age)
	}
	if f.Params.RetargetWindow == 0 && age > stuckAfter {
		// Its miners may wait for transactions, so only those show that it is stuck.
		if f.Tip.LongestWait == 0 {
			return passed("tip", "%s old, and no transaction is waiting", age)
		}
		if age-f.Tip.SavingTime <= stuckAfter {
			return passed("tip", "%s old, and records may be waiting for the record rate", age)
		}
		age = min(age, f.Tip.LongestWait)
	}
	if age <= stuckAfter {
		return passed("tip", "%s old", age)
	}
	cause, fix := whyNoBlocks(f)
	return failed(condition.NoNewBlocks, fix, "no new block for %s, but one is expected every %s: %s", age.Round(time.Second), f.Params.BlockInterval(), cause)
}

// whyNoBlocks says why a chain does not grow, as far as this node knows.
func whyNoBlocks(f *Facts) (cause, fix string) {
	m := &f.Mining
	switch {
	case f.Params.HasSchedule():
		return "no validator produces blocks, or this node does not receive them", "check that this node has peers, and that the validators run (lp2pnode validator list)"
	case f.holds(condition.PinSplit):
		return "the node refuses the blocks of peers that lack its pinned block", condition.PinSplit.Row().Fix
	case !m.On:
		return "nobody mines fast enough, or this node does not receive the blocks", "start mining on a node (lp2pnode --mine), and check that this one has peers"
	case m.PausedByUser:
		return "the user has paused this node's miner", "run lp2pnode miner resume, or check that another node mines and that this one has peers"
	case m.Paused != "":
		return "this node's miner is paused: " + m.Paused, "check that this node has peers; the miner resumes by itself when the reason for its pause is gone"
	case m.Hashrate == 0:
		return "this node has only just begun to mine", "wait for its first block"
	}
	cause = fmt.Sprintf("this node mines at %.0f hashes a second, so alone it needs about %s for the next block", m.Hashrate, m.ExpectedWait.Round(time.Second))
	if m.OwnLimit > 0 {
		return fmt.Sprintf("%s, and it has limited itself to %.0f hashes a second", cause, m.OwnLimit), LiftHashLimit
	}
	return cause, "wait, or add hash power: raise --max-hashrate if you have set it, raise --miner-threads, or start another miner"
}

// StartTime is how long a node may prepare before it mines, and take to find out whether other networks reach it.
const StartTime = time.Minute

// warnMining is only about proof of work, because a node that does not produce in turns may simply be no validator.
func warnMining(f *Facts) []Check {
	isPaused := f.Running && f.Mining.Paused != "" && !f.Mining.Resting
	hasReason := f.Has(condition.NotSynced) || f.Uptime < StartTime || f.Params.HasSchedule()
	if !isPaused || hasReason || f.Mining.PausedByUser {
		return nil
	}
	return []Check{failed(condition.MiningPaused, "", "paused: %s", f.Mining.Paused)}
}

// ExpectedWait returns after how long a miner can expect to have found one block, at most a century.
// It takes into account that the difficulty falls while no block is found.
func ExpectedWait(tip chain.State, hashrate float64, now time.Time) (wait time.Duration) {
	const century = 100 * 365 * 24 * time.Hour
	for blocks := 0.0; blocks < 1 && wait < century; {
		step := max(time.Second, wait/50)
		difficulty := tip.NextHeader("", "", uint64(now.Add(wait).UnixMilli())).Difficulty
		blocks += hashrate * step.Seconds() / float64(difficulty)
		wait += step
	}
	return wait
}
