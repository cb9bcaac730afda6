package node

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/rollcall"
)

// cutOffLag is how long a block may wait for finality at a node that gets the votes through others.
const cutOffLag = 15 * time.Second

// newRollCall returns nil on a chain without validators.
func newRollCall(n *Node) *rollcall.Caller {
	if n.finalizer == nil {
		return nil
	}
	return rollcall.New(n.host, n.key.SignForPeer, n.cfg.rules.Genesis().Hash, n.ledger, n.net)
}

// Behind returns why the node may lack the latest records, as a code and a sentence, or two empty
// strings. A node that is behind cannot say that a record is current, or that there is none. Call
// Behind before you read what it has to hold for.
//
// The codes are writes_paused, catching_up, store_wrong, rule_panicked, needs_upgrade, awaits_trust, conflict, and those of CutOff
// except pin_split.
//
// On a chain with validators, the node asks them unless it has done so within the last second. That
// takes a round trip, and at most three seconds. A node whose ledger has ended asks nobody.
func (n *Node) Behind(ctx context.Context) (code, why string) {
	if code, why = n.KnownBehind(); code != "" || n.rollCall == nil {
		return code, why
	}
	return n.callRoll(ctx)
}

// CutOff returns why the node is cut off from its network, as a code and a sentence, or two empty
// strings. Such a node may lack the latest blocks, and the confirmations that it adds prove nothing.
// CutOff does not block.
//
// A node without peers is cut off, unless it is alone on purpose: it has neither bootstrap entries nor other validators,
// and it either has Config.MineAlone, or produces blocks and is the only validator or remembers no peer.
// The code is remembered_unreachable if only remembered peers are missing, and otherwise
// no_peers. A node with peers is cut off with the code no_quorum if finality stalls while they are no quorum
// of the validators, and with pin_split if they all claim more work without its pinned block. Programs without a chain
// do not count as peers here.
func (n *Node) CutOff() (code, why string) {
	if n.net == nil || n.hasEnded() { // A stopped directory has no network, and an ended ledger needs none.
		return "", ""
	}
	validators, peers := n.ledger.Final().Validators, n.net.Nodes()
	hasOtherValidators := len(validators) > 1 || len(validators) == 1 && validators[n.key.address] == 0
	switch {
	case len(peers) > 0 && hasOtherValidators && isStalledWith(n, validators, peers):
		return "no_quorum", "its blocks do not become final, and it is connected to too few validators"
	case len(peers) > 0 && len(n.RefusedByPin()) == len(peers):
		return condition.PinSplit.Row().Code, "all its peers follow a chain without its pinned block"
	case len(peers) > 0:
	case n.miner == nil && !n.cfg.MineAlone, hasOtherValidators, n.connector.HasEntries():
		return "no_peers", n.noNodesText()
	case len(validators) == 0 && n.connector.HasPeers() && !n.cfg.MineAlone:
		return "remembered_unreachable", n.noNodesText() + ", but remembers some (check the network, or run lp2pnode peers forget all if they have left for good)"
	}
	return "", ""
}

// isStalledWith reports whether finality stalls while the node and its peers are no quorum.
func isStalledWith(n *Node, validators chain.Validators, peers []peer.ID) bool {
	power := validators[n.key.address]
	for _, id := range peers {
		power += validators[n.addresses.of(id)]
	}
	return !validators.HasQuorum(power) && finalLag(n) > cutOffLag
}

// noNodesText describes a node that is connected to no other. Its status may still count some peers.
func (n *Node) noNodesText() string {
	if len(n.net.NodesAndReaders()) > 0 {
		return "it has no peers with a chain"
	}
	return "it has no peers"
}
