package main

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
)

func newAccount(c *cli) *cobra.Command {
	k := &keyring{cli: c, isKeyAnArgument: true}
	cmd := c.withWide(&cobra.Command{
		Use:   "account [ADDRESS]",
		Short: "Show the balance or the payments of an account.",
		Long: `Show an account's balance, and the nonce of its next transaction.

ADDRESS may be abbreviated, or be the name of one of your keys. If you omit it, the command uses
your only key or the key named default, so name one if you have several others. If you have no keys,
it shows the account that receives the node's block rewards.

With --history, the command lists the account's transactions, the latest first, and the pending ones
above them. The sender pays the fee. Up to 1,000 rewards between two transactions share a row, and
payouts of unbonded stake are not listed. A payment to the account itself has the direction self, and
costs only its fee. Unless you pass --limit, the list also ends after the rewards of 1,000 blocks.

A transaction that one of the node's last ten reorgs has lost is marked as reverted, and does not count
towards the balance. With --json, such transactions are in a list of their own, named reverted.

On a chain with organisations, the command also shows which organisation the key writes for.`,
		Example: "  lp2pnode account\n  lp2pnode account alice --history",
	})
	history := cmd.Flags().Bool("history", false, "List the account's payments and rewards.")
	limit := cmd.Flags().Int("limit", defaultHistoryRows, "With --history, list at most `N` entries.")
	return c.withNodeAndKeys(onlyReads(cmd), func(ctx context.Context, node *client.Client, args []string) error {
		if cmd.Flags().Changed("limit") && !*history {
			return usagef("--limit needs --history")
		}
		if *limit < 1 {
			return usagef("--limit: want at least 1, got %d", *limit)
		}
		limits := payments.Limits{Entries: *limit}
		if !cmd.Flags().Changed("limit") {
			limits.Rewards = defaultHistoryRewards
		}
		address, err := k.lookUpAddress(ctx, node, first(args))
		named := (err == nil || errors.Is(err, errNoKey)) && hasOrganisations(ctx, node)
		switch {
		case errors.Is(err, errNoKey) && !named:
			status, err := localStatus(ctx, node)
			if err != nil {
				return err
			}
			if *history {
				return showAccountHistory(ctx, c, node, rewardAddress(status), limits)
			}
			return showRewards(ctx, c, node, status)
		case err != nil:
			return err
		case *history:
			return showAccountHistory(ctx, c, node, address, limits)
		case named:
			return showWriterAccount(ctx, c, node, address)
		}
		return c.show(func(out *printer, a *client.Account) {
			printAccount(out, a)
			if a.Balance > 0 || len(args) > 0 {
				return
			}
			if hint := k.rewardsHint(ctx, node, address); hint != "" {
				out.printf("\nThis account has no coins, but %s.\n", hint)
			}
		})(node.Account(ctx, address))
	})
}

// rewardAddress returns the account that receives the rewards of a node, or would if it mined.
func rewardAddress(status *client.Status) chain.Address {
	return cmp.Or(status.Miner, chain.Address(status.PeerID))
}

// showRewards shows the account that receives the rewards of the node, and how to spend them.
func showRewards(ctx context.Context, c *cli, node *client.Client, status *client.Status) error {
	own := chain.Address(status.PeerID)
	return c.show(func(out *printer, a *client.Account) {
		printAccount(out, a)
		switch {
		case a.Address != own:
			out.printf("\nThis account receives the rewards of the node. You have no key of your own; create one with lp2pnode key new.\n")
		case status.DataDir == "":
			out.printf("\nThis account belongs to the node's own key, which is on another machine or in memory.\n")
		default:
			out.printf("\nThis account belongs to the node's own key. To spend its coins, run:\n\n    %s\n", c.spendCommand(status.DataDir))
		}
	})(node.Account(ctx, rewardAddress(status)))
}

// showWriterAccount shows an account of a chain with organisations, and why its key may not write.
func showWriterAccount(ctx context.Context, c *cli, node *client.Client, address chain.Address) error {
	return c.show(func(out *printer, a *client.Account) {
		out.row("address", a.Address)
		out.row("organisation", cmp.Or(a.Writer.Organisation, "none"))
		if a.Writer.State != "" {
			out.row("state", writerState(a.Writer))
		}
		if a.Balance > 0 {
			out.row("balance", a.Balance)
		}
		printNonces(out, a)
		if why := node.CheckWriter(ctx, address); brokenRule(why).Rule == chain.RuleWriter {
			out.printf("\nThis key may not write: %s\n", why.Error())
		}
	})(node.Account(ctx, address))
}

func printAccount(out *printer, a *client.Account) {
	out.row("address", a.Address)
	out.row("balance", a.Balance)
	printNonces(out, a)
}

func printNonces(out *printer, a *client.Account) {
	out.row("nonce", a.Nonce)
	out.row("next nonce", a.NextNonce)
	pending := count(a.Pending, "transaction")
	if a.PendingDebit > 0 {
		pending += ", which will take " + count(a.PendingDebit, "coin")
	}
	out.row("pending", pending)
}
