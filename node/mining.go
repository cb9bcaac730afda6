package node

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

const (
	// lanSearch is how long a node that knows no peers looks for some on the LAN
	// before it mines.
	lanSearch = 3 * time.Second
	// formerPeersWait is how long a node waits for peers of an earlier run before it
	// mines. They may never come back.
	formerPeersWait = time.Minute
)

// miningPolicy implements miner.Policy.
type miningPolicy struct {
	mu      sync.Mutex
	disk    string        // why nothing can be written; guarded by mu
	other   string        // why the node does not mine for another reason; guarded by mu
	changed chan struct{} // closed when one of them changes; guarded by mu
}

func newMiningPolicy() *miningPolicy {
	return &miningPolicy{other: "starting", changed: make(chan struct{})}
}

// Blocked returns why the node does not mine, or "", and a channel that is closed when
// that changes.
func (p *miningPolicy) Blocked() (reason string, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.disk, p.other), p.changed
}

func (p *miningPolicy) setDisk(reason string)  { p.set(&p.disk, reason) }
func (p *miningPolicy) setOther(reason string) { p.set(&p.other, reason) }

func (p *miningPolicy) set(field *string, reason string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if reason != *field {
		*field = reason
		close(p.changed)
		p.changed = make(chan struct{})
	}
}

// miningConditions are the inputs of the decision whether to mine.
type miningConditions struct {
	sync      chainsync.State
	clock     string // why other nodes would reject its timestamps, or ""
	duplicate string // why it stays out of the network, or ""
	entries   bool   // the user has configured peers
	former    bool   // the node remembers peers of an earlier run
	met       bool   // a peer has connected, or none is needed
	searched  bool   // the LAN, for peers
	running   time.Duration
}

// blocked returns why not to mine and what to do about it, or "".
func (c *miningConditions) blocked() string {
	switch {
	case c.duplicate != "":
		return c.duplicate
	case c.sync.MustCatchUp():
		return fmt.Sprintf("catching up from height %d to %d", c.sync.Height, c.sync.Target)
	case c.clock != "":
		return c.clock
	case !c.met && c.entries:
		return "waiting for a known peer at the --bootstrap addresses (to mine without one, start with --mine-alone)"
	case !c.met && c.former && c.running < formerPeersWait:
		return "waiting for a known peer of the last run, for at most a minute (to mine at once, start with --mine-alone)"
	case !c.met && !c.searched:
		return "looking for peers on the LAN"
	}
	return ""
}

// runMiningPolicy keeps the mining policy up to date until ctx ends.
func (n *Node) runMiningPolicy(ctx context.Context) error {
	started := time.Now()
	search := time.NewTimer(lanSearch)
	defer search.Stop()
	c := miningConditions{met: n.cfg.MineAlone}
	clock := clockMonitor{node: n, firstHeight: n.ledger.Tip().Tip.Height}
	for {
		peersChanged, chainChanged := n.net.Changed(), n.ledger.Changed()
		clock.check()
		c.sync, c.clock, c.duplicate = n.net.Sync(), n.clockError(), ""
		if d := n.connector.Duplicate(); d != nil && d.Yield {
			c.duplicate = d.String()
		}
		c.entries, c.former, c.running = n.connector.HasEntries(), n.connector.HasPeers(), time.Since(started)
		c.met = c.met || len(n.net.Handshaked()) > 0
		n.policy.setOther(c.blocked())
		if !c.sync.MustCatchUp() {
			chainChanged = nil // a block of this node cannot change the reason
		}
		select {
		case <-ctx.Done():
			return nil
		case <-peersChanged:
		case <-chainChanged:
		case <-search.C:
			c.searched = true
			search.Reset(lanSearch) // an entry may have turned out to lead to this node
		}
	}
}

// clockError returns why other nodes would reject the timestamps of new blocks, or "".
func (n *Node) clockError() string {
	if c := n.Clock(); c.Wrong {
		return c.Warning
	}
	return n.futureTip()
}

// futureTip returns what to do if the tip is too far ahead of this clock, or "". Only
// a node whose clock was set back has such a tip.
func (n *Node) futureTip() string {
	due, next, err := n.ledger.LastDueBlock()
	if err != nil || next == nil {
		return "" // the ledger returns the same error when the miner asks for a template
	}
	return fmt.Sprintf("block %d has the timestamp %s, which is ahead of this clock, so no other node accepts a block on it. "+
		"Compare this clock with a watch. If it is wrong, correct it. If it is right and the node does not go back to block %d "+
		"by itself within a minute, stop it, run lp2pnode chain rollback %d and start it again",
		next.Height, time.UnixMilli(int64(next.Timestamp)).UTC().Format(time.DateTime+" MST"), due.Height, due.Height)
}

// clockMonitor notices when the clock of a node goes wrong, and when it is right again.
type clockMonitor struct {
	node        *Node
	firstHeight uint64 // of the tip when the run began
	warned      bool
}

// check logs when the warning about the clock appears and when it ends. If the
// clock was ahead and is right again, it reverts the blocks that were accepted
// meanwhile.
func (m *clockMonitor) check() {
	c := m.node.Clock()
	if warned := c.Warning != ""; warned != m.warned {
		if m.warned = warned; warned {
			m.node.log.Warn("clock is off", "warning", c.Warning)
		} else {
			m.node.log.Info("clock is right again")
		}
	}
	due, next, err := m.node.ledger.LastDueBlock()
	if err != nil || next == nil || !m.madeByWrongClock(c, &due, next) {
		return
	}
	if err := m.node.ledger.RevertFuture(); err != nil {
		m.node.log.Error("cannot revert the blocks that were made while the clock was ahead", "error", err)
	}
}

// madeByWrongClock reports whether the blocks after due, which are in the future of
// this clock, were accepted because the clock was ahead before. Otherwise the clock is
// wrong now, as on a machine without a battery clock that boots in the past, and the
// blocks are good. All of these must hold:
//   - The blocks came in this run, so that the clock was set back meanwhile.
//   - They begin after a gap that is too long for chance: the clock was set ahead before.
//   - The peers' clocks agree with this one as it is now.
func (m *clockMonitor) madeByWrongClock(c Clock, due, next *chain.Header) bool {
	gap := time.Duration(next.Timestamp-due.Timestamp) * time.Millisecond
	return due.Height >= m.firstHeight && gap > m.node.stuckAfter() && c.Peers > 0 && c.Offset.Abs() <= m.node.cfg.maxAhead()/2
}
