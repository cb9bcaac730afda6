package client

import (
	"cmp"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Vote is a change on which the validators vote. It is open, or it is decided in a block that is not final yet.
type Vote struct {
	Kind      string          `json:"kind" doc:"what it is about: end (of the ledger), validator, organisation, or owner (of a permissioned network)"`
	Goal      string          `json:"goal" doc:"what it changes, such as: remove west"`
	Detail    string          `json:"detail" doc:"a sentence that says what it changes, and how far it is"`
	Voters    []chain.Address `json:"voters" doc:"the validators that have cast it"`
	Waiting   bool            `json:"waiting,omitempty" doc:"it is open, and this node is a validator that has not cast it"`
	Fix       string          `json:"fix,omitempty" doc:"the command with which this validator casts a waiting vote"`
	DecidedAt uint64          `json:"decided_at,omitempty" doc:"height of the block with the deciding vote, which is not final yet; absent while the vote is open"`

	Validator     chain.Address `json:"validator,omitempty" doc:"the validator whose power changes, or the nominated owner"`
	Power         uint64        `json:"power,omitempty" doc:"the validator's new voting power; absent in a vote to remove it"`
	Organisation  string        `json:"organisation,omitempty"`
	Administrator chain.Address `json:"administrator,omitempty" doc:"the organisation's new administration key; absent in a vote to remove it"`
}

// AtTip returns a copy whose Validators have the changes of Decided. These are the validators that cast the open
// proposals, and among which a further vote counts. Of an added validator, only the address and the power are set.
func (v *Validators) AtTip() *Validators {
	tip := *v
	tip.Validators = slices.Clone(v.Validators)
	for _, change := range v.Decided {
		i := slices.IndexFunc(tip.Validators, func(one Validator) bool { return one.Address == change.Validator })
		if i < 0 {
			i = len(tip.Validators)
			tip.Validators = append(tip.Validators, Validator{Address: change.Validator})
		}
		tip.Validators[i].Power = change.Power
	}
	tip.Validators = slices.DeleteFunc(tip.Validators, func(one Validator) bool { return one.Power == 0 })
	slices.SortFunc(tip.Validators, func(a, b Validator) int { return cmp.Compare(a.Address, b.Address) })
	return &tip
}
