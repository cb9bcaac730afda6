package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// withoutFee hides --fee of a command that works only on chains with organisations.
func withoutFee(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Lookup("fee").Hidden = true
	return cmd
}

// beginOrder gets the rules and the organisations of the chain, for an order about them.
func (s *sender) beginOrder(ctx context.Context, cmd *cobra.Command) (*client.Organisations, error) {
	s.fee, s.waitBriefly, s.untilVoid = cmp.Or(s.fee, "0"), !cmd.Flags().Changed("wait"), true
	if err := s.fetchRules(ctx); err != nil {
		return nil, err
	}
	return s.node.Organisations(ctx)
}

// sendOrder sends an order, and then calls done, which reports whether the tip has its effect. If
// another order was faster, sendOrder returns neither a transaction nor an error.
func (s *sender) sendOrder(ctx context.Context, data string, done func() (bool, error)) (*sent, error) {
	t := chain.Transaction{To: chain.RegisterAddress, Data: data}
	if s.library == nil {
		if err := s.prepare(ctx, &t); err != nil {
			return nil, err
		}
	}
	result := s.sendAll(ctx, t)[0]
	reached, unknown := done()
	if reached && isVoid(result.Err) {
		return nil, nil
	}
	if result.State == client.SendRecorded && unknown != nil {
		return nil, unknown
	}
	return s.conclude(ctx, result)
}

// isVoid reports whether the node has refused an order because it does not fit the register.
func isVoid(err error) bool {
	rule := brokenRule(err).Rule
	return rule == chain.RuleRegister || rule == chain.RuleWriter
}
