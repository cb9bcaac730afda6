package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// chainsWhere returns those of the user's chains and of the services that match.
func (e environment) chainsWhere(matches func(localChain) bool) []localChain {
	return slices.DeleteFunc(e.chainsWith(serviceDirs()), func(one localChain) bool { return !matches(one) })
}

// nodeChoices returns the flags that select the nodes of some chains, which may be none.
func nodeChoices(chains []localChain) string {
	return cmp.Or(dataDirChoices(chains), "the --data-dir or the --api of its node")
}

// requireMeantNode is for commands that cannot be undone. It returns an error if the node was only a guess, as is one
// that merely holds the default port. The status comes from localStatus.
func (o *options) requireMeantNode(status *client.Status, node *client.Client) error {
	namesAddress := o.isFlag("api") || o.given("api") && !o.isFlag("data-dir")
	if namesAddress {
		return nil
	}
	uses := func(dir string) bool { return status.DataDir != "" && userdir.Same(dir, status.DataDir) }
	if o.given("data-dir") {
		if uses(o.node.DataDir) {
			return nil
		}
		return fmt.Errorf("the node at %s does not use %s, so nothing was sent: start the node of that directory, or name one with --api",
			node.Redacted(), o.node.DataDir)
	}
	own := o.env.chainsWhere(func(one localChain) bool { return one.Genesis == status.Genesis })
	isOnlyOne := len(own) == 1 && uses(own[0].Dir)
	isChosen := o.location.facts.Chosen != nil && uses(o.location.facts.Chosen.Dir)
	if isOnlyOne || isChosen {
		return nil
	}
	return usagef("the node at %s may not be the one that you mean, so nothing was sent: pass %s", node.Redacted(), nodeChoices(own))
}

// adviseOnPredecessors says how to reach the earlier ledgers that a node names. The advice continues an error's
// message, and is "" if there are none.
func (e environment) adviseOnPredecessors(ctx context.Context, node *client.Client) string {
	earlier, _ := node.Predecessors(ctx) // Without an answer, there is no advice.
	if len(earlier) == 0 {
		return ""
	}
	var names []string
	var local []localChain
	for _, params := range earlier {
		names = append(names, params.ChainID)
		genesis := genesisHash(params)
		local = append(local, e.chainsWhere(func(one localChain) bool { return one.Genesis == genesis })...)
	}
	return fmt.Sprintf("; if you mean the earlier ledger %s, pass %s", printable(strings.Join(names, " or ")), nodeChoices(local))
}
