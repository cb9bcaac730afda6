package job

import (
	"context"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// CheckSeat returns a warning with CodeNoSeat if an order leaves its sender, t.From, with a bond that does not make it
// a validator in the next epoch. It returns nil for all orders that change no bond. Call it to ask a user before [Order].
func CheckSeat(ctx context.Context, node *client.Client, rules *chain.Rules, t chain.Transaction) (warning *Error, err error) {
	if rules == nil {
		return nil, errorf(CodeOptions, "the rules are nil: pass those of Sender.Rules")
	}
	o := parseOrder(&t)
	if rules.Params.Consensus != "stake" || o.bond+o.Unbond == 0 {
		return nil, nil
	}
	v, err := node.Validators(ctx)
	if err != nil {
		return nil, err
	}
	system, err := bondsAfterPool(ctx, node, v)
	if err != nil {
		return nil, err
	}
	return o.checkSeat(system, rules.Params.MinBond), nil
}

// checkSeat applies the order to the bonds of the system account.
func (o order) checkSeat(system *chain.SystemAccount, minBond uint64) *Error {
	if o.Unbond > system.Bonds[o.from] { // The node refuses it.
		return nil
	}
	o.changeBond(system.Bonds)
	held := system.Bonds[o.from]
	elected := system.Elect(minBond)
	if len(elected) == 0 {
		elected = system.Validators // They stay.
	}
	if held == 0 || elected[o.from] > 0 {
		return nil
	}
	const effect = "this leaves you with a bond of %d, which stays locked but gives no vote, because "
	if len(system.Elect(minBond)) < chain.MaxValidators {
		return errorf(CodeNoSeat, effect+"a validator needs at least %d (min_bond): bond %d more, or keep no bond", held, minBond, minBond-held)
	}
	needed := slices.Min(slices.Collect(maps.Values(elected))) + 1
	return errorf(CodeNoSeat, effect+"all %d seats are taken, and you need at least %d to win one: bond %d more, or keep no bond",
		held, chain.MaxValidators, needed, needed-held)
}
