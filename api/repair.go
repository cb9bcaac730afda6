package api

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/lp2pnode/lp2pnode/node"
)

// independentOfChain lists the operations whose answers stay right while the node fetches its chain
// again after damage. All others are refused meanwhile, so a new operation is safe until it is listed.
var independentOfChain = []string{
	"status", "peers", "discovery", "forgetPeers", "genesis", "livez", "readyz", "openapi",
	"bans", "ban", "unban", "invitations", "revokeInvitation", "members", "addMember", "removeMember",
	"tokens", "addToken", "revokeToken", "signIn",
}

// neededForExport lists the operations that return blocks and decisions, which an import verifies. They
// are the way to save the chain of a store with wrong accounts or indexes.
var neededForExport = []string{"blocks", "block", "headers", "decisions"}

// unavailable is the problem of a node that is repairing its store.
func unavailable(code, why string) *problem {
	p := newProblem(http.StatusServiceUnavailable, "%s; ask another node, or try again after the repair", why).withCode(code)
	p.RetryAfter = retryAfter
	return p
}

// cannotAnswer returns a problem for an operation that depends on the chain, while the node fetches that
// again, or after it has found a wrong row in a quick copy. An empty list, an old tip or a used nonce would
// be a wrong answer. Otherwise it returns nil.
func cannotAnswer(n *node.Node, operation string) error {
	code, why := n.CannotAnswer()
	if code == "" || slices.Contains(independentOfChain, operation) {
		return nil
	}
	mark := n.Store().Unverified()
	if code != "store_wrong" || mark == nil {
		return unavailable(code, "the node cannot say: "+why)
	}
	if slices.Contains(neededForExport, operation) {
		return nil
	}
	return unavailable("store_damaged", fmt.Sprintf("the node's store is a damaged quick copy, which its operator has to replace (%s)", mark.Fault))
}

// cannotDeny returns a problem while the node must not answer that something does not exist, because its
// votes show that it has lost final blocks. Otherwise it returns nil. The other answers go on, since
// a recovery needs them.
func cannotDeny(n *node.Node) error {
	if why := n.LostBlocks(); why != "" {
		return unavailable("store_incomplete", "the node cannot say: "+why)
	}
	return nil
}
