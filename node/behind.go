package node

import "github.com/lp2pnode/lp2pnode/node/internal/rollcall"

// newRollCall returns nil on a chain without validators.
func newRollCall(n *Node) *rollcall.Caller {
	if n.finalizer == nil {
		return nil
	}
	return rollcall.New(n.host, n.key.seed, n.cfg.rules.Genesis().Hash, n.ledger, n.net)
}
