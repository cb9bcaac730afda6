package main

import (
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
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

// runOrder sends a transaction to the system account. It first lets confirmSeat and confirmOrder decide.
func (s *sender) runOrder(ctx context.Context, t chain.Transaction) (*job.Result, error) {
	if t.To = chain.SystemAddress; s.library == nil {
		if err := s.prepare(ctx, &t); err != nil {
			return nil, err
		}
	}
	if err := s.confirmSeat(ctx, t); err != nil {
		return nil, err
	}
	result, err := job.Order(ctx, s.node, jobSender{s}, t, func(warning *job.Error) error { return s.confirmOrder(ctx, t, warning) })
	if jobCode(err) == job.CodeNoKey {
		return nil, asUsage(err)
	}
	if result != nil && result.Err != nil {
		err = nil // conclude adds advice to it
	}
	return result, err
}

// confirmOrder decides about an order that could stop finality. On a terminal, it asks. Without one, it refuses an order that
// would lose the quorum, because no vote could take that back.
func (s *sender) confirmOrder(ctx context.Context, t chain.Transaction, warning *job.Error) error {
	if warning.Code != job.CodeNoQuorum {
		return s.keys.warnAndAsk(ctx, warning.Error(), "Send it anyway?")
	}
	var b chain.Ballot
	_ = json.Unmarshal([]byte(t.Data), &b) // Other orders leave it empty.
	if b == ballot.ValidatorPlaceholder(s.key.Address()) {
		return nil // Nobody seconds the withdrawal of a vote, so it changes no validator.
	}
	hint := quorumHint
	if addsPower := b.Power > 0 || t.Amount > 0; addsPower {
		hint += " (in a permissioned network, a new node first needs lp2pnode member add)"
	}
	if !s.keys.canAsk() && !s.isVoteToEnd(ctx, b) {
		return errLosesQuorum(warning, hint)
	}
	return s.keys.warnAndAsk(ctx, warning.Error()+hint, "Send it anyway?")
}

// isVoteToEnd reports whether a ballot is meant to lose the quorum. The removal of a validator is not, even if it leaves the
// keyless one with enough power.
func (s *sender) isVoteToEnd(ctx context.Context, b chain.Ballot) bool {
	if b.Validator != ending.Address {
		return false
	}
	v, err := s.node.Validators(ctx)
	return err == nil && ballot.Ends(v, b)
}

// checkLaterOrder returns the error with which confirmOrder would refuse an order without asking. A command that takes
// other steps before that order calls it first.
func (s *sender) checkLaterOrder(ctx context.Context, from chain.Address, data string) error {
	if s.keys.canAsk() {
		return nil
	}
	warning, err := job.CheckOrder(ctx, s.node, s.rules, chain.Transaction{From: from, To: chain.SystemAddress, Data: data})
	if warning != nil && warning.Code == job.CodeNoQuorum {
		return errLosesQuorum(warning, quorumHint)
	}
	return err
}

// quorumHint follows the warning job.CodeNoQuorum.
const quorumHint = "; see lp2pnode validator list"

func errLosesQuorum(warning *job.Error, hint string) error {
	return fmt.Errorf("nothing was sent, because %w%s, or confirm the change on a terminal", warning, hint)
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
