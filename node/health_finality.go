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

const (
	goneFix = "contact the operators of the validators; lp2pnode help recovery says what to do if some are permanently lost"

	unknownRecovery = "a peer follows a recovery that this node has not adopted"
	recoveryFix     = "ask the other operators whether they made one; if so, adopt their file with lp2pnode validator recover (lp2pnode help recovery)"
)

// checkFinality fails if the chain grows but no block becomes final, or if the next one could not.
func checkFinality(n *Node, f *Finality) Check {
	check := findStall(n, f)
	if !check.OK && f.Conflict == nil && lacksRecovery(n) {
		return failed("finality", recoveryFix, "%s; %s", check.Detail, unknownRecovery).withCode("unknown_recovery")
	}
	return check
}

// checkRecoveries fails if the node has banned a peer for a recovery, and checkFinality does not say
// so. A node that has just been rebuilt on a resting chain waits for no block yet.
func checkRecoveries(n *Node) Check {
	if lacksRecovery(n) {
		if f, has := n.Finality(); has && findStall(n, &f).OK {
			return failed("recovery", recoveryFix, unknownRecovery).withCode("unknown_recovery")
		}
	}
	return passed("recovery", "no peer is known to follow another recovery")
}

func findStall(n *Node, f *Finality) Check {
	age := finalLag(n)
	switch {
	case f.Conflict != nil:
		return failed("finality", goneFix, "%v", f.Conflict).withCode("conflict")
	case n.needsUpgrade() != "":
		return failed("finality", upgradeFix, "%s", n.needsUpgrade()).withCode("needs_upgrade")
	case f.Awaits != "":
		return failed("finality", "", "%s", f.Awaits).withCode("awaits_trust")
	case f.Silent != "":
		return failed("finality", "", "this validator does not vote: %s", f.Silent).withCode("not_voting")
	case age == 0 && f.Validates && f.lacksQuorum(): // other nodes need not stay connected to the validators
		return withClocks(n, f, failed("finality", "lp2pnode validator list shows which ones. Check this node's network, and "+goneFix,
			"so many validators are missing that the next record cannot become final").withCode("validators_missing"))
	case age <= n.cfg.stuckAfter():
		return passed("finality", "block %d is final", f.Final.Height)
	}
	check := failed("finality", goneFix, "no final block for %s: %s", age.Round(time.Second), f.describeMissing()).withCode("no_final_block")
	if cause := f.cutOff(n.ID(), n.net.Handshaked()); cause != "" {
		check = failed("finality", "see whether blocks become final on another node (lp2pnode status). If so, give this one the addresses of two nodes with --bootstrap. If not, "+goneFix,
			"%s; %s", check.Detail, cause).withCode("cut_off")
	} else if late := n.finalizer.LateTip(); late != "" {
		check = failed("finality", finalizer.LateFix+". If so, "+goneFix, "%s; %s", check.Detail, late).withCode("late_blocks")
	} else if f.lacksQuorum() {
		check.Code = "validators_missing"
	}
	return withClocks(n, f, check)
}

// withClocks adds wrong clocks to a failed check. If the validators would have a quorum with right
// clocks, that is the fix, and nobody needs a recovery.
func withClocks(n *Node, f *Finality, check Check) Check {
	tolerance := min(n.cfg.clockTolerance(), time.Duration(n.cfg.Params.MaxBehindMS())*time.Millisecond)
	var wrong []chain.Address
	var causes []string
	for id, ahead := range n.net.Clocks() {
		if a := chain.Address(id.String()); f.Final.Validators[a] > 0 && ahead.Abs() > tolerance {
			wrong = append(wrong, a)
			causes = append(causes, fmt.Sprintf("the clock of validator %s differs from this one by %s", a, ahead.Abs().Round(time.Second)))
		}
	}
	if len(wrong) == 0 {
		return check
	}
	slices.Sort(causes)
	if own := n.Clock(); own.Offset.Abs() > tolerance && own.Warning != "" { // most peers differ
		causes = []string{own.Warning}
	}
	check.Detail += "; " + strings.Join(causes, "; ")
	if !f.lacksQuorum(wrong...) {
		check.Fix, check.Code = "correct the wrong clock (timedatectl set-ntp true on its machine), and have each stopped validator started", "validator_clocks"
	}
	return check
}

// lacksRecovery reports whether a peer is banned because its proof had a recovery that this node does not trust.
func lacksRecovery(n *Node) bool {
	return slices.ContainsFunc(n.net.Bans(), func(b reputation.Ban) bool { return b.Reason == reputation.ReasonUnknownRecovery })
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
	return fmt.Sprintf("this node may be cut off, because it is connected to %d of %d other validators, too few to finalize blocks", connected, others)
}

// finalLag returns how old the first block is that is not final yet, or 0 if there is none.
func finalLag(n *Node) time.Duration {
	since := waitingSince(n)
	if since.IsZero() {
		return 0
	}
	return max(0, n.cfg.Now().Sub(since))
}

// waitingSince returns when the first block came that is not final yet, or zero if there is none.
func waitingSince(n *Node) time.Time {
	hash, err := n.store.HashAt(n.ledger.Final().Height + 1)
	if err != nil {
		return time.Time{}
	}
	info, err := n.store.BlockInfo(hash)
	if err != nil {
		return time.Time{} // it was reverted meanwhile
	}
	return info.Seen
}
