package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/cmd/lp2pnode/internal/devchain"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
)

// devSettings are the flags that --dev stands for. The ports are free ones, because a node at the default address would get
// the commands that are meant for a real chain.
var devSettings = []struct {
	name, value string
	mayDiffer   bool // the user may pass another value
}{
	{"api", ephemeralAPI, true},
	{"free-rate", "1000000000", true}, // A test must not wait for the budget of records without a fee.
	{"listen", "/ip4/127.0.0.1/tcp/0", false},
	{"announce", "", false},
	{"bootstrap", "", false},
	{"mdns", "false", false},
	{"reach", "false", false},
	{"genesis", "", false},
	{"ephemeral", "false", false},
	{"mine-alone", "true", false},
	{"mine-empty", "false", false}, // The miner still adds the blocks that a receipt needs, which are enough for six confirmations.
}

// steeringSettings name the variables that lead a command to another node or chain, whatever its data directory is.
var steeringSettings = []string{"api", "config", "genesis", "token"}

// devRun is the state of a run with --dev.
type devRun struct {
	isOn        bool     // --dev
	isTemporary bool     // the data directory is deleted at the end
	steering    []string // the variables of steeringSettings that are set
}

// configure applies the parts of --dev for which there is no setting.
func (d *devRun) configure(cfg *node.Config) {
	cfg.AnyFork = d.isOn
	if d.isTemporary {
		cfg.FS = devchain.WithoutSyncs(vfs.Default)
	}
}

// addDevFlag adds --dev. It is no setting, so that no variable or file can turn a real node into a development node.
func (c *cli) addDevFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.dev.isOn, "dev", false, "Run a new development chain with funded keys, which confirms each transaction at once. "+
		"It is deleted when the node stops, unless you pass --data-dir. Variables and settings files do not apply.")
}

// runDevNode is runNode for --dev.
func runDevNode(ctx context.Context, c *cli) (err error) {
	if err := c.useDevSettings(); err != nil {
		return err
	}
	if flag := c.settings.flags["data-dir"]; flag.given == nil {
		dir, errMake := os.MkdirTemp(c.env.get("TMPDIR"), devchain.TemporaryPrefix)
		if errMake != nil {
			return fmt.Errorf("cannot create a temporary directory: %w (pass --data-dir)", errMake)
		}
		processOf(ctx).removeIfAbandoned(dir)
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		flag.given = &dir
		c.dev.isTemporary = true
	}
	o, err := c.settings.optionsExceptAPI()
	if err != nil {
		return err
	}
	if err := o.checkDevDirectory(); err != nil {
		return err
	}
	if err := devchain.Prepare(o.node.DataDir); err != nil {
		return err
	}
	return runNode(ctx, c)
}

// useDevSettings leaves only flags in force, and adds those that --dev stands for. Variables and files are meant for
// another node, and LP2P_DATA_DIR may still name the directory of the last run.
func (c *cli) useDevSettings() error {
	const conflict = "--dev and --%s do not go together: leave out one of them"
	if c.settings.config != "" {
		return usagef(conflict, "config")
	}
	for _, s := range devSettings {
		switch flag := c.settings.flags[s.name]; {
		case flag.given == nil:
			flag.given = &s.value
		case !s.mayDiffer && *flag.given != s.value:
			return usagef(conflict, s.name)
		}
	}
	for _, name := range steeringSettings {
		if c.env.setting(name) != "" {
			c.dev.steering = append(c.dev.steering, variable(name))
		}
	}
	c.env = slices.DeleteFunc(slices.Clone(c.env), ownPrefix.MatchString)
	c.settings.env = c.env
	return nil
}

// checkDevDirectory refuses a path at which a development chain would be taken for a real one, or that is probably a slip.
func (o *options) checkDevDirectory() error {
	dir := o.node.DataDir
	usual := o.env.dataDir()
	switch {
	case dir == "":
		return usagef("--data-dir is empty: leave it out, or name a directory")
	case usual != "" && (userdir.Same(dir, usual) || isBeside(usual, dir)):
		return usagef("commands look for your chains in %s, so it cannot have a development chain: choose another directory", dir)
	}
	return o.checkNewDirectory()
}

// refuseDevChain is for a start without --dev, whose miner would add blocks as fast as the disk allows.
func (o *options) refuseDevChain() error {
	if o.ephemeral || !devchain.IsIn(o.node.DataDir) {
		return nil
	}
	return usagef("%s has a development chain: start it with lp2pnode --dev --data-dir %[1]s", shellQuote(o.node.DataDir))
}

// printDevBanner ends with the line that a script waits for, so that the script may then close the pipe.
func (c *cli) printDevBanner(n *node.Node) error {
	cfg := &c.options.node
	out := newPrinter(c.out.stream)
	out.row("lp2pnode", version())
	out.row("chain", n.Rules().Params.ChainID)
	out.row("keys", strings.Join(devchain.FundedKeys(cfg.DataDir), ", ")+", each funded with "+count(devchain.Coins, "coin"))
	if cfg.APIURL != "" {
		out.row("api", cfg.APIURL)
	}
	if c.dev.isTemporary {
		out.row("storage", "temporary, so the chain and its keys end with this node")
	}
	first := ""
	if len(c.dev.steering) > 0 {
		first = "unset " + strings.Join(c.dev.steering, " and ") + ", and "
	}
	out.printf("\nTo let other commands use this node and its keys, %stype:\n\nexport %s=%s\n", first, variable("data-dir"), shellQuote(cfg.DataDir))
	return out.flush()
}
