package job

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
)

// checkIsRecord returns an error if a transaction has no record to withdraw, because it is an order or a
// payment without a text.
func checkIsRecord(ctx context.Context, node *client.Client, t *chain.Transaction) error {
	if t.To == chain.SystemAddress {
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
	if t.To == chain.SystemAddress {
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
	kind, undo := "a governance transaction", &nodeerr.UndoError{}
	if chain.Address(status.PeerID) != t.From {
		undo.Key = string(t.From)
	}
	switch o := parseOrder(t); {
	case o.bond > 0:
		kind = "a bond"
		undo.Advice = "to get the coins back, unbond them"
		undo.Command = fmt.Sprint("lp2pnode validator unbond ", o.bond)
	case o.Unbond > 0:
		kind = "an unbonding"
		undo.Advice = "to reverse it, bond the coins again"
		undo.Command = fmt.Sprint("lp2pnode validator bond ", o.Unbond)
	case o.isVote():
		kind = "a governance vote"
		undo.Advice = "while the vote is open, take it back"
		undo.Command = "lp2pnode validator withdraw"
	case o.Add != "":
		undo.Advice = "revoke the writer that it adds"
		undo.Command = fmt.Sprint("lp2pnode writer revoke ", o.Add)
	default:
		return errorf(CodeNotUndone, "transaction %s is %s, which a withdrawal does not undo: no other command undoes it either", t.ID().Short(), kind)
	}
	return errorf(CodeNotUndone, "transaction %s is %s, which a withdrawal does not undo: %w", t.ID().Short(), kind, undo)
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
