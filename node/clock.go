package node

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/clockpath"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// Clock compares a node's clock with those of its peers.
type Clock struct {
	Offset  time.Duration // median of the peers' clocks minus this one
	Peers   int           // how many peers that is
	Warning string        // names the peers whose clocks differ, and what to do; "" if there are none
	Wrong   bool          // configured peers agree that this clock is wrong, so the node does not mine
}

// Clock compares the node's clock with those of its peers (protocol §7).
func (n *Node) Clock() Clock {
	var peers []health.PeerClock
	for id, ahead := range n.net.Clocks() {
		peers = append(peers, health.PeerClock{Address: n.addresses.of(id), Ahead: ahead, Configured: n.connector.Configured(id)})
	}
	return Clock(health.CompareClocks(peers, n.ledger.Final().Validators, health.ClockTolerance(&n.cfg.Params)))
}

// beforeGenesis returns what the node waits for if its chain has not begun by this clock, or "".
func beforeGenesis(n *Node) string {
	genesis, now := time.UnixMilli(int64(n.cfg.Params.Timestamp)), n.cfg.Now()
	if n.ledger.Tip().Tip.Height > 0 {
		now = now.Add(n.cfg.maxAhead()) // others have begun
	}
	if !now.Before(genesis) {
		return ""
	}
	return fmt.Sprintf("waiting for the genesis time, %s (if that is wrong, correct this clock, or the timestamp in the genesis file: milliseconds since 1970)",
		genesis.UTC().Format(time.DateTime+" MST"))
}

// clockMonitor notices when the clock of a node goes wrong, and when it is right again.
type clockMonitor struct {
	node        *Node
	firstHeight uint64 // of the tip when the run began
	limiter     *rate.Limiter
	warned      bool
}

func newClockMonitor(n *Node) *clockMonitor {
	// A comparison reads all peers, and they change many times a second. The burst covers the first handshakes.
	return &clockMonitor{node: n, firstHeight: n.ledger.Tip().Tip.Height, limiter: rate.NewLimiter(1, 32)}
}

// check logs when the warning about the clock appears and ends. If the clock was ahead and is right
// again, it reverts the blocks that were accepted meanwhile.
func (m *clockMonitor) check() {
	if !m.limiter.Allow() {
		return
	}
	if n := m.node; n.producer != nil && n.clockPaths != nil {
		n.producer.SetLags(n.clockPaths.Lags())
	}
	c := m.node.Clock()
	m.node.lastClock.Store(&c)
	if warned := c.Warning != ""; warned != m.warned {
		if m.warned = warned; warned {
			m.node.log.Warn("clock is off", "warning", c.Warning)
		} else {
			m.node.log.Info("clock is right again")
		}
	}
	due, next, err := m.node.ledger.FutureBlocks().LastDueBlock()
	if err == nil && next != nil && m.madeByWrongClock(c, &due, next) {
		if err := m.node.ledger.FutureBlocks().Revert(); err != nil {
			m.node.log.Error("cannot revert the blocks that were made while the clock was ahead", "error", err)
		}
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
	return due.Height >= m.firstHeight && gap > health.StuckAfter(&m.node.cfg.Params) && c.Peers > 0 && c.Offset.Abs() <= m.node.cfg.maxAhead()/2
}

// newClockPaths returns nil on a chain without slots.
func newClockPaths(n *Node) *clockpath.Finder {
	if !n.cfg.Params.HasSchedule() {
		return nil
	}
	return clockpath.New(n.host, n.net, clockpath.Config{
		Validators: func() chain.Validators { return n.ledger.Final().Validators },
		Configured: func(id peer.ID) bool { return n.connector.Configured(id) },
		MaxAhead:   n.cfg.maxAhead(),
	})
}
