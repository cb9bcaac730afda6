package node

import (
	"fmt"
	"slices"
	"time"

	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

const (
	// A tip is stuck if it is older than stuckIntervals block intervals and
	// minStuckAge. A gap that long happens by chance once in 2^29 blocks.
	stuckIntervals = 20
	minStuckAge    = time.Minute
	// maxLedgerChange is how long one change of the ledger may take. The longest
	// correct ones, deep reorgs, execute thousands of blocks a second.
	maxLedgerChange = 10 * time.Minute
	// maxWaiting is how many transactions are searched for the oldest one.
	maxWaiting = 1000
)

// Check is one part of a node's health.
type Check struct {
	Name   string // "peers", "tip", "sync", "disk", "clock", "store", "identity", "signer", "finality", "inclusion"
	OK     bool
	Detail string // what was found and, if it is not OK, what is wrong
	Fix    string // what to do if it is not OK
	Code   string // names for programs why it is not OK, such as "no_peers" (docs/monitoring.md); "" if it is OK
}

func passed(name, format string, args ...any) Check {
	return Check{Name: name, OK: true, Detail: fmt.Sprintf(format, args...)}
}

func failed(name, fix, format string, args ...any) Check {
	return Check{Name: name, Detail: fmt.Sprintf(format, args...), Fix: fix}
}

// withCode returns a failed check with the code of its cause.
func (c Check) withCode(code string) Check {
	c.Code = code
	return c
}

// Healthy reports whether all checks are OK.
func Healthy(checks []Check) bool {
	return !slices.ContainsFunc(checks, func(c Check) bool { return !c.OK })
}

// Alive checks what only a restart can repair. It never blocks.
func (n *Node) Alive() []Check {
	if busy := n.ledger.Busy(); busy > maxLedgerChange {
		return []Check{failed("ledger", "restart the node", "one change has taken %s so far", busy.Round(time.Second)).withCode("ledger_stuck")}
	}
	return []Check{passed("ledger", "no change is stuck")}
}

// Checks checks whether the node can be used: peers, tip, sync, disk, clock, store,
// identity, signer if the node key is external, finality on a chain with validators, and
// inclusion at a validator if the validators take turns.
func (n *Node) Checks() []Check {
	checks := []Check{checkPeers(n), checkTip(n), checkSync(n.net.Sync()), checkDisk(n), checkClock(n.Clock()), checkStore(n), checkIdentity(n)}
	if n.key.IsExternal() {
		checks = append(checks, checkSigner(n))
	}
	if f, ok := n.Finality(); ok {
		checks = append(checks, checkFinality(n, &f))
		if f.Validates && n.cfg.Params.ByTurns() {
			checks = append(checks, checkInclusion(n))
		}
	}
	return checks
}

func checkSync(sync chainsync.State) Check {
	const fix = "wait; if the height stands still, lp2pnode peers says why no blocks arrive"
	switch {
	case !sync.MustCatchUp():
		return passed("sync", "no peer has shown more work")
	case sync.Waiting != "":
		return failed("sync", fix, "at height %d of %d: %s", sync.Height, sync.Target, sync.Waiting).withCode("catching_up")
	}
	return failed("sync", fix, "at height %d of %d", sync.Height, sync.Target).withCode("catching_up")
}

func checkDisk(n *Node) Check {
	const fix, space = "free disk space; the node continues by itself", "%d MiB free in %s, at least %d needed"
	d := n.Disk()
	switch {
	case d.Paused != "":
		return failed("disk", fix, "nothing is written: %s", d.Paused).withCode("writes_paused")
	case d.Unknown:
		return passed("disk", "the free space of %s is unknown", n.cfg.dir)
	case d.Free < d.MinFree:
		return failed("disk", fix, space, d.Free>>20, n.cfg.dir, d.MinFree>>20).withCode("disk_low")
	}
	return passed("disk", space, d.Free>>20, n.cfg.dir, d.MinFree>>20)
}

// checkIdentity fails while the node stays out of the network because another one runs
// with its key.
func checkIdentity(n *Node) Check {
	switch d := n.connector.Duplicate(); {
	case d != nil && d.Yield:
		return failed("identity", "", "%s", d).withCode("duplicate_key") // which says what to do
	case d != nil:
		return passed("identity", "%s", d)
	}
	return passed("identity", "no other node is known to run with this node's key")
}

// DuplicateWarning returns a warning that another node runs with this node's key, with
// what to do, or "".
func (n *Node) DuplicateWarning() string {
	if d := n.connector.Duplicate(); d != nil {
		return d.String()
	}
	return ""
}
