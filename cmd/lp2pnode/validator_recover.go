package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

func newValidatorRecover(c *cli) *cobra.Command {
	var remaining []string
	var out string
	var check bool
	cmd := &cobra.Command{
		Use:   "recover [FILE]",
		Short: "Replace the validators after a third of the power is gone for good.",
		Long: `Replace the validators, after a third of the voting power is gone for good and no block can
become final any more. All remaining operators have to use the same file.

One operator makes the file while the node runs, with --validator for each remaining validator
and --out. The others compare its hash, which --check shows. Then each of them stops the node,
runs the command with the file, and starts the node again.`,
		Example: "  lp2pnode validator recover --validator 12D3KooW… --validator 12D3KooW… --out recovery.json\n  lp2pnode validator recover recovery.json --check\n  lp2pnode validator recover recovery.json --data-dir ~/union",
	}
	cmd.Flags().StringSliceVar(&remaining, "validator", nil, "A remaining validator: `ADDRESS[=POWER]`. You can repeat it.")
	cmd.Flags().StringVar(&out, "out", "", "New `FILE` to make.")
	cmd.Flags().BoolVar(&check, "check", false, "Show the hash and the content of the file, and change nothing.")
	return c.withSettings(c.withAPI(cmd), func(ctx context.Context, args []string) error {
		if (out == "") == (len(args) == 0) || (out == "") != (len(remaining) == 0) || check && out != "" {
			return usagef("want either FILE, or --validator and --out; see lp2pnode validator recover --help")
		}
		if out != "" {
			return makeRecovery(ctx, c, remaining, out)
		}
		raw, err := readInput(args[0], c.in, chain.MaxParamsBytes)
		if err != nil {
			return asUsage(err)
		}
		r := &chain.Recovery{}
		if _, err := canonical.FromJSON(raw, r); err != nil {
			return usagef("%s is not a recovery: %w; lp2pnode validator recover --out makes one", args[0], err)
		}
		if check {
			return show(c, printRecovery)(r, nil)
		}
		return adoptRecovery(c, args[0], r)
	}, "data-dir", "genesis")
}

// makeRecovery writes the file with which operators replace the validators after the tip.
func makeRecovery(ctx context.Context, c *cli, remaining []string, path string) error {
	validators, err := parseValidators(remaining)
	if err != nil {
		return usagef("--validator: %w", err)
	}
	node, err := c.options.client()
	if err != nil {
		return err
	}
	state, err := node.Validators(ctx)
	if err != nil {
		return err
	}
	status, err := node.Status(ctx)
	if err != nil {
		return err
	}
	if status.Height <= state.Final.Height {
		return fmt.Errorf("block %d, the tip, is final: nothing has to be recovered yet; if validators are gone while the chain rests, record any text and try again", status.Height)
	}
	for _, b := range state.Bonds {
		if validators[b.Address] > 0 {
			validators[b.Address] = b.Amount // protocol §12.9
		}
	}
	r := chain.Recovery{Block: status.Tip, Height: status.Height, Seq: state.Decision, Validators: validators}
	raw, err := canonical.Marshal(r)
	if err != nil {
		return err
	}
	if err := newfile.Write(path, append(raw, '\n'), 0o666); err != nil {
		return err
	}
	c.out.printf("wrote %s: %s\nIts hash is %s. Give the file to all operators. Each of them compares the hash:\n\n    lp2pnode validator recover %s --check\n\nThen each stops the node, runs this with its data directory, and starts the node again:\n\n    lp2pnode validator recover %[4]s --data-dir %s\n",
		path, recoveryText(&r), r.Hash(), pathArgument(path), shellQuote(cmp.Or(status.DataDir, "DIR")))
	return nil
}

// recoveryText says what a recovery does.
func recoveryText(r *chain.Recovery) string {
	if len(r.Validators) == 1 {
		return fmt.Sprintf("after block %d, 1 validator makes blocks final", r.Height)
	}
	return fmt.Sprintf("after block %d, %d validators make blocks final", r.Height, len(r.Validators))
}

func printRecovery(out *printer, r *chain.Recovery) {
	out.row("hash", r.Hash())
	out.row("after block", fmt.Sprintf("%d, %s", r.Height, r.Block))
	for _, a := range slices.Sorted(maps.Keys(r.Validators)) {
		out.row("validator", fmt.Sprintf("%s, power %d", a, r.Validators[a]))
	}
}

// adoptRecovery replaces the validators in the data directory of a stopped node.
func adoptRecovery(c *cli, path string, r *chain.Recovery) error {
	o, err := c.settings.chainOptions()
	if err != nil {
		return err
	}
	if o.node.Params.Validators == nil {
		return usagef("chain %s has no validators: pass --data-dir with the directory of your node, or --genesis with the genesis file of your chain for a new one", o.node.Params.ChainID)
	}
	if err := c.editDirectory(node.Create, func(d *node.Directory) error { return d.Recover(*r) }); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	c.out.printf("adopted recovery %s: %s\nStart the node again.\n", r.Hash(), recoveryText(r))
	return nil
}
