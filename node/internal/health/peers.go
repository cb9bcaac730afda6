package health

import (
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// checkPeers mentions readers, because the status and the list of peers include them.
func checkPeers(f *Facts) Check {
	check := checkNodes(f)
	if f.Peers.Readers > 0 {
		check.Detail += " (programs without a chain do not count)"
	}
	return check
}

func checkNodes(f *Facts) Check {
	p := &f.Peers
	switch {
	case p.IgnoredList:
		return failed(condition.GroupOpen, "restart the node "+problems.WithMemberList, "a peer counts this node as a member of a permissioned network, but this node has no member list, so it gets nothing of the chain")
	case p.AwaitsList && p.Connected > 0 && f.Uptime > minStuckAge:
		const fix = "give the address of a member with --bootstrap; if the network has no owner yet, start one node once without --bootstrap"
		return failed(condition.NoMemberList, fix, "%d connected, but none has sent the member list", p.Connected)
	case p.Connected > 0:
		return passed("peers", "%d connected", p.Connected)
	case p.HasEntries && p.LacksRecovery:
		return failed(condition.NoPeers, recoveryFix, "none connected; %s", unknownRecovery)
	case p.HasEntries:
		const fix = "run lp2pnode peers: it says why the bootstrap addresses fail. If they close the connection, they may have banned this node, or their network may admit only members, in which case ask for an invitation"
		return failed(condition.NoPeers, fix, "none connected")
	case p.missesRemembered(): // they may be off by design, so the node stays ready
		return passed("peers", "%s", p.Isolation)
	case len(p.Missing) > 0:
		return passed("peers", "none connected, and %d not reached: %s", len(p.Missing), p.Missing[0].Error)
	}
	return passed("peers", "none connected: no other node of this chain has been found")
}

// missesRemembered reports whether a node without bootstrap entries reaches none of the peers that it remembers.
func (p *Peers) missesRemembered() bool { return p.Isolation != "" && p.CutOff != "" && !p.HasEntries }

func warnRemembered(f *Facts) []Check {
	p := &f.Peers
	if !p.missesRemembered() {
		return nil
	}
	fix := p.IsolationFix
	if f.holds(condition.RememberedUnreachable) {
		fix = "lp2pnode peers shows why; give a current address with --bootstrap or lp2pnode peers connect, or run lp2pnode peers forget all if they have left for good"
	}
	return []Check{failed(condition.RememberedUnreachable, fix, "%s", p.Isolation)}
}

// warnPeers leaves out validators and remembered peers, because votes also travel through other nodes, and peers may leave.
func warnPeers(f *Facts) (warnings []Check) {
	for _, m := range f.Peers.Missing {
		if m.Configured || m.Announced && f.Peers.Connected == 0 {
			warnings = append(warnings, failed(condition.PeerUnreachable, m.Fix, "%s cannot be reached (%s)", m.Name, m.Error))
		}
	}
	if f.Peers.Unreachable && f.Uptime >= StartTime { // Every node counts as unreachable until a peer has dialled it back.
		const fix = "forward TCP and UDP port 9470 of your router to this machine, or start a node of your chain on a machine with a public address: it relays for the others"
		warnings = append(warnings, failed(condition.Unreachable, fix, "this node connects to other networks, but they cannot connect to it"))
	}
	return warnings
}

func warnOpenMembers(f *Facts) []Check {
	switch p := &f.Peers; {
	case len(p.Open) > 0:
		return []Check{failed(condition.MemberOpen, "ask their operators to restart them "+problems.WithMemberList, "these members have no member list, so they get nothing of the chain: %s", join(p.Open))}
	case len(p.OtherList) > 0:
		return []Check{failed(condition.MemberOpen, problems.SecondListFix, "these members have the list of another owner, so they get nothing of the chain: %s", join(p.OtherList))}
	}
	return nil
}

func join(addresses []chain.Address) string {
	var texts []string
	for _, a := range addresses {
		texts = append(texts, string(a))
	}
	return strings.Join(texts, ", ")
}
