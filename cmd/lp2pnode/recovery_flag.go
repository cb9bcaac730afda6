package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
)

// recoverySetting is no setting of a node, so the settings file of a data directory cannot have it. Whoever runs
// the node may have made the recovery, and must not be the one who names it.
var recoverySetting = setting{name: "recovery", field: field{kind: kindList}}

// addRecoveryFlag adds the flag that namedRecoveries reads.
func addRecoveryFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringSlice("recovery", nil, "Trust the recovery of the validators that has this `HASH`, and refuse a node that lacks it. "+
		"No other recovery counts. Repeat the flag for several, or pass none to override LP2P_RECOVERY and --config.")
	return cmd
}

// client returns the client of a command. It uses only the nodes that have exactly the named recoveries.
func (c *cli) client(ctx context.Context, cmd *cobra.Command) (*client.Client, error) {
	node, err := c.options.clientOfAnyHistory(ctx)
	if err != nil {
		return nil, err
	}
	hashes, err := c.settings.namedRecoveries(cmd)
	if err != nil {
		return nil, err
	}
	node.TrustRecoveries(hashes...)
	return node, nil
}

// namedRecoveries returns the hashes of --recovery, of its variable, or of the configuration file.
func (s *settings) namedRecoveries(cmd *cobra.Command) ([]chain.Hash, error) {
	if cmd.Flags().Changed("recovery") {
		texts, err := cmd.Flags().GetStringSlice("recovery")
		if err != nil {
			return nil, err
		}
		text := strings.Join(texts, ",")
		if len(input.List(text)) == 0 {
			return nil, usagef("--recovery is empty: pass the hash of a recovery, or none")
		}
		return parseRecoveries(value{text, fromFlag, "--recovery"})
	}
	return s.configuredRecoveries()
}

// configuredRecoveries returns the hashes of the variable, or else those of the configuration file.
func (s *settings) configuredRecoveries() ([]chain.Hash, error) {
	if text := s.env.setting(recoverySetting.name); text != "" {
		return parseRecoveries(value{text, fromEnvironment, variable(recoverySetting.name)})
	}
	_, err := s.readNamedFile()
	return s.recoveries, err
}

func parseRecoveries(v value) (hashes []chain.Hash, err error) {
	texts := input.List(v.text)
	if slices.Equal(texts, []string{"none"}) {
		return nil, nil
	}
	for _, text := range texts {
		hash, err := input.Hash(text)
		if err != nil {
			return nil, usagef("%s: want hashes of 64 hex digits, or only the word none, got %.80q", v.at(recoverySetting.name), text)
		}
		hashes = append(hashes, hash)
	}
	return hashes, nil
}

// unnamedRecoveries returns those of a local chain's recoveries that the settings do not name. A command that only names
// them goes on if the settings are wrong.
func (s *settings) unnamedRecoveries(adopted []chain.Hash) []chain.Hash {
	named, _ := s.configuredRecoveries()
	return recoveries.Unnamed(adopted, named)
}
