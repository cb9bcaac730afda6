package ballot

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// DecidedIn returns the votes that have passed in a block that is not final yet. The system account forgets a vote when it
// passes, so they are found by comparing the system account before and after that block.
func DecidedIn(block *chain.Block, before, after *chain.SystemAccount) (onValidators, onOrganisations []client.Vote) {
	validatorOrders, organisationOrders := castIn(block)
	former := &client.Validators{}
	for address, power := range before.Validators {
		former.Validators = append(former.Validators, client.Validator{Address: address, Power: power})
	}
	for _, address := range changedKeys(before.Validators, after.Validators) {
		b := chain.Ballot{Validator: address, Power: after.Validators[address]}
		vote := onValidator(former, b)
		vote.Voters = votersFor(b, before.Ballots, validatorOrders)
		onValidators = append(onValidators, decidedAt(block.Height, vote))
	}
	for _, name := range changedKeys(before.Organisations, after.Organisations) {
		b := chain.OrganisationBallot{Organisation: name, Administrator: after.Organisations[name]}
		all := &client.Organisations{Organisations: []client.Organisation{{Name: name, Administrator: before.Organisations[name]}}}
		vote := onOrganisation(all, b)
		vote.Voters = votersFor(b, before.OrganisationBallots, organisationOrders)
		onOrganisations = append(onOrganisations, decidedAt(block.Height, vote))
	}
	return onValidators, onOrganisations
}

func decidedAt(height uint64, vote client.Vote) client.Vote {
	vote.DecidedAt = height
	vote.Detail = fmt.Sprintf("the validators have decided to %s, but block %d with the deciding vote is not final yet", vote.Goal, height)
	return vote
}

// changedKeys returns the keys whose values differ, in ascending order.
func changedKeys[K ~string, V comparable](before, after map[K]V) []K {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key K) bool { return before[key] == after[key] })
}

// cast is a ballot in an order.
type cast[B comparable] struct {
	voter  chain.Address
	ballot B
}

// castIn returns the ballots that a block casts, in their order (protocol §12.2 and §12.11).
func castIn(block *chain.Block) (onValidators []cast[chain.Ballot], onOrganisations []cast[chain.OrganisationBallot]) {
	for _, t := range block.Transactions {
		var order struct {
			chain.Ballot
			chain.OrganisationBallot
			Remove string `json:"remove"`
		}
		if t.To != chain.SystemAddress || json.Unmarshal([]byte(t.Data), &order) != nil {
			continue
		}
		switch {
		case order.Validator != "":
			onValidators = append(onValidators, cast[chain.Ballot]{t.From, order.Ballot})
		case order.Administrator != "":
			onOrganisations = append(onOrganisations, cast[chain.OrganisationBallot]{t.From, order.OrganisationBallot})
		case order.Remove != "":
			onOrganisations = append(onOrganisations, cast[chain.OrganisationBallot]{t.From, chain.OrganisationBallot{Organisation: order.Remove}})
		}
	}
	return onValidators, onOrganisations
}

// votersFor returns who stood by a ballot when it passed, given the open ballots before a block and those that the block
// casts. Nobody can cast a ballot that has passed, so the last order with it is the deciding one.
func votersFor[B comparable](passed B, before map[chain.Address]B, orders []cast[B]) []chain.Address {
	open := map[chain.Address]B{}
	maps.Copy(open, before)
	voters := []chain.Address{}
	for _, order := range orders {
		open[order.voter] = order.ballot
		if order.ballot == passed {
			voters = slices.DeleteFunc(slices.Sorted(maps.Keys(open)), func(voter chain.Address) bool { return open[voter] != passed })
		}
	}
	return voters
}

// Decided returns the votes of both kinds that have passed in blocks that are not final yet.
func Decided(v *client.Validators, all *client.Organisations) []client.Vote {
	return slices.Concat(all.Decided, v.Decided)
}

// VotesOf returns the ballot of a vote on a validator or an organisation.
func VotesOf(vote client.Vote) Votes {
	return Votes{
		Organisation: chain.OrganisationBallot{Organisation: vote.Organisation, Administrator: vote.Administrator},
		Validator:    chain.Ballot{Validator: vote.Validator, Power: vote.Power},
	}
}
