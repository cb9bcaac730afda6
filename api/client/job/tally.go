package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// Tally is how far a vote of the validators is.
type Tally struct {
	Power   uint64             // of the validators that have cast it
	Needed  uint64             // the power with which it takes effect
	Voters  []client.Validator // empty if the node does not name them
	Decided bool               // what the vote asks for is the case, so the chain keeps no votes for it

	// DecidedAt is the height of the block in which the vote has passed, while that block is not final. Otherwise it is 0.
	// Until then, Decided is true for an organisation, which changes at the tip, but not for a validator.
	DecidedAt uint64
}

// Count counts the open votes on a validator, on an organisation, or on the owner of a group. For an
// organisation it needs all, which may otherwise be nil. It also counts the votes of pending, which
// may not be in a block yet. The node counts the votes on an owner itself, so then v may be nil too.
func Count[B chain.Ballot | chain.OrganisationBallot | client.Nominee](ballot B, v *client.Validators, all *client.Organisations, pending ...chain.Address) Tally {
	var t Tally
	voters := slices.Clone(pending)
	switch b := any(ballot).(type) {
	case client.Nominee:
		return Tally{Power: b.Power, Needed: b.Needed}
	case chain.Ballot:
		holdsAtTip := powers(v.AtTip())[b.Validator] == b.Power
		t.Decided = holdsAtTip && powers(v)[b.Validator] == b.Power
		for _, vote := range v.Decided {
			if holdsAtTip && vote.Validator == b.Validator {
				t.DecidedAt = vote.DecidedAt
			}
		}
		for _, p := range v.Proposals {
			if p.Ballot == b {
				voters = append(voters, p.Voter)
			}
		}
	case chain.OrganisationBallot:
		t.Decided = slices.Contains(all.Organisations, client.Organisation{Name: b.Organisation, Administrator: b.Administrator})
		for _, vote := range all.Decided {
			if t.Decided && vote.Organisation == b.Organisation {
				t.DecidedAt = vote.DecidedAt
			}
		}
		for _, p := range all.Proposals {
			if p.Organisation == b.Organisation && p.Administrator == b.Administrator {
				voters = append(voters, p.Voter)
			}
		}
	}
	tip := v.AtTip()
	t.Needed = chain.Quorum(tip.Total())
	for _, one := range tip.Validators {
		if slices.Contains(voters, one.Address) {
			t.Power, t.Voters = t.Power+one.Power, append(t.Voters, one)
		}
	}
	return t
}

// String returns a text such as "2 of 3 needed votes, from north, east; 1 missing".
func (t Tally) String() string {
	if t.DecidedAt > 0 {
		return fmt.Sprintf("decided in block %d, which is not final yet", t.DecidedAt)
	}
	text := fmt.Sprintf("%d of %d needed vote", t.Power, t.Needed)
	if t.Needed != 1 {
		text += "s"
	}
	var names []string
	for _, one := range t.Voters {
		names = append(names, cmp.Or(one.Name, string(one.Address)))
	}
	if len(names) > 0 {
		text += ", from " + strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s; %d missing", text, t.Needed-min(t.Needed, t.Power))
}

// has reports whether a validator needs not cast the vote again.
func (t Tally) has(voter chain.Address) bool {
	return t.Decided || t.DecidedAt > 0 || slices.ContainsFunc(t.Voters, func(one client.Validator) bool { return one.Address == voter })
}

func powers(v *client.Validators) chain.Validators {
	all := chain.Validators{}
	for _, one := range v.Validators {
		all[one.Address] = one.Power
	}
	return all
}
