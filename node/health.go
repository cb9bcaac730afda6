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
	Name   string // "peers", "tip", "sync", "disk", "clock", "store", "identity", "finality"
	OK     bool
	Detail string // what was found and, if it is not OK, what is wrong
	Fix    string // what to do if it is not OK
}

func passed(name, format string, args ...any) Check {
	return Check{Name: name, OK: true, Detail: fmt.Sprintf(format, args...)}
}

func failed(name, fix, format string, args ...any) Check {
	return Check{Name: name, Detail: fmt.Sprintf(format, args...), Fix: fix}
}

// Healthy reports whether all checks are OK.
func Healthy(checks []Check) bool {
	return !slices.ContainsFunc(checks, func(c Check) bool { return !c.OK })
}

// Alive checks what only a restart can repair. It never blocks.
func (n *Node) Alive() []Check {
	if busy := n.ledger.Busy(); busy > maxLedgerChange {
		return []Check{failed("ledger", "restart the node", "one change has taken %s so far", busy.Round(time.Second))}
	}
	return []Check{passed("ledger", "no change is stuck")}
}

// Checks checks whether the node can be used: peers, tip, sync, disk, clock, store,
// identity, and finality on a chain with validators.
func (n *Node) Checks() []Check {
	checks := []Check{checkPeers(n), checkTip(n), checkSync(n.net.Sync()), checkDisk(n), checkClock(n.Clock()), checkStore(n), checkIdentity(n)}
	if f, ok := n.Finality(); ok {
		check := checkFinality(n, &f)
		if !check.OK && f.Conflict == nil && lacksRecovery(n) {
			check.Detail += "; a peer follows a recovery that this node has not adopted"
			check.Fix = "ask the other operators whether they made one; if so, adopt their file with lp2pnode validator recover (docs/recovery.md)"
		}
		checks = append(checks, check)
	}
	return checks
}

func checkPeers(n *Node) Check {
	connected := len(n.net.Handshaked())
	switch {
	case n.admission.ignoredList.Load() && n.admission.isOpen():
		return failed("peers", "restart the node with --members-only", "its bootstrap peer belongs to a closed group, but this node serves the chain to everybody")
	case n.admission.members.Waiting() && connected > 0 && n.cfg.Now().Sub(n.started) > minStuckAge:
		return failed("peers", "give the address of a member with --bootstrap; if the group has no owner yet, start one node once without --bootstrap", "%d connected, but none has sent the member list", connected)
	case connected > 0:
		return passed("peers", "%d connected", connected)
	case n.connector.HasEntries():
		return failed("peers", "run lp2pnode peers: it says why the bootstrap addresses fail. If they close the connection, their group may admit only members: ask for an invitation", "none connected")
	}
	return passed("peers", "none connected: no other node of this chain is running")
}

// checkTip fails if the chain does not grow any more. While the node catches up, its tip is old.
func checkTip(n *Node) Check {
	if future := futureTip(n); future != "" {
		return failed("tip", "", "%s", future)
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
		age = min(age, waiting)
	}
	if age > n.cfg.stuckAfter() {
		age = age.Round(time.Second)
		return failed("tip", "start mining on a node (lp2pnode --mine), and check that this one has peers", "no new block for %s, but one is expected every %s: nobody mines, or this node does not receive the blocks", age, params.BlockInterval())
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

func checkSync(sync chainsync.State) Check {
	const fix = "wait; if the height stands still, lp2pnode peers says why no blocks arrive"
	switch {
	case !sync.MustCatchUp():
		return passed("sync", "no peer has shown more work")
	case sync.Waiting != "":
		return failed("sync", fix, "at height %d of %d: %s", sync.Height, sync.Target, sync.Waiting)
	}
	return failed("sync", fix, "at height %d of %d", sync.Height, sync.Target)
}

func checkDisk(n *Node) Check {
	const fix, space = "free disk space; the node continues by itself", "%d MiB free in %s, at least %d needed"
	d := n.Disk()
	switch {
	case d.Paused != "":
		return failed("disk", fix, "nothing is written: %s", d.Paused)
	case d.Unknown:
		return passed("disk", "the free space of %s is unknown", n.cfg.dir)
	case d.Free < d.MinFree:
		return failed("disk", fix, space, d.Free>>20, n.cfg.dir, d.MinFree>>20)
	}
	return passed("disk", space, d.Free>>20, n.cfg.dir, d.MinFree>>20)
}

// checkClock fails if the configured peers agree that this clock is wrong. What other
// peers say is in the detail.
func checkClock(c Clock) Check {
	switch {
	case c.Wrong:
		return failed("clock", "set this machine's clock (timedatectl set-ntp true)", "%s", c.Warning)
	case c.Warning != "":
		return passed("clock", "%s", c.Warning)
	case c.Peers == 0:
		return passed("clock", "no peer to compare it with")
	}
	return passed("clock", "%s off the median of %d peers", -c.Offset.Round(time.Millisecond), c.Peers)
}

// checkStore reads the tip from the disk.
func checkStore(n *Node) Check {
	tip := n.ledger.Tip().Tip
	if _, err := n.store.RawHeader(tip.Hash); err != nil {
		return failed("store", "read the node's log, and restart the node", "cannot read the tip: %v", err)
	}
	return passed("store", "the tip is at %d", tip.Height)
}

// checkIdentity fails while the node stays out of the network because another one runs
// with its key.
func checkIdentity(n *Node) Check {
	if d := n.connector.Duplicate(); d != nil {
		return Check{Name: "identity", OK: !d.Yield, Detail: d.String()} // which says what to do
	}
	return passed("identity", "no other node is known to run with this node's key")
}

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

// DuplicateWarning returns a warning that another node runs with this node's key, with
// what to do, or "".
func (n *Node) DuplicateWarning() string {
	if d := n.connector.Duplicate(); d != nil {
		return d.String()
	}
	return ""
}
