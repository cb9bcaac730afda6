package node

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// These are the times for which a peer may be away before the log warns.
const (
	// startGrace is for a peer that is started together with this node.
	startGrace = 5 * time.Second
	// restartGrace is for a peer that was connected. It ends early enough for the lost connection to be logged before
	// the missing votes that follow from it.
	restartGrace = health.MissingAfter / 2
	// ceremonyGrace is for the other founders, whose nodes start only when their operators have compared the hash.
	ceremonyGrace = 15 * time.Minute
	// removedGrace never ends, because a removed node and the remaining members are meant to stay apart.
	removedGrace = problems.EndlessGrace
)

// gracePeriod implements the wire GracePeriod of bootstrap.Config.
func (n *Node) gracePeriod(id peer.ID) time.Duration {
	if n.admission.isRemoved.Load() || n.isFormerFounder(id) {
		return removedGrace
	}
	if n.awaitsFounder(id) {
		return ceremonyGrace
	}
	if _, hasMet := n.agentOf(id); hasMet {
		return restartGrace
	}
	return startGrace
}

// isFormerFounder reports whether a founder has left the network, and this node does well without it.
func (n *Node) isFormerFounder(id peer.ID) bool {
	a := n.admission
	hasLeft := a.founderOf(chain.Address(id.String())) != "" && !a.members.Waiting() && !a.members.Admits(id)
	_, hasOtherOwner := a.otherOwners.Load(id)
	return hasLeft && !hasOtherOwner && len(n.net.Nodes()) > 0
}

// awaitsFounder reports whether a peer's operator may still be confirming the ledger that this node has just founded.
func (n *Node) awaitsFounder(id peer.ID) bool {
	isCeremony := n.admission.isNewlyFounded && n.cfg.Now().Sub(n.started) < ceremonyGrace
	if !isCeremony || id == n.host.ID() {
		return false
	}
	_, hasMet := n.agentOf(id)
	return !hasMet && n.admission.founderOf(chain.Address(id.String())) != ""
}

// awaitedFounders returns the organisations of the validators for which awaitsFounder is true.
func (n *Node) awaitedFounders() (names []string) {
	for _, id := range n.validatorIDs() {
		if n.awaitsFounder(id) {
			names = append(names, n.nameOf(id))
		}
	}
	return names
}

// nameOf returns the organisation of a peer, or else the name that the peer gives itself, or "".
func (n *Node) nameOf(id peer.ID) string {
	agent, _ := n.agentOf(id)
	_, name, _ := strings.Cut(agent, " ")
	return cmp.Or(n.admission.founderOf(chain.Address(id.String())), name)
}

// agentOf returns the agent of a peer, and reports whether the node remembers a handshake with it from this run.
func (n *Node) agentOf(id peer.ID) (agent string, hasMet bool) {
	for _, p := range n.net.Peers() {
		if p.ID == id {
			return p.Agent, p.Kind.HasStatus()
		}
	}
	return "", false
}

const waitingForMemberList = "waiting for the member list of a bootstrap peer; until then, this node admits no other peer"

// memberListGrace is how long the connected peers may take to send the member list before the log warns.
const memberListGrace = 30 * time.Second

// isMemberListDue reports whether the node has peers that should have sent it the member list. After a ceremony, the
// list may have to come from a founder that has not started yet.
func (n *Node) isMemberListDue() bool {
	return n.admission.members.Waiting() && len(n.net.Nodes()) > 0 && len(n.awaitedFounders()) == 0
}

// watchMemberList warns if the member list is due at two checks in a row. It returns then, or when ctx ends.
func watchMemberList(ctx context.Context, log *slog.Logger, isDue func() bool) {
	wasDue := false
	for tick := time.Tick(memberListGrace); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		isDueNow := isDue()
		if wasDue && isDueNow {
			log.Warn(waitingForMemberList, "fix", missingMemberListFix)
			return
		}
		wasDue = isDueNow
	}
}
