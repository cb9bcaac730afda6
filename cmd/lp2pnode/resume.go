package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/node"
)

func newValidatorResume(c *cli) *cobra.Command {
	return c.withSettings(c.withJSON(&cobra.Command{
		Use:   "resume",
		Short: "Let a validator vote that has lost its record of votes.",
		Long: `Let a validator vote that has lost its record of votes, votes.jsonl. Stop the node first.

Such a validator votes again by itself when the others make a new block final, or when it has
asked all of them. Use this command only if neither can happen. First let the node catch up with
its peers. Then you must know that the key has not voted, on any machine, since the last final
block of this directory. Otherwise it may contradict itself. If you do not know, make a recovery
instead (lp2pnode validator recover).`,
		Example: "  lp2pnode validator resume --data-dir ~/union",
	}), func(context.Context, []string) error {
		return c.editRepairedDirectory(node.ReadWrite, func(d *node.Directory) error {
			changed, err := d.ResumeVoting()
			switch result := (fields{"changed": changed, "final_height": d.Ledger().Final().Height}); {
			case err != nil:
				return err
			case changed:
				return c.showf(result, "The validator votes again, after final block %d. Start the node.\n", d.Ledger().Final().Height)
			default:
				return c.showf(result, "Nothing changed: the validator has its record of votes.\n")
			}
		})
	}, "data-dir", "genesis")
}
