package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/clockpath"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// Clock compares a node's clock with those of its peers. It converts to node.Clock.
type Clock struct {
	Offset  time.Duration
	Peers   int
	Warning string
	Wrong   bool
}

// PeerClock is the clock of one peer.
type PeerClock struct {
	Address    chain.Address
	Ahead      time.Duration // of this node's clock
	Configured bool          // the operator has named the peer
}

// ClockTolerance returns how far the clocks of peers may differ before one of them counts as wrong.
func ClockTolerance(p *chain.Params) time.Duration {
	return max(time.Duration(p.MaxAheadMS())*time.Millisecond, clockpath.MaxLag)
}

// CompareClocks compares this clock with those of the peers (protocol §7). An identity costs nothing, so only
// configured peers can call this clock wrong. This clock has a vote too, so one configured peer alone cannot.
func CompareClocks(peers []PeerClock, validators chain.Validators, tolerance time.Duration) Clock {
	confirmed := isConfirmed(peers, validators, tolerance)
	var all []time.Duration
	votes := []time.Duration{0}
	for _, p := range peers {
		all = append(all, p.Ahead)
		if p.Configured && !confirmed {
			votes = append(votes, p.Ahead)
		}
	}
	c := Clock{Offset: p2p.MedianOffset(all), Peers: len(all)}
	vote := p2p.MedianOffset(votes)
	c.Wrong = vote.Abs() > tolerance
	if !c.Wrong {
		vote = c.Offset
	}
	if vote.Abs() <= tolerance/2 {
		return c
	}
	var others []chain.Address
	for _, p := range peers {
		differs := p.Ahead.Abs() > tolerance/2 && (p.Ahead > 0) == (vote > 0)
		if differs && (!c.Wrong || p.Configured) {
			others = append(others, p.Address)
		}
	}
	side, unit := "behind", time.Second
	if vote < 0 {
		side = "ahead of"
	}
	switch { // so that the warning stays the same
	case vote.Abs() >= 10*time.Minute:
		unit = time.Minute
	case vote.Abs() < 2*time.Second: // where validators take turns
		unit = 100 * time.Millisecond
	}
	c.Warning = fmt.Sprintf("this clock is %s %s %s; compare it with a watch and correct the one that is wrong",
		vote.Abs().Round(unit), side, clocksOf(others))
	return c
}

// isConfirmed reports whether other validators with more than a third of the power agree with this clock. One of them
// is honest, so faulty bootstrap peers cannot stop the node by calling its clock wrong.
func isConfirmed(peers []PeerClock, validators chain.Validators, tolerance time.Duration) bool {
	var power uint64
	for _, p := range peers {
		if p.Ahead.Abs() <= tolerance {
			power += validators[p.Address]
		}
	}
	return power > validators.Total()/3
}

// clocksOf names the first few of some peers.
func clocksOf(ids []chain.Address) string {
	const most = 3
	slices.Sort(ids)
	names := join(ids[:min(most, len(ids))])
	switch {
	case len(ids) == 1:
		return "the clock of peer " + names
	case len(ids) > most:
		names += fmt.Sprintf(" and %d more", len(ids)-most)
	}
	return fmt.Sprintf("the clocks of %d peers (%s)", len(ids), names)
}

// checkClock has what the peers say in its detail. It fails only by the probe of condition.ClockWrong.
func checkClock(f *Facts) Check {
	switch c := &f.Clock; {
	case c.Warning != "":
		return passed("clock", "%s", c.Warning)
	case c.Peers == 0:
		return passed("clock", "no peer to compare it with")
	case c.Peers == 1:
		return passed("clock", "%s off the clock of 1 peer", -c.Offset.Round(time.Millisecond))
	default:
		return passed("clock", "%s off the median of %d peers", -c.Offset.Round(time.Millisecond), c.Peers)
	}
}
