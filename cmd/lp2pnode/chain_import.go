package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/cmd/internal/export"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/doctor"
)

// importer has the flags of chain import.
type importer struct {
	*cli
	finality string
	notVoted bool
	opts     ledger.ImportOptions
}

func newChainImport(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import blocks from a file into the data directory of a stopped node.",
		Long: `Import blocks from a file into a data directory, which is created if it does not exist. Every block
is fully validated. Known blocks are skipped, so you can repeat an interrupted import. If the disk
fills up, the import waits for free space.

` + aboutFiles + `

After an import, a validator waits before it votes again, just as it does after a restore. If you
know that it has not voted since the export, pass --not-voted to let it vote immediately.`,
		Example: "  lp2pnode chain import our-lab.jsonl.zst --genesis our-lab.json --data-dir ~/our-lab-2",
	}
	i := &importer{cli: c}
	cmd.Flags().StringVar(&i.finality, "finality", "", "Read the finality certificates from this `PATH` instead of FILE.finality.")
	cmd.Flags().BoolVar(&i.notVoted, "not-voted", false, "Confirm that this validator has not voted since the last finalized block of the export.")
	cmd.Flags().StringSlice("recovery", nil, "Trust the recovery of the validators that has this `HASH`.")
	return c.withResults(c.withSettings(cmd, func(ctx context.Context, args []string) (err error) {
		if i.opts.Recoveries, err = c.settings.namedRecoveries(cmd); err != nil {
			return err
		}
		if args[0] != "-" || i.finality != "" {
			switch file, err := os.Open(cmp.Or(i.finality, args[0]+finalitySuffix)); {
			case err == nil:
				defer file.Close()
				i.opts.Finality = export.Unpack(file)
			case i.finality != "" || !errors.Is(err, os.ErrNotExist):
				return err
			}
		}
		if i.notVoted && i.opts.Finality == nil {
			return usagef("--not-voted: the export has no finality, so the validator would repeat old decisions: name that file with --finality")
		}
		return i.importFile(ctx, args[0])
	}, "data-dir", "genesis", "min-free-mib"))
}

func (i *importer) importFile(ctx context.Context, path string) error {
	in, bar := i.in, i.progress("import")
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		in = file
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			i.opts.Progress = func(ledger.Imported) {
				read, _ := file.Seek(0, io.SeekCurrent)
				bar.show(uint64(read), uint64(info.Size()))
			}
		}
	}
	return i.editDirectory(node.Create, func(d *node.Directory) error {
		if len(d.Rules().Params.Validators) == 0 && i.finality == "" {
			i.opts.Finality = nil // it is of another chain
		}
		before := d.Ledger().Tip().Tip
		result, err := importBlocks(ctx, d, export.Unpack(in), bar, i.opts)
		err = cmp.Or(err, i.report(d, chain.Cursor{Height: before.Height, Hash: before.Hash}, result.Imported))
		switch {
		case errors.Is(err, ledger.ErrUntrustedRecovery):
			return fmt.Errorf("import %s: %w; compare its hash with the other operators, and pass it with --recovery", path, err)
		case brokenRule(err).Rule == chain.RuleHeight && result.Added+result.Known == 0:
			return fmt.Errorf("import %s: the export is of another chain than %s in %s: pass its genesis file with --genesis, and another directory with --data-dir", path, d.Rules().Params.ChainID, d.Path())
		case errors.As(err, new(*chain.RuleError)) && result.Added+result.Known == 0:
			return fmt.Errorf("import %s: %w; pass a file that lp2pnode chain export wrote for this chain", path, err)
		case errors.Is(err, chain.ErrFuture):
			return fmt.Errorf("import %s: %w; if this machine's clock is wrong, set it and import again, or else %s", path, err, i.cureForFuture(result.MissingFinal))
		case err != nil:
			return fmt.Errorf("import %s: %w", path, err)
		case result.Added+result.Known == 0 && i.opts.Finality == nil:
			return fmt.Errorf("import %s: it has no blocks; pass a file that lp2pnode chain export wrote", path)
		case len(d.Rules().Params.Validators) == 0:
			return nil
		}
		return i.finishFinality(d, result.MissingFinal)
	})
}

// report says what an import has done to a directory whose tip was before, also if the import has failed halfway.
func (i *importer) report(d *node.Directory, before chain.Cursor, result ledger.Imported) error {
	tip := d.Ledger().Tip().Tip
	isKept, err := d.Store().OnBestChain(before)
	isReverted := err == nil && !isKept
	hasSideBranch := isKept && result.Added > tip.Height-before.Height
	isOpen := i.willBeOpen()
	i.emit(fields{
		"added": result.Added, "skipped": result.Known, "height": tip.Height, "tip": tip.Hash,
		"reverted": isReverted, "side_branch": hasSideBranch, "open": isOpen,
	})
	i.out.printf("%s added, %d skipped: the tip is block %d, %s\n", count(result.Added, "block"), result.Known, tip.Height, tip.Hash)
	switch {
	case isReverted:
		i.out.printf("The imported branch has won, and the directory's own branch, which ended in block %d, is reverted. "+
			"Once the node runs, lp2pnode forks shows what has become of its transactions.\n", before.Height)
	case hasSideBranch:
		i.out.printf("The directory's own branch has won, so the imported blocks that conflict with it are stored as a side branch.\n")
	}
	if d.Ledger().LacksPin() {
		pin, _ := d.Ledger().Pin()
		fmt.Fprintf(i.err, "warning: the chain still lacks the pinned block %s, so the node will wait for it unless you start it with --trust none\n", pin.Hash)
	}
	if isOpen && before.Height == 0 && result.Added > 0 { // An export does not say whether its network admits only members.
		i.out.printf("The node of this directory will be open, so every peer that reaches it can read the chain. "+
			"If the network admits only members, copy members.json from a member into %s before you start the node.\n", printable(d.Path()))
	}
	return err
}

// willBeOpen reports whether a node that starts on the data directory admits every peer.
func (i *importer) willBeOpen() bool {
	o, err := i.settings.chainOptions()
	return err == nil && !doctor.AdmitsOnlyMembers(i.settings.applyDirectorySettings(io.Discard, o.node, "members-only"))
}

// cureForFuture says how to go on after a block that is ahead of a right clock.
func (i *importer) cureForFuture(missing chain.Cursor) string {
	const start = "start the node with the blocks before that line"
	switch {
	case missing.Height > 0:
		return `see "If a block from the future is final" in lp2pnode help recovery`
	case i.notVoted:
		return start + "; --not-voted had no effect, so first see lp2pnode validator resume --help"
	}
	return start
}

// finishFinality says what is final, and applies --not-voted.
func (i *importer) finishFinality(d *node.Directory, missing chain.Cursor) error {
	fmt.Fprintf(i.err, "block %d is final\n", d.Ledger().Final().Height)
	switch {
	case i.opts.Finality == nil:
		fmt.Fprintln(i.err, "lp2pnode: the export has no finality: import again with --finality, or the node fetches it from its peers")
	case missing.Height > 0 && i.notVoted:
		return fmt.Errorf("--not-voted: validators have finalized block %d, which is not in the export: import the rest first", missing.Height)
	case missing.Height > 0:
		fmt.Fprintf(i.err, "lp2pnode: final block %d is not in the export: import the rest, or the node fetches it from its peers\n", missing.Height)
	case i.notVoted:
		return d.Store().Finality().MarkOriginal()
	}
	return nil
}

// importBlocks adds the blocks of a file, and waits while the disk is full.
func importBlocks(ctx context.Context, d *node.Directory, in io.Reader, bar *progress, opts ledger.ImportOptions) (ledger.ImportResult, error) {
	defer bar.end()
	ctx, cancel := context.WithCancel(ctx)
	var monitor errgroup.Group
	monitor.Go(func() error {
		return d.MonitorDisk(ctx, func(paused string) {
			if paused != "" {
				bar.note("lp2pnode: waiting: " + paused)
			}
		})
	})
	added, err := d.Import(ctx, in, opts)
	cancel()
	return added, errors.Join(err, monitor.Wait())
}
