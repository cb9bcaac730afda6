package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/internal/stake"
)

// withoutFee hides --fee of a command that works only on chains with organisations.
func withoutFee(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Lookup("fee").Hidden = true
	return cmd
}

// beginOrder gets the rules and the organisations of the chain, for an order about them.
func (s *sender) beginOrder(ctx context.Context, cmd *cobra.Command) (*client.Organisations, error) {
	s.fee, s.waitBriefly = cmp.Or(s.fee, "0"), !cmd.Flags().Changed("wait")
	if err := s.fetchRules(ctx); err != nil {
		return nil, err
	}
	return s.node.Organisations(ctx)
}

// runOrder sends a transaction to the system account. It warns first if that could stop finality, or leaves a bond without a seat.
func (s *sender) runOrder(ctx context.Context, t chain.Transaction) (*job.Result, error) {
	if t.To = chain.SystemAddress; s.library == nil {
		if err := s.prepare(ctx, &t); err != nil {
			return nil, err
		}
	}
	if err := s.confirmSeat(ctx, t); err != nil {
		return nil, err
	}
	result, err := job.Order(ctx, s.node, jobSender{s}, t, func(warning *job.Error) error {
		hint := ""
		if warning.Code == job.CodeNoQuorum {
			hint = "; see lp2pnode validator list (in a permissioned network, a new node first needs lp2pnode member add)"
			withdrawal := ballot.ValidatorPlaceholder(s.key.Address()) // nobody seconds it
			if !s.keys.canAsk() && t.Data != chain.ProposeOrder(withdrawal.Validator, withdrawal.Power) {
				return fmt.Errorf("nothing was sent, because %w%s", warning, hint)
			}
		}
		return s.keys.warnAndAsk(ctx, warning.Error()+hint, "Send it anyway?")
	})
	if result != nil && result.Err != nil {
		err = nil // conclude adds advice to it
	}
	return result, err
}

// confirmSeat warns if an order leaves its sender with a bond but without a seat. On a terminal, it asks.
func (s *sender) confirmSeat(ctx context.Context, t chain.Transaction) error {
	t.From = s.key.Address()
	warning, err := job.CheckSeat(ctx, s.node, s.rules, t)
	if warning == nil {
		return err
	}
	return s.keys.warnAndAsk(ctx, warning.Error(), "Send it anyway?")
}

// sendOrder is like send, for an order.
func (s *sender) sendOrder(ctx context.Context, t chain.Transaction) (*sent, error) {
	result, err := s.runOrder(ctx, t)
	if err != nil {
		return nil, err
	}
	return s.conclude(ctx, result.Sent)
}

// sendToSystemAccount is sendOrder for the command send, whose user may not know that such a payment is a bond.
func (s *sender) sendToSystemAccount(ctx context.Context, t chain.Transaction) (*sent, error) {
	tx, err := s.sendOrder(ctx, t)
	if t.Amount > 0 && t.Data != "" && brokenRule(err).Rule == chain.RuleSystemAccount {
		return nil, errors.New("coins for the system account become a bond on this proof-of-stake chain, and a bond has no text: leave out --text, or check the address")
	}
	if t.Amount > 0 && tx != nil {
		fmt.Fprintf(s.keys.err, "This transaction bonds %s, because its receiver is the system account of a proof-of-stake chain. To get the bond back, run:\n\n"+
			"    lp2pnode validator unbond %d --key %s%s\n\n", count(t.Amount, "coin"), t.Amount, s.key.Address(), s.keys.nodeFlags())
	}
	return tx, err
}

// checkReplacements returns an error if a higher fee would sign a bond again that the chain cannot take. An earlier
// release may have left one in the mempool. The zero id means all transactions of the key, as in client.Sender.Replace.
func (s *sender) checkReplacements(ctx context.Context, id chain.Hash, fee uint64) error {
	const searched = 1000 // by client.Sender.Replace
	var pending []*chain.Transaction
	if id == (chain.Hash{}) {
		pool, err := s.node.Pool(ctx, searched, 0)
		if err != nil {
			return err
		}
		for _, e := range pool.Transactions {
			pending = append(pending, e.Transaction.Transaction)
		}
	} else if status, err := s.node.Transaction(ctx, id); err != nil {
		return err
	} else if status.State == client.StatePending && !status.Transaction.IsZero() {
		pending = append(pending, status.Transaction.Transaction)
	}
	for _, t := range pending {
		if err := stake.Check(s.rules.Params, t); err != nil && t.From == s.key.Address() && t.Fee < fee {
			return fmt.Errorf("no fee was raised, because of transaction %s: %w", t.ID().Short(), err)
		}
	}
	return nil
}

// ensureOrder sends an order, and reports whether the tip has its effect. If another order was
// faster, it returns neither a transaction nor an error.
func (s *sender) ensureOrder(ctx context.Context, data string) (tx *sent, done bool, err error) {
	result, err := s.runOrder(ctx, chain.Transaction{Data: data})
	if err != nil {
		return nil, false, err
	}
	if result.Transaction != nil || !result.Done {
		tx, err = s.conclude(ctx, result.Sent)
	}
	return tx, result.Done, err
}

// warnAndAsk prints a warning. On a terminal, it then returns an error unless the user agrees.
func (c *cli) warnAndAsk(ctx context.Context, warning, question string) error {
	fmt.Fprintln(c.err, "warning:", printable(warning))
	if !c.canAsk() {
		return nil
	}
	yes, err := c.confirm(ctx, question)
	if err == nil && !yes {
		err = errors.New("nothing was sent")
	}
	return err
}
