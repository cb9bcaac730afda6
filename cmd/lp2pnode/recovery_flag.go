package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
)

// addRecoveryFlag adds the flag that limitRecoveries reads.
func addRecoveryFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringSlice("recovery", nil, "Trust only the recovery of the validators that has this `HASH`, and refuse a node that has adopted another one. "+
		"Repeat the flag for several, or pass none to refuse all. Without it, a recovery only causes a warning.")
	return cmd
}

// limitRecoveries passes --recovery on to a client, if the command has that flag and it is given.
func limitRecoveries(cmd *cobra.Command, node *client.Client) error {
	if !cmd.Flags().Changed("recovery") {
		return nil
	}
	texts, err := cmd.Flags().GetStringSlice("recovery")
	switch {
	case err != nil:
		return err
	case len(texts) == 0:
		return usagef("--recovery is empty: pass the hash of a recovery, or none")
	case slices.Equal(texts, []string{"none"}):
		node.TrustRecoveries()
		return nil
	}
	hashes := make([]chain.Hash, len(texts))
	for i, text := range texts {
		if hashes[i], err = input.Hash(text); err != nil {
			return usagef("--recovery: want hashes of 64 hex digits, or only the word none, got %.80q", text)
		}
	}
	node.TrustRecoveries(hashes...)
	return nil
}
