package departure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
)

// Cause is why a node may have to leave.
type Cause int

// The first two causes are faults. The operators may intend the others.
const (
	OrganisationRemoved Cause = iota // the validators have removed its organisation
	Expelled                         // this node's operator has expelled it, and it is no validator
	FormerValidator                  // it was a validator
	Unaffiliated                     // it belongs to no known organisation, like an applicant
)

// Remnant is a node that is still admitted, although it may have to leave.
type Remnant struct {
	Node         chain.Address
	Organisation string // "" if none is known
	Cause        Cause
}

// IsFault reports whether the operators have decided that the node leaves.
func (r Remnant) IsFault() bool { return r.Cause <= Expelled }

// Remnants returns what is left of members that have left in part. former are nodes that are known
// to have been validators, beside those that the member list marks so.
func (g Group) Remnants(former []chain.Address) (found []Remnant) {
	surplus := g.surplusValidators()
	for _, n := range g.nodes() {
		r := Remnant{Node: n.ID, Organisation: g.organisationOf(n)}
		switch _, removed := g.organisation(r.Organisation); {
		case removed:
			r.Cause = OrganisationRemoved
		case slices.Contains(surplus, n.ID):
			r.Organisation, r.Cause = "", Unaffiliated
		case g.IsValidator(n.ID):
			continue
		case n.Leaving && !g.votesOn(r.Organisation):
			r.Cause = Expelled
		case n.FormerValidator || slices.Contains(former, n.ID):
			r.Cause = FormerValidator
		case r.Organisation == "" && len(g.Organisations.Organisations) > 0:
			r.Cause = Unaffiliated
		default:
			continue
		}
		found = append(found, r)
	}
	return found
}

// Faults returns the warnings of the node with these lists: that its own organisation was removed, or else which nodes
// are still admitted although the operators have decided that they leave. founders is as for Remnants.
func (g Group) Faults(self client.MemberNode, hasPeers bool, founders []chain.Address) (found []client.Check) {
	if removed := g.Including(self).DescribeOwnRemoval(self.ID, hasPeers); removed != "" {
		return []client.Check{{Name: "members", Code: problems.Removed, Detail: removed, Fix: problems.RemovedFix}}
	}
	for _, r := range g.Remnants(founders) {
		if detail, fix := g.Describe(r); r.IsFault() {
			found = append(found, client.Check{Name: "members", Code: problems.MemberRemains, Detail: detail, Fix: fix})
		}
	}
	return found
}

// surplusValidators returns the validators that may belong to a removed organisation, although they do
// not say so. It suspects one only if more validators than organisations are left, and if its name is
// no organisation's, or that of an organisation with another validator.
func (g Group) surplusValidators() (suspects []chain.Address) {
	all := g.Organisations.Organisations
	active := slices.DeleteFunc(slices.Clone(all), func(o client.Organisation) bool { return o.Administrator == "" })
	validators := slices.DeleteFunc(g.nodes(), func(n client.MemberNode) bool {
		_, removed := g.organisation(g.organisationOf(n))
		return removed || !g.IsValidator(n.ID)
	})
	if len(active) == len(all) || len(validators) <= len(active) {
		return nil
	}
	claims := map[string]int{}
	for _, n := range validators {
		claims[g.organisationOf(n)]++
	}
	for _, n := range validators {
		if claimed := g.organisationOf(n); n.Organisation == "" && (claimed == "" || claims[claimed] > 1) {
			suspects = append(suspects, n.ID)
		}
	}
	return suspects
}

// votesOn reports whether a vote to remove an organisation is open.
func (g Group) votesOn(organisation string) bool {
	return slices.ContainsFunc(g.Organisations.Proposals, func(p client.OrganisationProposal) bool {
		return p.Organisation == organisation && p.Administrator == ""
	})
}

// Describe says what a remnant can still do, and which command ends that.
func (g Group) Describe(r Remnant) (found, fix string) {
	still, where := g.Roles(r.Node), g.WhereToExpel(r.Node)
	switch node := g.Label(r.Node); r.Cause {
	case OrganisationRemoved:
		return fmt.Sprintf("%s is removed, but its node %s is still %s", r.Organisation, r.Node, still), fmt.Sprintf("run lp2pnode expel %s %s", r.Organisation, where)
	case Expelled:
		return fmt.Sprintf("you have expelled %s, but it is still %s", node, still), fmt.Sprintf("run lp2pnode expel %s %s", r.Node, where)
	case FormerValidator:
		found = fmt.Sprintf("%s is no longer a validator, but still %s", node, still)
	default:
		found = fmt.Sprintf("%s belongs to no known organisation, but is %s", node, still)
	}
	return found, fmt.Sprintf("if it should leave, run lp2pnode expel %s %s", r.Node, where)
}

// Roles says on which lists a node is, and what that lets it do.
func (g Group) Roles(id chain.Address) string {
	var roles []string
	if g.IsValidator(id) {
		roles = append(roles, "a validator")
	}
	if g.IsMember(id) {
		roles = append(roles, "a member")
	}
	if id == g.Members.Owner {
		return strings.Join(roles, ", ") + " and the owner of the network, so it reads the chain and can invite others"
	}
	return strings.Join(roles, " and ") + ", so it reads the chain"
}

// WhereToExpel says whose command the removal of a node still needs.
func (g Group) WhereToExpel(id chain.Address) string {
	if elected := g.electedOwner(); elected != "" {
		return g.whereDuringSuccession(id, elected)
	}
	owner := g.Members.Owner
	switch {
	case id == owner, g.IsValidator(id) && (owner == "" || g.IsValidator(owner)):
		return "on each validator"
	case g.IsValidator(id):
		return "on each validator and on the owner of the network, " + g.Label(owner)
	}
	return "on the owner of the network, " + g.Label(owner)
}

// electedOwner returns the node that the validators have elected as the next owner, if it has not taken
// the member list over yet, and otherwise "". The present owner can no longer change the list then.
func (g Group) electedOwner() chain.Address {
	for _, n := range g.Members.Nominees {
		if n.ID != g.Members.Owner && n.Power >= n.Needed {
			return n.ID
		}
	}
	return ""
}

// whereDuringSuccession is WhereToExpel while the member list waits for its elected owner.
func (g Group) whereDuringSuccession(id, elected chain.Address) string {
	where := "on the elected owner " + g.Label(elected) + " once it is online"
	switch {
	case id == elected:
		where = "on each validator once the elected owner " + g.Label(elected) + " is online"
	case g.IsValidator(id):
		where = "on each validator and " + where
	}
	nominee := string(g.Members.Owner)
	if id == g.Members.Owner {
		nominee = "with the address of another member"
	}
	return where + "; until then, the member list is frozen unless the validators run lp2pnode validator nominate " + nominee
}

// HowToRemoveValidator says how a node loses its seat among the validators v.
func HowToRemoveValidator(v *client.Validators, id chain.Address) string {
	if v.Consensus == "stake" {
		return "nobody votes on that on a proof-of-stake chain, so its own operator has to run lp2pnode validator unbond"
	}
	return "to remove that too, each operator runs lp2pnode expel " + string(id)
}
