package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// withRecoveryHint adds the flag to a warning that asks the user to name a recovery.
func withRecoveryHint(d client.Diagnosis) string {
	if d.Code == client.CodeRecovery {
		return d.Detail + "; the commands that send or verify have the flag --recovery for that"
	}
	return d.Detail
}

// addRecoveryFlag adds the flag that namedRecoveries reads.
// The flag has no environment variable, because a command that is copied into a script or a unit would then silently
// lose its protection.
func addRecoveryFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringSlice("recovery", nil, "Trust the recovery of the validators that has this `HASH`, and refuse a node that lacks it or has adopted another one. "+
		"Repeat the flag for several, or pass none if there was none. Without it, a recovery counts while most of your nodes that answer have adopted it, and the command says so.")
	return cmd
}

// limitRecoveries passes --recovery on to a client, if it is given.
func limitRecoveries(cmd *cobra.Command, node *client.Client) error {
	hashes, err := namedRecoveries(cmd)
	if hashes != nil {
		node.TrustRecoveries(hashes...)
	}
	if err == nil && hashes == nil && cmd.Flags().Changed("recovery") {
		return usagef("--recovery is empty: pass the hash of a recovery, or none")
	}
	return err
}

// namedRecoveries returns the hashes of --recovery. They are empty for none, and nil if the flag has no value.
func namedRecoveries(cmd *cobra.Command) (hashes []chain.Hash, err error) {
	if !cmd.Flags().Changed("recovery") {
		return nil, nil
	}
	texts, err := cmd.Flags().GetStringSlice("recovery")
	if err != nil {
		return nil, err
	}
	if slices.Equal(texts, []string{"none"}) {
		return []chain.Hash{}, nil
	}
	for _, text := range texts {
		hash, err := input.Hash(text)
		if err != nil {
			return nil, usagef("--recovery: want hashes of 64 hex digits, or only the word none, got %.80q", text)
		}
		hashes = append(hashes, hash)
	}
	return hashes, nil
}
