// Package ballot says what the votes of the validators are about, which of them wait for the
// operator of a node or for a final block, and how a vote is withdrawn.
package ballot

import (
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// OnOrganisation returns the ballot of a proposal.
func OnOrganisation(p client.OrganisationProposal) chain.OrganisationBallot {
	return chain.OrganisationBallot{Administrator: p.Administrator, Organisation: p.Organisation}
}

// OrganisationGoal says what a ballot would change.
func OrganisationGoal(all *client.Organisations, b chain.OrganisationBallot) string {
	switch {
	case b.Administrator == "":
		return "remove " + b.Organisation
	case isActive(all, b.Organisation):
		return fmt.Sprintf("replace the administration key of %s by %s", b.Organisation, b.Administrator)
	}
	return fmt.Sprintf("admit %s with the administration key %s", b.Organisation, b.Administrator)
}

// ValidatorGoal says what a ballot would change.
func ValidatorGoal(v *client.Validators, b chain.Ballot) string {
	switch {
	case Ends(v, b):
		return "end the ledger"
	case b.Power == 0:
		return "remove " + string(b.Validator)
	case IsValidator(v.AtTip(), b.Validator):
		return fmt.Sprintf("give %s power %d", b.Validator, b.Power)
	case b.Power > 1:
		return fmt.Sprintf("add %s with power %d", b.Validator, b.Power)
	}
	return "add " + string(b.Validator)
}

// IsValidator reports whether an address is among the validators.
func IsValidator(v *client.Validators, a chain.Address) bool {
	return slices.ContainsFunc(v.Validators, func(one client.Validator) bool { return one.Address == a })
}

func isActive(all *client.Organisations, name string) bool {
	return slices.ContainsFunc(all.Organisations, func(o client.Organisation) bool { return o.Name == name && o.Administrator != "" })
}
