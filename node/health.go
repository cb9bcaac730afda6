package node

import (
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// Check is one part of a node's health.
type Check struct {
	Name   string // "peers", "tip", "sync", "disk", "clock", "store", "identity", "signer", "finality", "inclusion"
	OK     bool
	Detail string // what was found and, if it is not OK, what is wrong
	Fix    string // what to do if it is not OK
	Code   string // names for programs why it is not OK, such as "no_peers" (docs/health.md); "" if it is OK
}

func checksOf(found []health.Check) (checks []Check) {
	for _, c := range found {
		checks = append(checks, Check(c))
	}
	return checks
}

// Healthy reports whether all checks are OK.
func Healthy(checks []Check) bool {
	return !slices.ContainsFunc(checks, func(c Check) bool { return !c.OK })
}

// Alive checks what only a restart can repair. It never blocks.
func (n *Node) Alive() []Check { return checksOf(health.Alive(n.ledger.Busy())) }

// Checks checks whether the node can be used: peers, tip, sync, disk, clock, store,
// identity, signer if the node key is external, finality on a chain with validators, and
// inclusion at a validator if the validators take turns.
func (n *Node) Checks() []Check { return checksOf(health.Checks(n.allFacts())) }

// Warnings returns the problems that need an operator, although the node can be used and is ready.
func (n *Node) Warnings() (problems []Check) { return checksOf(health.Warnings(n.facts())) }

// DuplicateWarning returns a warning that another node runs with this node's key, with
// what to do, or "".
func (n *Node) DuplicateWarning() string {
	if d := n.connector.Duplicate(); d != nil {
		return d.String()
	}
	return ""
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
