package sim

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// Attack is the measured effect of bad peers.
type Attack struct {
	Name       string
	Nodes, Bad int
	Duration   time.Duration
	Blocks     uint64        // added to the best chain
	Forked     int           // blocks of the first node outside the best chain
	OneTip     time.Duration // longest wait for one tip, ties included
	Memory     int64         // largest growth of a node's memory, in bytes
	Sent       float64       // bytes per second and node
	JoinTime   time.Duration // how long a node that joined at the end took to sync
	Refused    uint64        // gossip messages that nodes ignored or rejected
	OverRate   uint64        // part of Refused: messages over a peer's rate limit
	Found      int           // bad peers for which a node recorded a failure
	Banned     int           // bad peers that a node has banned
	Blamed     []string      // nodes for which another node recorded a failure
	Lost       []string      // nodes without a connection to a node of their bootstrap list
}

// failureInterval is how often Attack collects recorded failures. Nodes remember them longer.
const failureInterval = 5 * time.Second

// Attack sleeps for a number of pauses and measures the effect of the attack. After each
// pause, all nodes must have one tip within the given time.
func (s *Sim) Attack(pauses int, pause, within time.Duration) Attack {
	s.t.Helper()
	a := Attack{Nodes: len(s.Nodes), Bad: len(s.Bad), Duration: time.Duration(pauses) * pause}
	if len(s.Bad) > 0 {
		a.Name = s.Bad[0].behaviour.Name
	}
	memory, height, sent := heap(), s.Height(), sentBytes(s.Running())
	failures := map[string]bool{}
	for range pauses {
		for rest := pause; rest > 0; rest -= failureInterval {
			time.Sleep(min(rest, failureInterval))
			collectFailures(s.Running(), failures)
		}
		took, tied := s.RequireOneTip(within)
		a.OneTip = max(a.OneTip, took+tied)
		a.Memory = max(a.Memory, heap()-memory)
	}
	a.Lost = lostConnections(s.Running())
	began := time.Now()
	s.Join()
	s.RequireOneTip(joinTime)
	a.JoinTime = time.Since(began)
	collectFailures(s.Running(), failures)
	a.Refused, a.OverRate = refused(s.Running())
	sentNow := sentBytes(s.Running())
	a.Blocks, a.Forked = s.Height()-height, s.forked(height+1)
	a.Sent = float64(sentNow-sent) / float64(len(s.Nodes)) / a.Duration.Seconds()
	a.Memory = max(a.Memory, heap()-memory) / int64(len(s.Nodes))
	a.Blamed = slices.Sorted(maps.Keys(failures))
	for _, b := range s.Bad {
		if slices.ContainsFunc(s.Running(), func(n *Node) bool { return n.failureOf(b.id) != "" }) {
			a.Found++
		}
		if slices.ContainsFunc(s.Running(), func(n *Node) bool { return n.hasBanned(b.id) }) {
			a.Banned++
		}
	}
	return a
}

// collectFailures adds the nodes for which another node recorded a failure.
func collectFailures(nodes []*Node, failures map[string]bool) {
	for _, n := range nodes {
		peers := n.Network().Peers()
		for _, other := range nodes {
			if r := n.failureAmong(peers, other.id); r != "" {
				failures[fmt.Sprintf("%s by %s: %s", other, n, r)] = true
			}
		}
	}
}

// failureOf returns the reason of a failure that n has recorded for a peer, or "". Harmless
// reasons do not count.
func (n *Node) failureOf(id peer.ID) reputation.Reason {
	return n.failureAmong(n.Network().Peers(), id)
}

// failureAmong is failureOf for a caller that has the peers of n.
func (n *Node) failureAmong(peers []p2p.Peer, id peer.ID) reputation.Reason {
	harmless := []reputation.Reason{"", reputation.ReasonClosed, reputation.ReasonBusy, reputation.ReasonAhead}
	var reasons []reputation.Reason
	for i := range peers {
		if p := &peers[i]; p.ID == id {
			reasons = append(reasons, p.Reason, p.PauseReason)
			for _, e := range p.Events {
				// A node that forwards a flood exceeds its rate limit too. This has no consequences.
				if e.Event != reputation.EventRefused || e.Reason != reputation.ReasonTooMany || !strings.HasSuffix(e.Detail, " by gossip") {
					reasons = append(reasons, e.Reason)
				}
			}
		}
	}
	for _, ban := range n.Network().Bans() {
		if ban.ID == id {
			reasons = append(reasons, ban.Reason)
		}
	}
	for _, r := range reasons {
		if !slices.Contains(harmless, r) {
			return r
		}
	}
	return ""
}

func (n *Node) hasBanned(id peer.ID) bool {
	return slices.ContainsFunc(n.Network().Bans(), func(ban reputation.Ban) bool { return ban.ID == id })
}

// refused counts the gossip messages that nodes ignored or rejected, and those of them that
// were over a peer's rate limit.
func refused(nodes []*Node) (all, overRate uint64) {
	for _, n := range nodes {
		for _, m := range n.Network().MessageCounts() {
			if m.Outcome == "reject" || m.Outcome == "ignore" {
				all += m.Count
			}
			if m.Rule == "rate" {
				overRate += m.Count
			}
		}
	}
	return all, overRate
}

// lostConnections lists the nodes that are not connected to a node of their bootstrap
// list.
func lostConnections(nodes []*Node) []string {
	var list []string
	for _, n := range nodes {
		connected := n.Network().NodesAndReaders()
		for _, other := range nodes {
			if slices.Contains(n.entries, other.Addr()) && !slices.Contains(connected, other.id) {
				list = append(list, fmt.Sprintf("%s from %s", n, other))
			}
		}
	}
	return list
}

// forked counts the first node's blocks from a height on that are not on its best chain.
func (s *Sim) forked(from uint64) int {
	s.t.Helper()
	count := 0
	for height := from; height <= s.Height(); height++ {
		blocks, err := s.Nodes[0].Ledger().Store().At(height)
		if err != nil {
			s.t.Fatal(err)
		}
		count += max(0, len(blocks)-1)
	}
	return count
}

// heap returns the live memory of the process.
func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // frees the contents of every sync.Pool
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// AttackTable formats attacks as a Markdown table.
func AttackTable(rows ...Attack) string {
	var b strings.Builder
	b.WriteString("| behaviour | nodes + bad | time | blocks | forked | one tip after | newcomer | memory per node | sent per node | refused | over rate | detected | banned |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|---|---|---|---|---|\n")
	for _, a := range rows {
		fmt.Fprintf(&b, "| %s | %d + %d | %s | %d | %d | %.1f s | %.1f s | %+.1f MB | %.1f kB/s | %d | %d | %d of %d | %d |\n",
			a.Name, a.Nodes, a.Bad, a.Duration, a.Blocks, a.Forked, a.OneTip.Seconds(), a.JoinTime.Seconds(), float64(a.Memory)/1e6, a.Sent/1000, a.Refused, a.OverRate, a.Found, a.Bad, a.Banned)
	}
	return b.String()
}
