package job

import (
	"context"
	"maps"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// checkFinality returns a warning if no block might become final after the order.
func (o order) checkFinality(ctx context.Context, node *client.Client, rules *chain.Rules) (warning *Error, err error) {
	stake := rules.Params.Consensus == "stake"
	if len(rules.Params.Validators) == 0 || stake && o.bond+o.Unbond == 0 || !stake && o.Validator == "" {
		return nil, nil
	}
	v, err := node.Validators(ctx)
	if err != nil {
		return nil, err
	}
	before, after := powers(v.AtTip()), powers(v.AtTip())
	if !stake {
		after[o.Validator] = o.Power
	} else if before, after, err = o.elect(ctx, node, v, rules.Params.MinBond); err != nil {
		return nil, err
	}
	maps.DeleteFunc(after, func(_ chain.Address, power uint64) bool { return power == 0 })
	switch {
	case maps.Equal(before, after), !stake && len(after) == 0: // the node refuses to remove the last validator
		return nil, nil
	case len(after) == 0:
		return errorf(CodeLastBond, "this takes back the last bond: the present validators stay without one, and the first key that then bonds %d or more becomes the only validator, which stops the chain if that key runs no node", max(1, rules.Params.MinBond)), nil
	}
	peers, err := node.Peers(ctx)
	if err != nil {
		return nil, err
	}
	online, needed := v.QuorumOf(after, peers)
	if online >= needed {
		return nil, nil
	}
	advice := "first connect the missing nodes, or remove validators that are gone"
	if own, _ := v.QuorumOf(chain.Validators{o.from: 1}, peers); stake && own == 0 && o.bond > 0 {
		advice = "the key " + string(o.from) + " would become a validator, but no connected node has it: bond with the key of a running node"
	} else if stake {
		advice = "first connect the missing nodes, or let the working ones bond more"
	}
	return errorf(CodeNoQuorum, "this change would lose the quorum: a final block would need power %d, and this node sees only %d online; %s", needed, online, advice), nil
}

// elect returns the validators that the next epoch would have without the order, and with it. The
// orders in the pool count, because they come first.
func (o order) elect(ctx context.Context, node *client.Client, v *client.Validators, minBond uint64) (before, after chain.Validators, err error) {
	system, err := bondsAfterPool(ctx, node, v)
	if err != nil {
		return nil, nil, err
	}
	before = system.Elect(minBond)
	o.changeBond(system.Bonds)
	return before, system.Elect(minBond), nil
}

// bondsAfterPool returns the validators and the bonds that the system account has once the waiting orders are in a block.
func bondsAfterPool(ctx context.Context, node *client.Client, v *client.Validators) (*chain.SystemAccount, error) {
	pool, err := node.Pool(ctx, maxPoolPage, 0)
	if err != nil {
		return nil, err
	}
	system := &chain.SystemAccount{Validators: powers(v), Bonds: map[chain.Address]uint64{}}
	for _, b := range v.Bonds {
		system.Bonds[b.Address] = b.Amount
	}
	for _, e := range pool.Transactions {
		if e.Transaction.To == chain.SystemAddress {
			parseOrder(e.Transaction.Transaction).changeBond(system.Bonds)
		}
	}
	return system, nil
}

func (o order) changeBond(bonds map[chain.Address]uint64) {
	switch held := bonds[o.from] + o.bond; {
	case o.Unbond > held: // the node refuses it
	case o.Unbond == held:
		delete(bonds, o.from)
	default:
		bonds[o.from] = held - o.Unbond
	}
}

// maxPoolPage is the most entries that a node puts into one answer.
const maxPoolPage = 1000
