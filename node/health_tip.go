package node

import "time"

// checkTip fails if the chain does not grow any more. While the node catches up, its tip is old.
func checkTip(n *Node) Check {
	if future := futureTip(n); future != "" {
		return failed("tip", "", "%s", future).withCode("future_tip")
	}
	age := max(0, n.TipAge())
	if n.net.Sync().MustCatchUp() {
		return passed("tip", "%s old, and the node is catching up", age)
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
		return failed("tip", "start mining on a node (lp2pnode --mine), and check that this one has peers", "no new block for %s, but one is expected every %s: nobody mines, or this node does not receive the blocks", age, params.BlockInterval()).withCode("no_blocks")
	}
	return passed("tip", "%s old", age)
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
