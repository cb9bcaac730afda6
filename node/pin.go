package node

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// On a chain without validators, Config.Trust pins a block. The ledger and sync enforce that, and this file reports the wait for it.

const (
	waitingForPin = "waiting for a peer whose chain has the trusted block"
	missingPinFix = "if this lasts, check the hash in --trust and the node's peers; " +
		"if the node has followed another branch, stop it, and go back to before the fork with lp2pnode chain rollback"
)

// awaitsPin returns why the node does not have its pinned block yet, or "".
func (n *Node) awaitsPin() string {
	if !n.ledger.LacksPin() {
		return ""
	}
	return describePinWait(n.cfg.Trust, n.net.Sync())
}

// describePinWait gives no advice once headers have led to the pinned block, because its hash is then right.
func describePinWait(pin chain.Hash, sync chainsync.State) string {
	if sync.Proven {
		return fmt.Sprintf("catching up with the trusted block %s", pin)
	}
	return fmt.Sprintf("%s %s (%s)", waitingForPin, pin, missingPinFix)
}

// logPinWait logs that the node lacks its pinned block, and returns when it has the block or ctx ends.
func (n *Node) logPinWait(ctx context.Context) {
	if !n.ledger.LacksPin() {
		return
	}
	n.log.Warn(waitingForPin, "hash", n.cfg.Trust, "fix", missingPinFix)
	for {
		changed := n.ledger.Changed()
		if !n.ledger.LacksPin() {
			n.log.Info("reached the trusted block", "height", n.ledger.Required().Height, "hash", n.cfg.Trust)
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
