package health

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// The names of the limits, which are labels of a metric too.
const (
	LimitProof         = "finality_proof"
	LimitOrganisations = "organisations"
	LimitBalance       = "miner_balance"
	LimitMembers       = "members"
	LimitTokens        = "tokens"
)

// nearLimit is the part of a limit from which the node warns.
const nearLimit = 0.8

// Limit is something that is used up over the years, and that stops somebody's work when nothing is left.
type Limit struct {
	Name      string
	Used, Max uint64
}

// Ratio returns the part that is used.
func (l Limit) Ratio() float64 { return float64(l.Used) / float64(l.Max) }

// limitTexts has, for each limit, a sentence with places for Used and Max, and the advice.
var limitTexts = map[string]struct{ detail, fix string }{
	LimitProof: {
		"the changes of the validators take %d of the %d bytes that a receipt may have; beyond that, new records get no receipt that proves its own finality",
		"change the validators and their power less often, and plan a new ledger to succeed this one",
	},
	LimitOrganisations: {
		"the ledger has used %d of its %d names of organisations; beyond that, no organisation can join",
		"plan a new ledger to succeed this one, because the name of a removed organisation is never used again",
	},
	LimitBalance: {
		"the account that gets this node's rewards has %d of at most %d coins; beyond that, the node produces no blocks",
		"move coins to another account with lp2pnode send",
	},
	LimitMembers: {
		"the member list has %d of at most %d nodes; beyond that, no node can join",
		"remove the nodes that have left with lp2pnode member remove",
	},
	LimitTokens: {
		"the node has %d of at most %d reading tokens; beyond that, no reader gets one or signs in",
		"revoke those that nobody uses with lp2pnode token revoke",
	},
}

func warnLimits(f *Facts) (warnings []Check) {
	for _, l := range f.Limits {
		if text := limitTexts[l.Name]; l.Ratio() >= nearLimit {
			warnings = append(warnings, failed(condition.LimitNear, text.fix, text.detail, l.Used, l.Max))
		}
	}
	return warnings
}

// LiftHashLimit is the advice for a miner that has limited itself. Deleting the file would not do, because a node that
// has not mined a block yet would then limit itself again.
const LiftHashLimit = "to lift the limit for good, write 0 into max-hashrate.txt in the data directory and restart the node; " +
	"for one run, start it with --max-hashrate 0"

// OwnHashLimit returns a note if the miner has limited itself to so many hashes a second, and nothing for 0.
func OwnHashLimit(limit float64) []Check {
	if limit == 0 {
		return nil
	}
	detail := fmt.Sprintf("this node has limited itself to %.0f hashes a second, the rate of the other miners when it first mined", limit)
	return []Check{{Name: "mining", Code: "hashrate_limited", Detail: detail, Fix: LiftHashLimit}}
}

// RaiseMaxPeers is the advice for a node that is full.
const RaiseMaxPeers = "if more nodes should join through this one, restart it with a higher --max-peers, which also admits more from behind one router"

// Full returns the note of a node whose limits have refused so many connections within a time.
func Full(refused int, within time.Duration) Check {
	detail := fmt.Sprintf("this node is full, and has refused %d connections in the last %s", refused, within.Round(time.Second))
	return Check{Name: "peers", Code: "connections_refused", Detail: detail, Fix: RaiseMaxPeers}
}
