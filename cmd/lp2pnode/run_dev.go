package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/cmd/internal/devchain"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
)

// devSettings are what --dev stands for. They override variables and files, because those are meant for another node.
// The ports are always free ones: at the default address, the node would get the commands that are meant for a real chain.
var devSettings = []struct {
	name, value string
	mayDiffer   bool // a flag can change it
}{
	{"api", ephemeralAPI, true},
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

// addDevFlag adds --dev. It is no setting, so that no variable or file can turn a real node into a development node.
func (c *cli) addDevFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.isDev, "dev", false, "Run a new development chain with funded keys, which confirms each transaction at once. "+
		"It is removed at the end, unless you pass --data-dir.")
}

// runDevNode is runNode for --dev. It ignores LP2P_DATA_DIR, which may still name the directory of the last run.
func runDevNode(ctx context.Context, c *cli) (err error) {
	for _, s := range devSettings {
		switch flag := c.settings.flags[s.name]; {
		case flag.given == nil:
			flag.given = &s.value
		case !s.mayDiffer && *flag.given != s.value:
			return usagef("--dev and --%s do not go together: leave out one of them", s.name)
		}
	}
	if flag := c.settings.flags["data-dir"]; flag.given == nil {
		dir, errMake := os.MkdirTemp("", "lp2pnode-dev-")
		if errMake != nil {
			return errMake
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		flag.given = &dir
	}
	c.locate(ctx, toStart, nil)
	o, err := c.settings.options("data-dir")
	if err == nil {
		err = o.prepareDevDirectory()
	}
	if err != nil {
		return asUsage(err)
	}
	return runNode(ctx, c)
}

func (o *options) prepareDevDirectory() error {
	dir, usual := o.node.DataDir, o.env.dataDir()
	switch {
	case dir == "":
		return errors.New("--data-dir is empty: leave it out, or name a directory")
	case usual != "" && (userdir.Same(dir, usual) || isBeside(usual, dir)):
		return fmt.Errorf("commands look for your chains in %s, so it cannot have a development chain: choose another directory", dir)
	}
	if err := o.checkNewDirectory(); err != nil {
		return err
	}
	return devchain.Prepare(dir)
}

// printDevBanner ends with the line that a script waits for, so that the script may then close the pipe.
func (o *options) printDevBanner(out *printer, n *node.Node) {
	out.row("lp2pnode", version())
	out.row("chain", n.Rules().Params.ChainID)
	out.row("keys", strings.Join(devchain.KeyNames, ", ")+", which have begun with "+count(devchain.Coins, "coin")+" each")
	if o.node.APIURL != "" {
		out.row("api", o.node.APIURL)
	}
	out.printf("\nTo let other commands use this node and its keys, type:\n\nexport %s=%s\n", variable("data-dir"), shellQuote(o.node.DataDir))
}
