package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
)

func newWithdraw(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "withdraw NAME",
		Short: "Withdraw your latest record about a subject.",
		Long: `Withdraw your latest record about a subject. NAME is the subject, or the record's transaction ID.
You must sign with the key that signed the record, or with another key of the same organisation.

The record stays on the chain, but lp2pnode find, history and verify show it as withdrawn. It is
safe to repeat the command, and you can still record a new version later.

A withdrawal undoes neither a payment nor a governance transaction. You can withdraw the text of a
payment, but its coins stay paid.`,
		Example: "  lp2pnode withdraw reports/2026 --reason 'wrong figures'\n  lp2pnode withdraw ID --wait",
	}
	reason := cmd.Flags().String("reason", "", "Record this `TEXT` as the reason, which everyone can read.")
	return c.withSender(cmd, func(ctx context.Context, s *sender, args []string) error {
		s.once, s.waitBriefly = true, !cmd.Flags().Changed("wait")
		result, err := job.Withdraw(waitWhileBehind(ctx), s.node, jobSender{s}, args[0], *reason)
		undo, hasUndo := errors.AsType[*nodeerr.UndoError](err)
		switch {
		case jobCode(err) == job.CodeNoRecord && abbrev.Unmistakable(abbrev.Transaction, args[0]):
			return errors.Join(err, abbrev.RequireFull(abbrev.Transaction, args[0]))
		case jobCode(err) == job.CodeNoRecord:
			return fmt.Errorf("%w; see lp2pnode history %s%s%s", err, shellQuote(args[0]), c.nodeFlags(), c.env.adviseOnPredecessors(ctx, s.node))
		case hasUndo: // The hint for another key would not help, so the error is not wrapped.
			return fmt.Errorf("%s, as in: %s", err.Error(), c.undoCommand(undo))
		case result == nil:
			return err
		case jobCode(result.Warning) == job.CodeLastBatch:
			fmt.Fprintln(c.err, "The status of a log is that of its last batch. If the log goes on, verify no longer shows this withdrawal.")
		case jobCode(result.Warning) == job.CodeNotUndone:
			fmt.Fprintln(c.err, "warning:", printable(result.Warning.Error()))
		}
		tx, err := s.conclude(ctx, result.Sent)
		if tx != nil && tx.Reused {
			fmt.Fprintln(c.err, "Your key has sent this withdrawal before.")
		}
		return c.showSent(tx, err)
	})
}

// undoCommand returns the command that undoes an order on this node. Without a key, it would sign with the node's.
func (c *cli) undoCommand(undo *nodeerr.UndoError) string {
	if undo.Key == "" {
		return undo.Command + c.nodeFlags()
	}
	return undo.Command + " --key " + undo.Key + c.nodeFlags()
}
