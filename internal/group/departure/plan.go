package departure

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// These errors of NewPlan say which part of a Request has to change.
var (
	ErrNoNode     = errors.New("no node is known to belong to")
	ErrOwnerStays = errors.New("the owner of the network stays, so no next one is needed")
	ErrSuccessor  = errors.New("cannot own the network")
)

// Request is whom an operator wants to expel.
type Request struct {
	Organisation string          // "" if only nodes leave
	Nodes        []chain.Address // in addition to those that are known as the organisation's
	Successor    chain.Address   // who owns the group if its owner leaves; "" lets NewPlan choose
}

// Plan is what is still to do for a request. Voters with the same lists get the same plan.
type Plan struct {
	Organisation string
	Nodes        []chain.Address // that are still validators or members, sorted
	Validator    chain.Address   // the one of Nodes to vote on, or ""; a validator has one open proposal
	Successor    chain.Address   // "" unless one of Nodes owns the group
}

// NewPlan returns the plan for a request, or says why the operator cannot vote for it now.
func NewPlan(g Group, r Request) (p Plan, err error) {
	if g.Members.Waiting {
		return p, errors.New("this node waits for the member list: connect it to a member, and repeat the command")
	}
	p.Organisation = r.Organisation
	if p.Nodes, err = g.leavers(r); err != nil {
		return p, err
	}
	staying := slices.DeleteFunc(slices.Clone(g.Validators.Validators), func(v client.Validator) bool { return p.has(v.Address) })
	if i := slices.IndexFunc(p.Nodes, g.IsValidator); i >= 0 {
		p.Validator = p.Nodes[i]
	}
	switch {
	case p.Validator != "" && g.Validators.Consensus == "stake":
		return p, fmt.Errorf("%s is a validator by its bond, and nobody votes on that: it stays admitted until it runs lp2pnode validator unbond", p.Validator)
	case p.Validator != "" && len(staying) == 0:
		return p, errors.New("no validator would be left: first add another one with lp2pnode validator propose")
	}
	if p.has(g.Members.Owner) {
		if p.Successor, err = p.chooseSuccessor(g, staying, r.Successor); err != nil {
			return p, err
		}
	} else if r.Successor != "" && r.Successor != g.Members.Owner {
		return p, ErrOwnerStays
	}
	return p, nil
}

func (p Plan) has(id chain.Address) bool { return slices.Contains(p.Nodes, id) }

// LeavesNoTolerance reports whether the plan removes a validator, and the failure of a single one of
// the others could then stop finality.
func (p Plan) LeavesNoTolerance(g Group) bool {
	var total, largest uint64
	for _, v := range g.Validators.Validators {
		if !p.has(v.Address) {
			total += v.Power
			largest = max(largest, v.Power)
		}
	}
	return p.Validator != "" && total-largest < chain.Quorum(total)
}

// leavers returns the nodes of a request that are still validators or members.
func (g Group) leavers(r Request) ([]chain.Address, error) {
	var found []chain.Address
	var unknown []string
	for _, n := range g.nodes() {
		organisation, named := g.organisationOf(n), slices.Contains(r.Nodes, n.ID)
		switch {
		case named && r.Organisation != "" && n.Organisation != "" && n.Organisation != r.Organisation && !n.Leaving:
			return nil, fmt.Errorf("%s is the node of %s, not of %s: check the address with lp2pnode member list", n.ID, n.Organisation, r.Organisation)
		case named, organisation != "" && organisation == r.Organisation:
			found = append(found, n.ID)
		case n.Organisation == "": // a node that does not want to leave may take any name
			unknown = append(unknown, g.Label(n.ID))
		}
	}
	_, removed := g.organisation(r.Organisation)
	if removed { // its nodes have usually left, and the command is only repeated
		unknown = nil
		for _, id := range g.surplusValidators() {
			unknown = append(unknown, g.Label(id))
		}
	}
	if r.Organisation != "" && len(found) == 0 {
		switch {
		case len(r.Nodes) > 0 && removed:
		case len(r.Nodes) > 0:
			return nil, fmt.Errorf("%s is neither a member nor a validator: check the address with lp2pnode member list", r.Nodes[0])
		case len(unknown) > 0:
			return nil, fmt.Errorf("%w %s, but it may be one of %s", ErrNoNode, r.Organisation, strings.Join(unknown, ", "))
		}
	}
	slices.Sort(found)
	return found, nil
}

// chooseSuccessor returns the next owner. Without a wish, that is the first validator that stays,
// since all voters have to name the same one. It never follows another validator's nomination,
// which would let that one choose alone.
func (p Plan) chooseSuccessor(g Group, staying []client.Validator, wish chain.Address) (chain.Address, error) {
	switch {
	case len(staying) == 0:
		return "", fmt.Errorf("%s owns the network, and only validators can name another owner, but this chain has none", g.Members.Owner)
	case p.has(wish):
		return "", fmt.Errorf("%s leaves, so it %w", wish, ErrSuccessor)
	case wish != "" && !g.IsMember(wish) && !g.IsValidator(wish):
		return "", fmt.Errorf("%s is neither a member nor a validator, so it %w", wish, ErrSuccessor)
	case wish != "":
		return wish, nil
	case staying[0].Missing != "":
		return "", fmt.Errorf("%s is the first validator that stays, but it is missing, so it %w", g.Label(staying[0].Address), ErrSuccessor)
	}
	return staying[0].Address, nil
}
