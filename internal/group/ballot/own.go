package ballot

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
)

// Votes are the open votes of one validator, which has at most one of each kind. A zero ballot is none.
type Votes struct {
	Organisation chain.OrganisationBallot
	Validator    chain.Ballot
}

// Of returns the open votes of a validator.
func Of(voter chain.Address, v *client.Validators, all *client.Organisations) (own Votes) {
	for _, p := range all.Proposals {
		if p.Voter == voter {
			own.Organisation = OnOrganisation(p)
		}
	}
	for _, p := range v.Proposals {
		if p.Voter == voter {
			own.Validator = p.Ballot
		}
	}
	return own
}

// Goals says what each of the votes would change.
func (own Votes) Goals(v *client.Validators, all *client.Organisations) (goals []string) {
	if own.Organisation.Organisation != "" {
		goals = append(goals, OrganisationGoal(all, own.Organisation))
	}
	if own.Validator.Validator != "" {
		goals = append(goals, ValidatorGoal(v, own.Validator))
	}
	return goals
}

// Decided returns those of the votes whose goal is the case, or will be once a block is final.
func (own Votes) Decided(v *client.Validators, all *client.Organisations) (decided Votes) {
	if job.Count(own.Organisation, v, all).Decided {
		decided.Organisation = own.Organisation
	}
	if t := job.Count(own.Validator, v, all); t.Decided || t.DecidedAt > 0 {
		decided.Validator = own.Validator
	}
	return decided
}

// CastBefore returns those of a validator's open votes that it has cast before a time. The system account
// keeps no dates, so it looks for them among the orders since then.
func (own Votes) CastBefore(ctx context.Context, node *client.Client, voter chain.Address, limit time.Time) (Votes, error) {
	for before := ""; own != (Votes{}); {
		page, err := node.History(ctx, chain.SystemAddress, before, 100)
		if err != nil {
			return Votes{}, fmt.Errorf("read the governance transactions: %w", err)
		}
		for _, e := range page.Entries {
			if time.UnixMilli(int64(e.Timestamp)).Before(limit) {
				return own, nil
			}
			if t := e.Transaction.Transaction; t != nil && t.From == voter {
				own = own.without(t.Data)
			}
		}
		if page.Next == "" || page.Next == before {
			break
		}
		before = page.Next
	}
	return Votes{}, nil
}

// without drops the vote of the kind that an order casts (protocol §12.2 and §12.11).
func (own Votes) without(order string) Votes {
	switch {
	case strings.HasPrefix(order, `{"power":`):
		own.Validator = chain.Ballot{}
	case strings.HasPrefix(order, `{"administrator":`), strings.HasPrefix(order, `{"remove":`):
		own.Organisation = chain.OrganisationBallot{}
	}
	return own
}
