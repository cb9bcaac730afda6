package node

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// checkFinality fails if the chain grows but no block becomes final, or if the next one could not.
func checkFinality(n *Node, f *Finality) Check {
	const gone = "tell the operators of the validators; docs/recovery.md says what to do if some are gone for good"
	age := finalLag(n)
	switch {
	case f.Conflict != nil:
		return failed("finality", gone, "%v", f.Conflict)
	case n.awaitsTrusted() != "":
		return failed("finality", "", "%s", n.awaitsTrusted())
	case f.Silent != "":
		return failed("finality", "", "this validator does not vote: %s", f.Silent)
	case age == 0 && f.Validates && f.lacksQuorum(): // other nodes need not stay connected to the validators
		return failed("finality", "lp2pnode validator list shows which ones. Check this node's network, and "+gone,
			"so many validators are missing that the next record cannot become final")
	case age <= n.cfg.stuckAfter():
		return passed("finality", "block %d is final", f.Final.Height)
	}
	found := fmt.Sprintf("no final block for %s: %s", age.Round(time.Second), f.describeSilent(n.cfg.Now().Add(-age)))
	if cause := f.cutOff(n.ID(), n.net.Handshaked()); cause != "" {
		return failed("finality", "see whether blocks become final on another node (lp2pnode status). If so, give this one the addresses of two nodes with --bootstrap. If not, "+gone,
			"%s; %s", found, cause)
	}
	if late := n.finalizer.LateTip(); late != "" {
		return failed("finality", finalizer.LateFix+". If so, "+gone, "%s; %s", found, late)
	}
	return failed("finality", gone, "%s", found)
}

// lacksRecovery reports whether a peer is banned because its proof had a recovery that this node does not trust.
func lacksRecovery(n *Node) bool {
	return slices.ContainsFunc(n.net.Bans(), func(b reputation.Ban) bool { return strings.Contains(b.Detail, "a recovery that you trust") })
}

// cutOff returns why a node that gets no final blocks may be cut off from the validators, or "".
func (f *Finality) cutOff(me string, peers []peer.ID) string {
	all, reached, others, connected := chain.Validators{}, uint64(0), 0, 0
	for _, v := range f.Validators {
		all[v.Address] = v.Power
		if string(v.Address) == me {
			reached += v.Power
			continue
		}
		others++
		if slices.ContainsFunc(peers, func(id peer.ID) bool { return id.String() == string(v.Address) }) {
			reached += v.Power
			connected++
		}
	}
	if all.HasQuorum(reached) {
		return ""
	}
	return fmt.Sprintf("this node may be cut off, because it is connected to %d of %d other validators, too few to make blocks final", connected, others)
}

// describeSilent names the validators that have not voted since a time.
func (f *Finality) describeSilent(since time.Time) string {
	var silent []string
	for _, v := range f.Validators {
		if v.LastVote.Before(since) {
			silent = append(silent, string(v.Address))
		}
	}
	if len(silent) == 0 {
		return "all validators vote, but for different blocks"
	}
	return fmt.Sprintf("%d of %d validators do not vote: %s", len(silent), len(f.Validators), strings.Join(silent, ", "))
}

// finalLag returns how old the first block is that is not final yet, or 0 if there is none.
func finalLag(n *Node) time.Duration {
	hash, err := n.store.HashAt(n.ledger.Final().Height + 1)
	if err != nil {
		return 0
	}
	info, err := n.store.BlockInfo(hash)
	if err != nil {
		return 0 // it was reverted meanwhile
	}
	return max(0, n.cfg.Now().Sub(info.Seen))
}
