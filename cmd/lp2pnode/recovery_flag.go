package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
)

// recoverySetting is no setting of a node, so the settings file of a data directory cannot have it. Whoever runs
// the node may have made the recovery, and must not be the one who names it.
var recoverySetting = setting{name: "recovery", kind: kindList}

// anyRecoveryAnnotation marks a command that works whichever recoveries its node has adopted. Its value says why that is
// harmless. Every other command refuses a node unless that has exactly the recoveries which the user has named.
const anyRecoveryAnnotation = "any recovery"

// The reasons for anyRecoveryAnnotation.
const (
	becauseItOnlyReads   = "only reads"
	becauseItManagesNode = "manages the node"
)

// onlyReads declares that a command only shows or copies what a node has. A command that judges what it reads, or puts
// its signature under it, must not declare this.
func onlyReads(cmd *cobra.Command) *cobra.Command {
	return annotate(cmd, anyRecoveryAnnotation, becauseItOnlyReads)
}

// managesNode declares that a command changes only how a node runs and whom it admits, and nothing on the ledger. An
// operator has to be able to revoke a token or lift a ban while the recoveries are still in dispute.
func managesNode(cmd *cobra.Command) *cobra.Command {
	return annotate(cmd, anyRecoveryAnnotation, becauseItManagesNode)
}

func acceptsAnyRecovery(cmd *cobra.Command) bool { return cmd.Annotations[anyRecoveryAnnotation] != "" }

// addRecoveryFlags gives --recovery to each command of a tree that refuses unnamed recoveries.
func addRecoveryFlags(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addRecoveryFlags(sub)
	}
	if asksNode(cmd) && !acceptsAnyRecovery(cmd) && cmd.Flags().Lookup("recovery") == nil {
		addRecoveryFlag(cmd)
	}
}

// asksNode reports whether the --api of a command is the address of a node to ask, and not one at which to listen.
func asksNode(cmd *cobra.Command) bool {
	p := purposeOf(cmd)
	return cmd.Flags().Lookup("api") != nil && !slices.Contains([]locate.Purpose{"", toStart, toJoin}, p)
}

// addRecoveryFlag adds the flag that namedRecoveries reads.
func addRecoveryFlag(cmd *cobra.Command) {
	cmd.Flags().StringSlice("recovery", nil, "Trust the recovery of the validators that has this `HASH`, and refuse a node that lacks it. "+
		"No other recovery counts. Repeat the flag for several, or pass none to override LP2P_RECOVERY and --config.")
}

// client returns the client of the command that runs. Unless the command has declared otherwise, the client uses only
// nodes that have exactly the named recoveries.
func (o *options) client(ctx context.Context) (*client.Client, error) {
	node, err := o.clientOfAnyHistory(ctx)
	if err != nil {
		return nil, err
	}
	return node, o.limitRecoveries(node)
}

// limitRecoveries tells a client which recoveries count for the command that runs.
func (s *settings) limitRecoveries(node *client.Client) error {
	if acceptsAnyRecovery(s.command) {
		return nil
	}
	hashes, err := s.namedRecoveries(s.command)
	node.TrustRecoveries(hashes...)
	return err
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
