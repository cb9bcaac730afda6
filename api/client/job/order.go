package job

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
	"github.com/lp2pnode/lp2pnode/internal/stake"
)

// Order sends a transaction to the system account: a vote, a bond, or a change of a writer. Set its Data
// with a function such as chain.ProposeOrder, or its Amount for a bond. node must be the node of s.
// On a chain without stake, Order refuses an Amount and an unbonding with [CodeNoStake]. It refuses a vote to add a
// validator or an organisation whose address can have no key with [CodeNoKey], unless that is the vote to end the ledger.
//
// If the order could stop finality, Order first calls confirm, and sends nothing if that returns an
// error. If confirm is nil, the warning is the error. The warning of [CheckSeat] stops no order, and is
// only set in the Result.
//
// You can repeat a vote or a change of a writer. If the node refuses it because its effect is there
// already, that is no error, and the Result has Done, but no transaction. If something may have been
// sent, Order returns a Result also with an error.
func Order(ctx context.Context, node *client.Client, s Sender, t chain.Transaction, confirm func(warning *Error) error) (*Result, error) {
	if s == nil {
		return nil, errNilSender()
	}
	ctx = guard.OnlyTrusted(ctx)
	rules, err := s.Rules(ctx)
	if err != nil {
		return nil, err
	}
	t.From, t.To = s.Address(), chain.SystemAddress
	if err := stake.Check(rules.Params, &t); err != nil {
		return nil, withCode(CodeNoStake, err)
	}
	o := parseOrder(&t)
	warning, err := CheckOrder(ctx, node, rules, t)
	switch {
	case warning != nil && confirm == nil:
		err = warning
	case warning != nil:
		err = confirm(warning)
	}
	if err != nil {
		return nil, err
	}
	if warning == nil {
		if warning, err = CheckSeat(ctx, node, rules, t); err != nil {
			return nil, err
		}
	}
	result, err := sendUntilVoid(ctx, s, t)
	if result == nil {
		return nil, err
	}
	if len(rules.Params.Validators) == 0 { // Such a chain keeps the order as a text, so it is never Done.
		return result, err
	}
	if o.Validator != "" && isVoid(err) {
		awaitFinalTip(ctx, node)
	}
	done, unknown := o.isDone(ctx, node, result.State == client.SendRecorded)
	if done && isVoid(err) {
		return &Result{State: client.SendRefused, Err: err, Done: true}, nil
	}
	result.Done, result.Warning = done, warning
	if err == nil && result.State == client.SendRecorded {
		err = unknown
	}
	return result, err
}

// sendUntilVoid stops waiting for an order that the system account no longer accepts.
func sendUntilVoid(ctx context.Context, s Sender, t chain.Transaction) (*Result, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	return sendOne(ctx, s, client.SendOptions{Progress: func(p client.SendProgress) {
		if isVoid(p.Delay) {
			stop(p.Delay)
		}
	}}, t)
}

// awaitFinalTip waits a few seconds at most until the node's present tip is final. The system account at
// the tip decides about an order, but a node lists the validators of its last final block.
func awaitFinalTip(ctx context.Context, node *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var tip uint64
	for tick := time.Tick(100 * time.Millisecond); ; <-tick {
		s, err := node.Status(ctx)
		if err != nil || s.Final == nil {
			return
		}
		if tip = cmp.Or(tip, s.Height); s.Final.Height >= tip {
			return
		}
	}
}

// isVoid reports whether the node has refused an order because it does not fit the system account.
func isVoid(err error) bool {
	rule := brokenRule(err)
	return rule == chain.RuleSystemAccount || rule == chain.RuleWriter
}

// order has the fields of all orders (protocol §12.2 and §12.11).
type order struct {
	from chain.Address
	bond uint64

	chain.Ballot
	chain.OrganisationBallot
	Remove      string        `json:"remove"` // an organisation
	Unbond      uint64        `json:"unbond"`
	Add         chain.Address `json:"add"`
	Revoke      chain.Address `json:"revoke"`
	StolenSince uint64        `json:"stolen_since"`
}

// parseOrder returns what a transaction asks for. That is nothing if the node will refuse its form.
func parseOrder(t *chain.Transaction) (o order) {
	if t.Data == "" {
		o.bond = t.Amount
	} else if json.Unmarshal([]byte(t.Data), &o) != nil {
		o = order{}
	}
	o.from = t.From
	return o
}

// isVote reports whether the order is a vote on a validator or on an organisation.
func (o order) isVote() bool { return o.Validator != "" || o.Administrator != "" || o.Remove != "" }

// isDone reports whether the node's tip has the effect of the order, or has counted its vote.
func (o order) isDone(ctx context.Context, node *client.Client, recorded bool) (bool, error) {
	switch {
	case o.Add != "":
		account, err := node.Account(ctx, o.Add)
		return err == nil && account.Writer.Organisation == o.Organisation && account.Writer.Check(o.Add, false) == nil, err
	case o.Revoke != "":
		account, err := node.Account(ctx, o.Revoke)
		return err == nil && (account.Writer.State == chain.WriterRetired || account.Writer.State == chain.WriterStolen) && account.Writer.StolenSince == o.StolenSince, err
	case recorded || !o.isVote():
		return recorded, nil
	}
	v, err := node.Validators(ctx)
	if err != nil {
		return false, err
	}
	if o.Validator != "" {
		return Count(o.Ballot, v, nil).has(o.from), nil
	}
	all, err := node.Organisations(ctx)
	if err != nil {
		return false, err
	}
	if o.Remove != "" {
		o.Organisation = o.Remove
	}
	return Count(o.OrganisationBallot, v, all).has(o.from), nil
}
