package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/group/adoption"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	// adoptionTime is how long adopt waits for a block with the order, once the signatures are there.
	adoptionTime  = 15 * time.Second
	adoptionEvery = 200 * time.Millisecond
)

const aboutAdoption = `Under rules 2, validators produce blocks as soon as records arrive, so receipts come at the speed of
the network. An adoption cannot be undone. From then on, a node that does not know these rules stops
following the chain until it is upgraded, and refuses the data directory of a node that has adopted.
Receipts, verifiers and clients keep working as they are.`

func newValidatorAdopt(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "adopt VERSION",
		Short: "Sign for a new version of the consensus rules.",
		Long: `Sign for a new version of the consensus rules. Each operator runs the command once on their
validator's machine, in any order. The nodes fetch each other's signatures, and put them into a
single governance transaction as soon as all validators have signed, so one validator has to be
connected to all the others. Nothing changes until then. The signatures expire if the validators
change.

` + aboutAdoption + `

The command names the connected nodes that are too old and, on a terminal, asks for confirmation.`,
		Example: "  lp2pnode validator adopt 2 --check\n  lp2pnode validator adopt 2\n  lp2pnode validator adopt 2 --withdraw",
	}
	check := cmd.Flags().Bool("check", false, "Only show which nodes are too old and which validators have signed.")
	quorum := cmd.Flags().Bool("quorum", false, "Do without the remaining validators once those with more than two thirds of the voting power have passed this flag.")
	withdraw := cmd.Flags().Bool("withdraw", false, "Take back your signature, if the transaction has not been sent yet.")
	cmd.PreRun = func(*cobra.Command, []string) {
		if *check {
			onlyReads(cmd)
		}
	}
	return c.withAdmin(c.withWide(cmd), func(ctx context.Context, node *client.Client, args []string) error {
		version, err := input.Uint(args[0], 0, canonical.MaxInteger)
		switch {
		case err != nil:
			return usagef("VERSION: want the number of the rules, such as %d, got %.60q", chain.PairRules, args[0])
		case *check && *withdraw, *quorum && (*check || *withdraw):
			return usagef("pass only one of --check, --quorum and --withdraw")
		}
		status, err := node.Status(ctx)
		report := c.show(printAdoption)
		hasEnded := err == nil && status.Ended != nil
		if hasEnded {
			report = c.show(func(out *printer, a *client.Adoption) {
				out.printf("The ledger has ended with block %d under rules %d, so it cannot adopt other rules.\n", status.Ended.Height, a.Rules)
			})
		}
		switch {
		case *withdraw:
			return report(node.WithdrawAdoption(ctx, version))
		case *check, hasEnded && c.canAsk(): // Nobody should be asked to sign in vain.
			return report(node.Adoption(ctx, version))
		}
		return report(c.adopt(ctx, node, client.AdoptionRequest{Version: version, Quorum: *quorum}))
	})
}

// adopt lets the node sign after the operator has seen the consequences. If that signature was the last
// one, it waits a few seconds for the rules to take effect.
func (c *cli) adopt(ctx context.Context, node *client.Client, request client.AdoptionRequest) (*client.Adoption, error) {
	a, err := node.Adoption(ctx, request.Version)
	if err != nil || a.Rules >= a.Version {
		return a, err
	}
	if err := c.confirmAdoption(ctx, a, request.Quorum); err != nil {
		return nil, err
	}
	a, err = node.Adopt(ctx, request)
	deadline := time.After(adoptionTime)
	for tick := time.Tick(adoptionEvery); err == nil && a.Rules < a.Version && isUnderWay(a); {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-deadline:
			return a, nil
		case <-tick:
		}
		a, err = node.Adoption(ctx, request.Version)
	}
	return a, err
}

// isUnderWay reports whether the order is being sent, or has reached another validator's chain already.
func isUnderWay(a *client.Adoption) bool {
	return a.Enough || slices.ContainsFunc(a.Nodes, func(n client.AdoptionNode) bool { return n.Power > 0 && n.State == string(adoption.Adopted) })
}

func (c *cli) confirmAdoption(ctx context.Context, a *client.Adoption, quorum bool) error {
	c.explain(aboutAdoption)
	for _, n := range a.Nodes {
		if n.State == string(adoption.TooOld) {
			fmt.Fprintf(c.err, "warning: %s is too old for rules %d, and cannot follow the chain after the adoption until it is upgraded\n", printable(adoptionLabel(n)), a.Version)
		}
	}
	if quorum {
		fmt.Fprintln(c.err, "warning: a validator that is too old counts as offline after the adoption, so the ledger may tolerate no further failure")
	}
	if !c.canAsk() {
		return nil
	}
	yes, err := c.confirm(ctx, fmt.Sprintf("Sign for rules %d?", a.Version))
	if err == nil && !yes {
		return errors.New("nothing was signed")
	}
	return err
}

func adoptionLabel(n client.AdoptionNode) string {
	if n.Name == "" {
		return string(n.ID)
	}
	return fmt.Sprintf("%s (%s)", n.ID, n.Name)
}

func printAdoption(out *printer, a *client.Adoption) {
	out.headings("NODE", "NAME", "VALIDATOR", fmt.Sprint("RULES ", a.Version)).abridgeIfNeeded()
	var missing []string
	for _, n := range a.Nodes {
		role := "no"
		if n.Power > 0 {
			role = "yes"
		}
		out.row(n.ID, cmp.Or(n.Name, "-"), role, adoptionStateText(n))
		if n.Power > 0 && n.State != string(adoption.Signed) {
			missing = append(missing, cmp.Or(n.Name, string(n.ID)))
		}
	}
	switch {
	case a.Rules >= a.Version:
		out.printf("\nRules %d are in force.\n", a.Rules)
	case isUnderWay(a):
		out.printf("\nThe signatures are there, and their transaction waits for a block. lp2pnode status shows when rules %d are in force.\n", a.Version)
	case a.Signed:
		out.printf("\nYou have signed, and rules %d stay in force for now. Your node keeps waiting for %s to sign.\n", a.Rules, joinNames(missing))
		if slices.ContainsFunc(a.Nodes, func(n client.AdoptionNode) bool { return n.Power > 0 && n.State == string(adoption.TooOld) }) {
			out.printf("A validator that is too old has to be upgraded before it can sign, unless the others pass --quorum.\n")
		}
	default:
		out.printf("\nRules %d are in force, and this node offers no signature for rules %d.\n", a.Rules, a.Version)
	}
}

func adoptionStateText(n client.AdoptionNode) string {
	switch state := adoption.State(n.State); {
	case state == adoption.Signed && n.Quorum:
		return "signed, and a quorum suffices"
	case state == adoption.Able && n.Power > 0:
		return "not signed"
	case state == adoption.Able:
		return "ready"
	case state == adoption.TooOld:
		return "TOO OLD"
	case state == adoption.Unreachable:
		return "not connected"
	}
	return n.State
}
