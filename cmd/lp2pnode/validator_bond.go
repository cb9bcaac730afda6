package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
)

const aboutSeat = ` If your bond would be too small to make you a
validator, it prints a warning, and asks only on a terminal.`

func newValidatorBond(c *cli) *cobra.Command {
	return c.withBondOrder(&cobra.Command{
		Use:     "bond AMOUNT",
		Short:   "Add coins to your bond on a proof-of-stake chain.",
		Long:    "Add coins to your bond on a proof-of-stake chain. They count towards your voting power from the next epoch." + aboutQuorum + aboutSeat,
		Example: "  lp2pnode validator bond 1000",
	}, func(units uint64) chain.Transaction { return chain.Transaction{Amount: units} })
}

func newValidatorUnbond(c *cli) *cobra.Command {
	return c.withBondOrder(&cobra.Command{
		Use:     "unbond AMOUNT",
		Short:   "Withdraw coins from your bond on a proof-of-stake chain.",
		Long:    "Withdraw coins from your bond on a proof-of-stake chain. They are paid out after the delay that the chain sets in unbonding_blocks." + aboutQuorum + aboutSeat,
		Example: "  lp2pnode validator unbond 1000",
	}, func(units uint64) chain.Transaction { return chain.Transaction{Data: chain.UnbondOrder(units)} })
}

// withBondOrder makes a command send the order for its argument AMOUNT.
func (c *cli) withBondOrder(cmd *cobra.Command, order func(units uint64) chain.Transaction) *cobra.Command {
	return c.withOrder(cmd, func(ctx context.Context, s *sender, arg string) error {
		units, err := parseUnits(arg)
		if err != nil {
			return usagef("AMOUNT: %w", err)
		} else if units == 0 {
			return usagef("AMOUNT: want at least 1 coin")
		}
		return c.show(printSent)(s.sendOrder(ctx, order(units)))
	})
}
