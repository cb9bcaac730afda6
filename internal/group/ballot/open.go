package ballot

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// The values of client.Vote.Kind.
const (
	KindEnd          = "end"
	KindValidator    = "validator"
	KindOrganisation = "organisation"
	KindOwner        = "owner"
)

// Kinds lists them all.
var Kinds = []string{KindEnd, KindValidator, KindOrganisation, KindOwner}

func onValidator(v *client.Validators, b chain.Ballot) client.Vote {
	vote := client.Vote{Kind: KindValidator, Goal: ValidatorGoal(v, b), Validator: b.Validator, Power: b.Power}
	if Ends(v, b) {
		vote.Kind = KindEnd
	} else if !IsValidator(v.AtTip(), b.Validator) {
		vote.Goal += " as a validator"
	}
	return vote
}

func onOrganisation(all *client.Organisations, b chain.OrganisationBallot) client.Vote {
	return client.Vote{Kind: KindOrganisation, Goal: OrganisationGoal(all, b), Organisation: b.Organisation, Administrator: b.Administrator}
}

// Open returns the open votes on organisations and validators, each once, as the node with the address self sees them.
//
// The advice never takes a new key from the vote itself. Any one validator can propose a key of its
// own under the name of another, so an operator needs the line from the organisation.
func Open(self chain.Address, v *client.Validators, all *client.Organisations) (votes []client.Vote) {
	mayVote := IsValidator(v.AtTip(), self)
	add := func(vote client.Vote, t job.Tally, command string) {
		if !slices.ContainsFunc(votes, func(other client.Vote) bool { return VotesOf(other) == VotesOf(vote) }) {
			votes = append(votes, withTally(vote, t, self, mayVote, command))
		}
	}
	for _, p := range all.Proposals {
		if IsPlaceholderName(p.Organisation) { // The chain may have a vote that seconds another voter's placeholder.
			continue
		}
		b := OnOrganisation(p)
		add(onOrganisation(all, b), job.Count(b, v, all), organisationCommand(all, b))
	}
	for _, p := range v.Proposals {
		if !IsPlaceholder(p.Ballot) {
			add(onValidator(v, p.Ballot), job.Count(p.Ballot, v, nil), validatorCommand(v, all, p.Ballot))
		}
	}
	return votes
}

// OnOwner returns the open votes on the owner of a network. nominees has the choice of each validator that wants
// another owner. Nominations are not on the chain, so they count among the validators of the last final block.
func OnOwner(self chain.Address, v *client.Validators, nominees map[chain.Address]chain.Address) (votes []client.Vote) {
	for _, nominee := range slices.Compact(slices.Sorted(maps.Values(nominees))) {
		t := job.Tally{Needed: chain.Quorum(v.Total())}
		for _, one := range v.Validators {
			if nominees[one.Address] == nominee {
				t.Power += one.Power
				t.Voters = append(t.Voters, one)
			}
		}
		if 0 < t.Power && t.Power < t.Needed {
			vote := client.Vote{Kind: KindOwner, Goal: fmt.Sprintf("let %s own the network", nominee), Validator: nominee}
			votes = append(votes, withTally(vote, t, self, IsValidator(v, self), "validator nominate "+string(nominee)))
		}
	}
	return votes
}

// withTally says how far an open vote is, and names the command if the vote waits for self.
func withTally(vote client.Vote, t job.Tally, self chain.Address, mayVote bool, command string) client.Vote {
	vote.Voters = []chain.Address{}
	for _, one := range t.Voters {
		vote.Voters = append(vote.Voters, one.Address)
	}
	vote.Waiting = mayVote && !slices.Contains(vote.Voters, self)
	vote.Detail = fmt.Sprintf("a vote is open, to %s: %s", vote.Goal, t)
	if vote.Waiting {
		vote.Detail = fmt.Sprintf("a vote waits for this node's operator, to %s: %s", vote.Goal, t)
		vote.Fix = "if you agree, run lp2pnode " + command
	}
	return vote
}

// Waiting returns the votes on organisations and validators that wait for a node. A vote is no fault, so each check is OK.
func Waiting(votes []client.Vote) (checks []client.Check) {
	for _, vote := range votes {
		if !vote.Waiting || vote.Kind == KindOwner {
			continue
		}
		c := client.Check{Name: vote.Kind, OK: true, Detail: vote.Detail, Fix: vote.Fix}
		if vote.Kind == KindEnd {
			c.Name = KindValidator
		}
		checks = append(checks, c)
	}
	return checks
}

func validatorCommand(v *client.Validators, all *client.Organisations, b chain.Ballot) string {
	if b.Validator == ending.Address && b.Power == v.EndPower {
		return "chain end NAME, with the name of the ledger"
	}
	command := "validator propose " + string(b.Validator)
	isNew := !IsValidator(v.AtTip(), b.Validator) && !Ends(v, b)
	switch {
	case b.Power == 0:
		return command + " --power 0, or lp2pnode expel if the node should leave the network too"
	case b.Power != 1:
		return fmt.Sprintf("%s --power %d", command, b.Power)
	case isNew && len(all.Organisations) > 0:
		return "approve LINE --validator, with the line that its organisation has sent you, or lp2pnode " + command
	}
	return command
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
