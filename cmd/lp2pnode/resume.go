package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/node"
)

func newValidatorResume(c *cli) *cobra.Command {
	return c.withSettings(&cobra.Command{
		Use:   "resume",
		Short: "Let a validator vote that has lost its record of votes.",
		Long: `Let a validator vote that has lost its record of votes, votes.jsonl. Stop the node first.

Such a validator votes again by itself when the others make a new block final, or when it has
asked all of them. Use this command only if neither can happen, and if you know that the key has
not voted on the blocks that wait to be final: it was off, or has never run. Otherwise it may
contradict itself. If you do not know, make a recovery instead (lp2pnode validator recover).`,
		Example: "  lp2pnode validator resume --data-dir ~/union",
	}, func(context.Context, []string) error {
		return c.editDirectory(node.ReadWrite, func(d *node.Directory) error {
			switch changed, err := d.ResumeVoting(); {
			case err != nil:
				return err
			case changed:
				c.out.printf("The validator votes again. Start the node.\n")
			default:
				c.out.printf("Nothing changed: the validator has its record of votes.\n")
			}
			return nil
		})
	}, "data-dir", "genesis")
}
