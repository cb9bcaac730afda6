// Package ballot says what the open votes of the validators are about, which of them wait for
// the operator of a node, and how a vote is withdrawn.
package ballot

import (
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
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
	case IsValidator(v, b.Validator):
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

// Waiting returns the open votes that a validator has not cast, each once. A vote is no fault, so
// each check is OK.
//
// The advice never takes a new key from the vote itself. Any one validator can propose a key of its
// own under the name of another, so an operator needs the line from the organisation.
func Waiting(voter chain.Address, v *client.Validators, all *client.Organisations) (votes []client.Check) {
	if !IsValidator(v, voter) {
		return nil
	}
	add := func(name, goal string, t job.Tally, command string) {
		c := client.Check{Name: name, OK: true, Detail: fmt.Sprintf("a vote waits for you, to %s: %s", goal, t), Fix: "if you agree, run lp2pnode " + command}
		if !slices.Contains(votes, c) && !slices.ContainsFunc(t.Voters, func(one client.Validator) bool { return one.Address == voter }) {
			votes = append(votes, c)
		}
	}
	for _, p := range all.Proposals {
		if IsPlaceholderName(p.Organisation) { // seconded with an earlier release
			continue
		}
		b := OnOrganisation(p)
		add("organisation", OrganisationGoal(all, b), job.Count(b, v, all), organisationCommand(all, b))
	}
	for _, p := range v.Proposals {
		if IsPlaceholder(p.Ballot) {
			continue
		}
		if p.Validator == ending.Address && p.Power == v.EndPower {
			add("validator", ValidatorGoal(v, p.Ballot), job.Count(p.Ballot, v, nil), "chain end NAME, with the name of the ledger")
			continue
		}
		goal, command := ValidatorGoal(v, p.Ballot), "validator propose "+string(p.Validator)
		if p.Power != 1 {
			command += fmt.Sprintf(" --power %d", p.Power)
		}
		if p.Power == 0 {
			command += ", or lp2pnode expel if the node should leave the network too"
		}
		if !IsValidator(v, p.Validator) && !Ends(v, p.Ballot) {
			goal += " as a validator"
			if len(all.Organisations) > 0 && p.Power == 1 {
				command = "approve LINE --validator, with the line that its organisation has sent you, or lp2pnode " + command
			}
		}
		add("validator", goal, job.Count(p.Ballot, v, nil), command)
	}
	return votes
}

func organisationCommand(all *client.Organisations, b chain.OrganisationBallot) string {
	switch {
	case b.Administrator == "":
		return fmt.Sprintf("expel %s, or if its node should stay, lp2pnode organisation remove %[1]s", b.Organisation)
	case isActive(all, b.Organisation):
		return fmt.Sprintf("organisation replace-key LINE, with the line that %s has sent you", b.Organisation)
	}
	return fmt.Sprintf("approve LINE, with the line that %s has sent you", b.Organisation)
}
