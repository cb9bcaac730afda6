package api

import (
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node"
)

// unavailable is the problem of a node that is repairing its store.
func unavailable(code, why string) *problem {
	p := newProblem(http.StatusServiceUnavailable, "%s; ask another node, or try again after the repair", why).withCode(code)
	p.RetryAfter = retryAfter
	return p
}

// cannotAnswer returns a problem for an operation that depends on the chain, while the node fetches that
// again or lacks its pinned block, or after it has found a wrong row in a quick copy. An empty list, an old tip or
// a used nonce would be a wrong answer. Otherwise it returns nil.
func cannotAnswer(n *node.Node, o *huma.Operation) error {
	code, why := n.CannotAnswer()
	if code == "" || has(o, independentOfChain) {
		return nil
	}
	if code == problems.PinMissing {
		return cannotConfirm(n, o, why)
	}
	mark := n.Store().Unverified()
	if code != "store_wrong" || mark == nil {
		return unavailable(code, "the node cannot say: "+why)
	}
	if has(o, neededForExport) {
		return nil
	}
	return unavailable("store_damaged", fmt.Sprintf("the node's store is a damaged quick copy, which its operator has to replace (%s)", mark.Fault))
}

// cannotConfirm is cannotAnswer for a node that lacks its pinned block. A new node does at first, so the problem also says
// that the node is behind, for which clients know how to wait.
func cannotConfirm(n *node.Node, o *huma.Operation, why string) error {
	if has(o, independentOfPin) {
		return nil
	}
	p := newProblem(http.StatusServiceUnavailable, "the node confirms nothing, because it is %s", why).withCode(problems.PinMissing)
	p.RetryAfter = retryAfter
	p.BehindCode, p.Behind = n.KnownBehind()
	return p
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
