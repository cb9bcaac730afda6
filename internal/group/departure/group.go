// Package departure plans how a member leaves a ledger, and finds what is left of members that have
// left in part. Admission fills three lists: the organisations, the validators and the members.
package departure

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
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
	add := func(n client.MemberNode) {
		if !slices.ContainsFunc(all, func(known client.MemberNode) bool { return known.ID == n.ID }) {
			all = append(all, n)
		}
	}
	for _, v := range g.Validators.Validators { // an open network describes no nodes
		add(client.MemberNode{ID: v.Address, Name: v.Name})
	}
	for _, id := range g.Members.Members { // nor does an earlier release
		add(client.MemberNode{ID: id})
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
