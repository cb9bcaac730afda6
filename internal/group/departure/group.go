// Package departure plans how a member leaves a ledger, and finds what is left of members that have
// left in part. Admission fills three lists: the organisations, the validators and the members.
package departure

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/internal/problems"
)

// Group is the three lists as one node sees them. A list that the chain lacks is empty.
type Group struct {
	Organisations *client.Organisations
	Validators    *client.Validators
	Members       *client.Members
}

// Read asks a node for its lists. The client needs the node's token.
func Read(ctx context.Context, node *client.Client, params chain.Params) (g Group, err error) {
	g = Group{Organisations: &client.Organisations{}, Validators: &client.Validators{}}
	if params.Organisations != nil {
		if g.Organisations, err = node.Organisations(ctx); err != nil {
			return g, err
		}
	}
	if params.Validators != nil {
		if g.Validators, err = node.Validators(ctx); err != nil {
			return g, err
		}
	}
	g.Members, err = node.Members(ctx)
	return g, err
}

// nodes returns the members and the validators.
func (g Group) nodes() []client.MemberNode {
	all := slices.Clone(g.Members.Nodes)
	for _, v := range g.Validators.Validators { // An open network describes no nodes.
		if !slices.ContainsFunc(all, func(known client.MemberNode) bool { return known.ID == v.Address }) {
			all = append(all, client.MemberNode{ID: v.Address, Name: v.Name})
		}
	}
	return all
}

// organisationOf returns the organisation of a node, or "". A name counts only if nothing better is
// known, because each node chooses its own.
func (g Group) organisationOf(n client.MemberNode) string {
	if known, _ := g.organisation(n.Name); known && n.Organisation == "" {
		return n.Name
	}
	return n.Organisation
}

// organisation reports whether the validators have ever admitted a name, and have removed it since.
func (g Group) organisation(name string) (known, removed bool) {
	i := slices.IndexFunc(g.Organisations.Organisations, func(o client.Organisation) bool { return o.Name == name })
	return i >= 0, i >= 0 && g.Organisations.Organisations[i].Administrator == ""
}

// DescribeOwnRemoval says that the organisation of the node with these lists was removed, or returns "".
// A restored node may not know its organisation, which the chain does not record. It then concludes
// the removal from having lost both its vote and all its peers.
func (g Group) DescribeOwnRemoval(self chain.Address, hasPeers bool) string {
	i := slices.IndexFunc(g.Members.Nodes, func(n client.MemberNode) bool { return n.ID == self })
	if i < 0 || hasPeers && (g.IsValidator(self) || self == g.Members.Owner) { // the others have yet to vote
		return ""
	}
	n, removed := g.Members.Nodes[i], g.removedOrganisations()
	switch own := g.organisationOf(n); {
	case slices.Contains(removed, own):
		return problems.RemovedDetail(own)
	case own == "" && n.FormerValidator && !hasPeers && len(removed) > 0:
		return fmt.Sprintf("this node's organisation was probably removed: the chain shows the removal of this validator and of %s", strings.Join(removed, ", "))
	}
	return ""
}

// Including returns the lists with a description of a node that they lack. An expelled node may still
// receive the member list that no longer has it, just before the members disconnect it.
func (g Group) Including(n client.MemberNode) Group {
	if g.Members.Owner == "" || slices.ContainsFunc(g.Members.Nodes, func(known client.MemberNode) bool { return known.ID == n.ID }) {
		return g
	}
	members := *g.Members
	members.Nodes = append(slices.Clone(members.Nodes), n)
	g.Members = &members
	return g
}

func (g Group) removedOrganisations() (names []string) {
	for _, o := range g.Organisations.Organisations {
		if o.Administrator == "" {
			names = append(names, o.Name)
		}
	}
	return names
}

// HasLostMember reports whether an organisation, or the node of one of the founders, was removed.
func (g Group) HasLostMember(founders []chain.Address) bool {
	return len(g.removedOrganisations()) > 0 ||
		slices.ContainsFunc(founders, func(id chain.Address) bool { return !g.IsMember(id) && !g.IsValidator(id) })
}

// IsValidator reports whether a node is a validator.
func (g Group) IsValidator(id chain.Address) bool { return ballot.IsValidator(g.Validators, id) }

// IsMember reports whether a node is on the member list.
func (g Group) IsMember(id chain.Address) bool { return slices.Contains(g.Members.Members, id) }

// Label returns the address of a node, with its organisation or name if one is known.
func (g Group) Label(id chain.Address) string {
	for _, n := range g.nodes() {
		if name := cmp.Or(n.Organisation, n.Name); n.ID == id && name != "" {
			return fmt.Sprintf("%s (%s)", id, name)
		}
	}
	return string(id)
}
