package job

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// checkIsRecord returns an error if a transaction has no record to withdraw, because it is an order or a
// payment without a text.
func checkIsRecord(ctx context.Context, node *client.Client, t *chain.Transaction) error {
	if t.To == chain.RegisterAddress {
		params, err := node.Genesis(ctx)
		if err != nil {
			return err
		}
		if len(params.Validators) > 0 { // Without validators, the system account is an ordinary payee.
			return refuseOrder(ctx, node, t)
		}
	}
	if t.To == "" || t.Data != "" {
		return nil
	}
	advice := "ask the payee to send the coins back"
	if t.To == chain.RegisterAddress {
		advice = "nobody owns the system account of this chain, so the coins are lost"
	}
	return errorf(CodeNotUndone, "transaction %s is a payment, which no command undoes, even while it is pending: %s", t.ID().Short(), advice)
}

// refuseOrder returns the error for the withdrawal of an order, with the command that undoes the order.
func refuseOrder(ctx context.Context, node *client.Client, t *chain.Transaction) error {
	status, err := node.Status(ctx)
	if err != nil {
		return err
	}
	key := ""
	if chain.Address(status.PeerID) != t.From { // Without --key, the advice would change the bond or the vote of the node.
		key = " --key " + string(t.From)
	}
	kind, advice := "a governance transaction", "no other command undoes it either"
	switch o := parseOrder(t); {
	case o.bond > 0:
		kind = "a bond"
		advice = fmt.Sprintf("to get the coins back, run lp2pnode validator unbond %d%s", o.bond, key)
	case o.Unbond > 0:
		kind = "an unbonding"
		advice = fmt.Sprintf("to bond the coins again, run lp2pnode validator bond %d%s", o.Unbond, key)
	case o.isVote():
		kind = "a governance vote"
		advice = "to take the vote back while it is open, run lp2pnode validator withdraw" + key
	case o.Add != "":
		advice = fmt.Sprintf("to revoke the writer that it adds, run lp2pnode writer revoke %s%s", o.Add, key)
	}
	return errorf(CodeNotUndone, "transaction %s is %s, which a withdrawal does not undo: %s", t.ID().Short(), kind, advice)
}

// warnOfPayment sets the warning if the record that the caller withdraws is the text of a payment.
func (w *withdrawal) warnOfPayment(ctx context.Context) {
	target := w.named
	if target == nil {
		var err error
		if target, err = w.node.Transaction(ctx, w.last.ID); err != nil {
			return // A warning is not worth failing a withdrawal, and the verdict says the same.
		}
	}
	if hasReceiver(target) {
		w.warning = errorf(CodeNotUndone, "a withdrawal covers only the text of payment %s, so the coins stay paid to %s", target.ID.Short(), target.Transaction.To)
	}
}
