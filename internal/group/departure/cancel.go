package departure

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
)

// Intent is what an operator has asked for, and the validators have not decided yet.
type Intent struct {
	ballot.Votes
	Removals []chain.Address // that are scheduled on the operator's node
}

// IntentOf returns the open votes of a validator, and all removals that the node has scheduled.
func (g Group) IntentOf(voter chain.Address) Intent {
	return Intent{ballot.Of(voter, g.Validators, g.Organisations), g.scheduled(func(client.MemberNode) bool { return true })}
}

// About returns the part of an intent that concerns an organisation and its nodes, or a single node.
// subject is a name or an address.
func (g Group) About(all Intent, subject string) (part Intent) {
	concerns := func(n client.MemberNode) bool { return string(n.ID) == subject || g.organisationOf(n) == subject }
	if all.Organisation.Organisation == subject {
		part.Organisation = all.Organisation
	}
	isVotedOn := func(n client.MemberNode) bool { return n.ID == all.Validator.Validator && concerns(n) }
	if string(all.Validator.Validator) == subject || slices.ContainsFunc(g.nodes(), isVotedOn) {
		part.Validator = all.Validator
	}
	part.Removals = g.scheduled(concerns)
	return part
}

// Late returns the votes of a validator that have passed in blocks that are not final yet. With a subject as for About,
// it returns only those that concern it.
func (g Group) Late(voter chain.Address, subject string) (late []client.Vote) {
	for _, vote := range ballot.Decided(g.Validators, g.Organisations) {
		isMeant := subject == "" || g.About(Intent{Votes: ballot.VotesOf(vote)}, subject).Votes != ballot.Votes{}
		if isMeant && slices.Contains(vote.Voters, voter) {
			late = append(late, vote)
		}
	}
	return late
}

// ScheduledWith returns the removals that wait for one of the votes.
func (g Group) ScheduledWith(votes ballot.Votes) []chain.Address {
	return g.scheduled(func(n client.MemberNode) bool {
		return votes.Validator == chain.Ballot{Validator: n.ID} ||
			n.Organisation != "" && votes.Organisation == chain.OrganisationBallot{Organisation: n.Organisation}
	})
}

func (g Group) scheduled(matches func(client.MemberNode) bool) (ids []chain.Address) {
	for _, n := range g.Members.Nodes {
		if n.Leaving && matches(n) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Cancel ends scheduled removals on the node with the address self. If the owner of the network was to
// leave, it also withdraws that node's nomination of a successor.
func (g Group) Cancel(ctx context.Context, node *client.Client, self chain.Address, removals []chain.Address) error {
	for _, id := range removals {
		if id == g.Members.Owner && g.IsValidator(self) { // first, so that a repetition still finds the removal
			if _, err := node.NominateOwner(ctx, string(id)); err != nil {
				return fmt.Errorf("withdraw the nomination of a new owner: %w", err)
			}
		}
		if _, err := node.CancelRemoval(ctx, string(id)); err != nil {
			return fmt.Errorf("cancel the removal of %s: %w", id, err)
		}
	}
	return nil
}
