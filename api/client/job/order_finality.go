package job

import (
	"context"
	"maps"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	addresses "github.com/lp2pnode/lp2pnode/internal/payee"
)

// CheckOrder returns the warning with which [Order] would call confirm, or the error [CodeNoKey], and sends nothing. Set the
// From of t. Use it for an order that comes last in a series, so that you do not have to give up halfway.
func CheckOrder(ctx context.Context, node *client.Client, rules *chain.Rules, t chain.Transaction) (warning *Error, err error) {
	o := parseOrder(&t)
	if o.Administrator != "" && rules.Params.Organisations != nil {
		if err := addresses.CheckSigner(o.Administrator); err != nil {
			return nil, withCode(CodeNoKey, err)
		}
	}
	stake := rules.Params.Consensus == "stake"
	if len(rules.Params.Validators) == 0 || stake && o.bond+o.Unbond == 0 || !stake && o.Validator == "" {
		return nil, nil
	}
	v, err := node.Validators(ctx)
	if err != nil {
		return nil, err
	}
	before, after := powers(v.AtTip()), powers(v.AtTip())
	if ending.HasEnded(before) { // There is no quorum to lose, and the node says that the ledger has ended.
		return nil, nil
	}
	if stake {
		before, after, err = o.elect(ctx, node, v, rules.Params.MinBond)
	} else {
		after[o.Validator] = o.Power
		err = checkCandidate(before, o.Ballot)
	}
	if err != nil {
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
	if keepsQuorum(v, peers, before, after) {
		return nil, nil
	}
	// The node is not among its own peers, but it is online, and the order may make it a validator.
	status, err := node.Status(ctx)
	if err != nil {
		return nil, err
	}
	peers = append(peers, client.Peer{ID: status.PeerID, State: client.PeerConnected})
	if keepsQuorum(v, peers, before, after) {
		return nil, nil
	}
	advice := "first connect the missing nodes, or remove validators that are gone"
	if own, _ := v.QuorumOf(chain.Validators{o.from: 1}, peers); stake && own == 0 && o.bond > 0 {
		advice = "the key " + string(o.from) + " would become a validator, but no connected node has it: bond with the key of a running node"
	} else if stake {
		advice = "first connect the missing nodes, or let the working ones bond more"
	}
	online, needed := v.QuorumOf(after, peers)
	return errorf(CodeNoQuorum, "this change would lose the quorum: a final block would need power %d, and this node sees only %d online; %s", needed, online, advice), nil
}

// checkCandidate returns an error if a ballot adds a validator that could never sign, and is not the vote to end the ledger.
func checkCandidate(validators chain.Validators, b chain.Ballot) error {
	isNew := b.Power > 0 && validators[b.Validator] == 0
	if !isNew || ending.Ends(validators, b) {
		return nil
	}
	if err := addresses.CheckSigner(b.Validator); err != nil {
		return withCode(CodeNoKey, err)
	}
	return nil
}

// keepsQuorum reports whether a change of the validators is safe for finality, as far as a node with these peers can tell.
// A change that only gives power to online validators is always safe, even if the node sees too few of the others.
func keepsQuorum(v *client.Validators, peers []client.Peer, before, after chain.Validators) bool {
	online, needed := v.QuorumOf(after, peers)
	if online >= needed {
		return true
	}
	for address, power := range before {
		if after[address] < power {
			return false
		}
	}
	wasOnline, _ := v.QuorumOf(before, peers)
	return online-wasOnline == after.Total()-before.Total()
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
