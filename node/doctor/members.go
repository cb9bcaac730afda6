package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/departure"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// readGroup asks the running node for its lists, and notes whether its own organisation was removed.
func (c *checker) readGroup(ctx context.Context) {
	g, err := departure.Read(ctx, c.api, c.rules.Params)
	if err != nil {
		return // the member list needs the node's token, and other failures have their own checks
	}
	c.group = &g
	c.removed = g.Including(c.self()).DescribeOwnRemoval(c.self().ID, c.hasNodes())
}

func (c *checker) self() client.MemberNode {
	_, name, _ := strings.Cut(c.status.Agent, " ")
	return client.MemberNode{ID: chain.Address(c.status.PeerID), Name: name}
}

// isMoot reports whether a check of doctor or of the node would blame the network for the node's removal.
func (c *checker) isMoot(check string) bool {
	return c.removed != "" && slices.Contains([]string{"validators", "votes", "bootstrap", "peers", "lan", "reach", "sync", "tip", "finality"}, check)
}

// checkRemnants names the nodes that are still admitted although they have left in part. That is
// a problem only if the operators have decided that the node leaves.
func (c *checker) checkRemnants(ctx context.Context) (results []Result) {
	g := c.group
	if g == nil { // Without the node's token, its warnings are all there is.
		return c.warningsOf(condition.Removed, condition.MemberRemains)
	}
	founders := slices.Collect(maps.Keys(c.rules.Params.Validators))
	for _, fault := range g.Faults(c.self(), c.hasNodes(), founders) {
		results = append(results, reportedBy(fault, "%s", fault.Detail))
	}
	if c.removed != "" {
		return results
	}
	for _, r := range g.Remnants(founders) {
		// A removed node keeps the last list that had it, so only a peer shows that it is still a member.
		mayBeGone := r.Node == c.self().ID && !c.hasNodes()
		if found, fix := g.Describe(r); !r.IsFault() && !mayBeGone {
			results = append(results, ok("%s; %s", found, fix))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	open, _ := g.OpenInvitations(ctx, c.api, chain.Address(c.status.PeerID)) // a node that fails has other checks
	if len(open) > 0 && g.HasLostMember(founders) {
		results = append(results, ok("%s", departure.DescribeInvitations(open)))
	}
	return results
}
