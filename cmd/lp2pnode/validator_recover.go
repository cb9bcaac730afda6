package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/group/recovery"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/node"
)

func newValidatorRecover(c *cli) *cobra.Command {
	var remaining []string
	var out string
	var check, clock, reopen bool
	cmd := &cobra.Command{
		Use:   "recover [FILE]",
		Short: "Recover from a permanent loss of quorum, a wrong clock or a forged end.",
		Long: `Resume a chain that can no longer finalize blocks. One operator creates a recovery file, and the
others compare its hash, which --check shows. Each operator then stops their node, runs this command
with the same file, and restarts the node.

If a third of the voting power is permanently lost, create the file while the node is running. Pass
--out, and name each remaining validator with --validator.

If blocks dated in the future have been finalized, correct all clocks, stop one validator, and
create the file on that machine with --clock and --out. The recovery discards those blocks, and
includes their records in new ones.

If somebody has ended the ledger with stolen keys, stop one validator, and create the file on that
machine with --reopen and --out. Name each validator whose key is safe with --validator.`,
		Example: "  lp2pnode validator recover --validator 12D3KooW… --validator 12D3KooW… --out recovery.json\n" +
			"  lp2pnode validator recover --clock --out recovery.jsonl --data-dir ~/union\n" +
			"  lp2pnode validator recover --reopen --validator 12D3KooW… --out recovery.jsonl --data-dir ~/union\n" +
			"  lp2pnode validator recover recovery.json --check\n  lp2pnode validator recover recovery.json --data-dir ~/union",
	}
	cmd.Flags().StringSliceVar(&remaining, "validator", nil, "Keep this validator, given as `ADDRESS[=POWER]`. You can repeat this flag.")
	cmd.Flags().BoolVar(&clock, "clock", false, "Replace the blocks that are ahead of this machine's clock.")
	cmd.Flags().BoolVar(&reopen, "reopen", false, "Continue a ledger whose end was forged.")
	cmd.Flags().StringVar(&out, "out", "", "Write the recovery to this new `FILE`.")
	cmd.Flags().BoolVar(&check, "check", false, "Show the file's hash and content without changing anything.")
	return c.withSettings(withOneAddress(c.withAPI(onlyReads(cmd))), func(ctx context.Context, args []string) error {
		makes, gone := out != "", len(remaining) > 0
		switch {
		case makes == (len(args) > 0), makes != (gone || clock), gone && clock, makes && check:
			return usagef("want either FILE, or --validator and --out, or --clock and --out; see lp2pnode validator recover --help")
		case reopen && !gone:
			return usagef("--reopen creates a file, so it needs --validator and --out; see lp2pnode validator recover --help")
		case reopen:
			return makeReopeningRecovery(ctx, c, remaining, out)
		case clock:
			return makeClockRecovery(ctx, c, out)
		case gone:
			return makeRecovery(ctx, c, remaining, out)
		}
		raw, err := readInputWith(args[0], c.in, recovery.ReadText)
		if err != nil {
			return asUsage(err)
		}
		f, err := recovery.Parse(raw)
		if err != nil {
			return usagef("%s is not a recovery: %w; lp2pnode validator recover --out makes one", args[0], err)
		}
		if check {
			return c.show(func(out *printer, _ *chain.Recovery) { printRecovery(out, f) })(&f.Recovery, nil)
		}
		return adoptRecovery(ctx, c, args[0], f)
	}, "data-dir", "genesis")
}

// parseRemaining returns the validators of a new recovery.
func parseRemaining(entries []string) (chain.Validators, error) {
	validators, err := parseValidators(entries)
	if validators[ending.Address] > 0 {
		return nil, usagef("--validator: %s is the keyless validator that ends a ledger: leave it out", ending.Address)
	}
	if err := cmp.Or(err, checkValidatorKeys(entries)); err != nil {
		return nil, usagef("--validator: %w", err)
	}
	return validators, nil
}

// makeRecovery writes the file with which operators replace the validators after the tip.
func makeRecovery(ctx context.Context, c *cli, remaining []string, path string) error {
	validators, err := parseRemaining(remaining)
	if err != nil {
		return err
	}
	node, err := c.options.clientOfOneNode(ctx)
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
	bonds := map[chain.Address]uint64{}
	for _, b := range state.Bonds {
		bonds[b.Address] = b.Amount
	}
	f, err := recovery.AtTip(chain.Cursor{Height: status.Height, Hash: status.Tip}, state.Final, state.Decision, validators, bonds)
	switch {
	case status.Ended != nil:
		return fmt.Errorf(`the validators have ended the ledger with block %d: if their keys were stolen, stop the node and add --reopen; see "If the end was forged" in lp2pnode help recovery`, status.Ended.Height)
	case errors.Is(err, recovery.ErrTipIsFinal) && time.Until(time.UnixMilli(int64(status.TipTimestamp))) > time.Minute:
		return fmt.Errorf("block %d, the tip, is final and ahead of this clock: that needs another recovery first; see --clock in lp2pnode validator recover --help", status.Height)
	case errors.Is(err, recovery.ErrTipIsFinal):
		return fmt.Errorf("block %d, the tip, is final: nothing has to be recovered yet; if validators are gone while empty blocks are suppressed, record any text and try again", status.Height)
	case err != nil:
		return err
	}
	for _, p := range status.Problems {
		if p.Code == "store_incomplete" {
			fmt.Fprintf(c.err, "warning: %s. Look for a copy before you adopt the file. The recovery gives up the final blocks that this node lacks. Their records are lost, and what they superseded or withdrew is current again: repeat them afterwards\n", printable(p.Detail))
		}
	}
	return writeRecovery(c, f, path, status.DataDir)
}

// makeClockRecovery writes the file with which operators replace the blocks from the future.
func makeClockRecovery(ctx context.Context, c *cli, path string) error {
	return makeRecoveryWithBlocks(c, path, func(d *node.Directory, waits func(time.Time)) ([]byte, error) {
		return d.MakeClockRecovery(ctx, waits)
	})
}

// makeReopeningRecovery writes the file with which operators continue an ended ledger.
func makeReopeningRecovery(ctx context.Context, c *cli, remaining []string, path string) error {
	validators, err := parseRemaining(remaining)
	if err != nil {
		return err
	}
	return makeRecoveryWithBlocks(c, path, func(d *node.Directory, waits func(time.Time)) ([]byte, error) {
		return d.MakeReopeningRecovery(ctx, validators, waits)
	})
}

// makeRecoveryWithBlocks creates a file from the data directory of a stopped node, checks that the node could adopt it, and
// writes it to path.
func makeRecoveryWithBlocks(c *cli, path string, create func(d *node.Directory, waits func(until time.Time)) ([]byte, error)) error {
	if err := safefile.Check(path); err != nil {
		return err
	}
	return c.editRepairedDirectory(node.ReadOnly, func(d *node.Directory) error {
		raw, err := create(d, func(until time.Time) {
			fmt.Fprintf(c.err, "waiting until about %s: this validator needs one slot for each new block\n", recovery.TimeText(until))
		})
		if err != nil {
			return err
		}
		f, err := recovery.Parse(raw)
		if err != nil {
			return err
		}
		a, err := recovery.Prepare(d, f, time.Now())
		if err != nil {
			return err
		}
		warnOfWaiting(c, a)
		fmt.Fprintf(c.err, "this clock shows %s: if that is wrong, correct it and remove the file\n", recovery.TimeText(time.Now()))
		return writeRecovery(c, f, path, d.Path())
	})
}

// writeRecovery writes a new file, and says how to adopt it.
func writeRecovery(c *cli, f *recovery.File, path, dir string) error {
	raw, err := f.Encode()
	if err != nil {
		return err
	}
	// Blocks come from the store of a stopped node, so the file is as private as an export of that store.
	if err := safefile.PublicUnless(len(f.Blocks) > 0).Write(path, raw); err != nil {
		return err
	}
	c.out.printf("wrote %s: %s\nIts hash is %s. Give the file to all operators. Each of them compares the hash:\n\n    lp2pnode validator recover %s --check\n\nThen each stops the node, runs this with its data directory, and starts the node again:\n\n    lp2pnode validator recover %[4]s --data-dir %s\n",
		path, recoveryText(f), f.Hash(), pathArgument(path), shellQuote(cmp.Or(dir, "DIR")))
	return nil
}

// recoveryText says what a recovery does.
func recoveryText(f *recovery.File) string {
	switch {
	case f.ReplacesBlocks():
		return fmt.Sprintf("all blocks after block %d are given up, and new blocks up to block %d have their records", f.Kept(), f.Height)
	case len(f.Validators) == 1:
		return fmt.Sprintf("after block %d, 1 validator finalizes blocks", f.Height)
	}
	return fmt.Sprintf("after block %d, %d validators finalize blocks", f.Height, len(f.Validators))
}

func printRecovery(out *printer, f *recovery.File) {
	out.row("hash", f.Hash())
	if len(f.Blocks) > 0 {
		out.row("gives up", fmt.Sprintf("all blocks after block %d", f.Kept()))
	}
	out.row("after block", fmt.Sprintf("%d, %s", f.Height, f.Block))
	for _, a := range slices.Sorted(maps.Keys(f.Validators)) {
		out.row("validator", fmt.Sprintf("%s, power %d", a, f.Validators[a]))
	}
}

// adoptRecovery adopts a file in the data directory of a stopped node.
func adoptRecovery(ctx context.Context, c *cli, path string, f *recovery.File) error {
	o, err := c.settings.chainOptions()
	if err := cmp.Or(err, c.settings.location.checkChange()); err != nil {
		return err
	}
	if o.node.Params.Validators == nil {
		return usagef("chain %s has no validators: pass --data-dir with the directory of your node, or --genesis with the genesis file of your chain for a new one", o.node.Params.ChainID)
	}
	isReopened := false
	var adopted []string // A command refuses the node unless it names all of them.
	err = c.editDirectory(node.Create, func(d *node.Directory) error {
		a, err := recovery.Prepare(d, f, time.Now())
		if err != nil {
			return err
		}
		isReopened = a.Reopens
		if err := confirmLosses(ctx, c, a); err != nil {
			return err
		}
		if err := confirmReopening(ctx, c, a, d.Ledger().Final().Height); err != nil {
			return err
		}
		if err := a.Apply(); err != nil {
			return err
		}
		for _, hash := range recoveries.Adopted(d.Ledger().Rules()) {
			adopted = append(adopted, hash.String())
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	c.out.printf("adopted recovery %s: %s\nStart the node again. If it is a validator that has lost its disk, and this recovery was created after that loss, first run lp2pnode validator resume.\n", f.Hash(), recoveryText(f))
	if isReopened {
		c.out.printf("In a permissioned network, the stolen node keys may still be members. Before you record anything, remove each of them:\n\n"+
			"    lp2pnode expel ADDRESS --recovery %s\n", strings.Join(adopted, ","))
	}
	if f.ReplacesBlocks() {
		c.out.printf("Receipts that lead to a block after block %d are out of date: get new ones with lp2pnode receipt ID.\n"+
			"If an application has applied such a block, remove its directory. It then builds its state again.\n", f.Kept())
	}
	return nil
}

// warnOfWaiting names the transactions that a file leaves out.
func warnOfWaiting(c *cli, a *recovery.Adoption) {
	if len(a.Waiting) > 0 {
		fmt.Fprintf(c.err, "warning: the file lacks %s of this node's chain. The node tries to get them into a block again; check each with lp2pnode tx ID:\n", count(uint64(len(a.Waiting)), "transaction"))
	}
	for _, id := range a.Waiting {
		fmt.Fprintf(c.err, "    %s\n", id)
	}
}

// confirmLosses warns before final blocks are given up. In a terminal, it asks.
func confirmLosses(ctx context.Context, c *cli, a *recovery.Adoption) error {
	warnOfWaiting(c, a)
	if a.GivenUp == 0 {
		return nil
	}
	fmt.Fprintf(c.err, "warning: this gives up %s after block %d, dated %s to %s; this clock shows %s\n",
		count(a.GivenUp, "final block"), a.Kept, recovery.TimeText(a.From), recovery.TimeText(a.To), recovery.TimeText(time.Now()))
	if a.From.Before(time.Now()) {
		fmt.Fprintln(c.err, "warning: not all of these blocks are ahead of this clock; if the file was made with a clock that was behind, nobody should adopt it")
	}
	return confirmAdoption(ctx, c, "Is this clock right, and do all operators adopt this file?")
}

// confirmReopening warns before a ledger is reopened that has ended with the block at a height. In a terminal, it asks.
func confirmReopening(ctx context.Context, c *cli, a *recovery.Adoption, last uint64) error {
	if !a.Reopens {
		return nil
	}
	fmt.Fprintf(c.err, "warning: this reopens the ledger, which has ended with block %d\n", last)
	return confirmAdoption(ctx, c, "Was that end forged, and do all operators adopt this file?")
}

// confirmAdoption asks a question in a terminal, and returns an error unless the answer is yes.
func confirmAdoption(ctx context.Context, c *cli, question string) error {
	if !c.canAsk() {
		return nil
	}
	yes, err := c.confirm(ctx, question)
	if err == nil && !yes {
		err = errors.New("nothing was changed")
	}
	return err
}
