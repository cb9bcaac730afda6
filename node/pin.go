package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// On a chain without validators, Config.Trust pins a block. The node confirms nothing from a chain that lacks its pin, and
// says so when the pin separates it from its peers. The ledger and sync keep to the pin, package condition has what the
// node must not do while the block is missing, and this file reports both states.

const (
	waitingForPin = "waiting for a peer whose chain has the trusted block"

	splitCheckInterval = time.Second
	splitLogInterval   = time.Minute // at least, because two branches may overtake each other with every block
)

// AwaitPin waits while the node lacks its pinned block. Its error is that of ctx, or [ErrClosed].
func (n *Node) AwaitPin(ctx context.Context) error {
	for n.ledger.LacksPin() {
		changed := n.ledger.Changed()
		if !n.ledger.LacksPin() { // The block has arrived just before Changed.
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-n.closing:
			return ErrClosed
		}
	}
	return nil
}

// RefusedByPin returns the connected nodes that claim more work on a chain without the pinned block, in the order of their
// ids. It does not block.
func (n *Node) RefusedByPin() []chainsync.Peer {
	if n.pin == (chain.Hash{}) || n.net == nil {
		return nil
	}
	nodes := n.net.Nodes()
	return slices.DeleteFunc(n.net.RefusedByPin(), func(p chainsync.Peer) bool { return !slices.Contains(nodes, p.ID) })
}

// whyPinMissing returns why the node does not have its pinned block yet, or "".
func (n *Node) whyPinMissing() string {
	if !n.ledger.LacksPin() {
		return ""
	}
	return describePinWait(n.pin, n.net.Sync(), n.RefusedByPin(), n.missingPinFix())
}

// missingPinFix does not advise to remove the pin if that would also remove an earlier one, which is known to be right.
func (n *Node) missingPinFix() string {
	const check = "if this lasts, check the hash and the node's peers, or "
	if n.keptPin != (chain.Hash{}) && n.keptPin != n.pin {
		return check + "restart without --trust to return to the earlier pin"
	}
	return check + "remove the pin with --trust none"
}

// describePinWait gives advice only while no headers have led to the pinned block.
func describePinWait(pin chain.Hash, sync chainsync.State, refused []chainsync.Peer, fix string) string {
	switch {
	case sync.Proven:
		return fmt.Sprintf("catching up with the trusted block %s", pin)
	case len(refused) > 0:
		return fmt.Sprintf("%s %s, which is not in the chain of %s (%s)", waitingForPin, pin, describeRefused(refused), fix)
	}
	return fmt.Sprintf("%s %s (%s)", waitingForPin, pin, fix)
}

// whyPinSplits returns how the pin separates the node from some of its peers, or "". While the pin is missing, whyPinMissing says that.
func (n *Node) whyPinSplits() string {
	pin, isMissing := n.ledger.Pin()
	refused := n.RefusedByPin()
	if isMissing || len(refused) == 0 {
		return ""
	}
	return fmt.Sprintf("the node refuses the chain of %s, which has more work but lacks the pinned block %d", describeRefused(refused), pin.Height)
}

// describeRefused names the first few peers with the heights that they claim.
func describeRefused(peers []chainsync.Peer) string {
	const maxNamed = 3
	var names []string
	for _, p := range peers[:min(len(peers), maxNamed)] {
		names = append(names, fmt.Sprintf("%s at height %d", p.ID, p.Head.Tip.Height))
	}
	switch {
	case len(peers) == 1:
		return "peer " + names[0]
	case len(peers) > maxNamed:
		return fmt.Sprintf("%d peers, including %s", len(peers), problems.Names(names))
	}
	return "the peers " + problems.Names(names)
}

// logPin logs the wait for the pinned block, and then each time that the pin begins to separate the node from peers.
func (n *Node) logPin(ctx context.Context) {
	if n.pin == (chain.Hash{}) {
		return
	}
	if n.ledger.LacksPin() {
		n.log.Warn(waitingForPin, "hash", n.pin, "fix", n.missingPinFix())
	}
	if n.AwaitPin(ctx) != nil {
		return
	}
	pin, _ := n.ledger.Pin()
	n.log.Info("reached the trusted block, which is pinned", "height", pin.Height, "hash", pin.Hash)
	wasSplit := false
	for pause := splitCheckInterval; waits.Sleep(ctx, pause); {
		why := n.whyPinSplits()
		pause = splitCheckInterval
		if why != "" && !wasSplit {
			n.log.Warn("the pin separates this node from peers", "reason", why, "fix", condition.PinSplit.Row().Fix)
			pause = splitLogInterval
		}
		wasSplit = why != ""
	}
}
