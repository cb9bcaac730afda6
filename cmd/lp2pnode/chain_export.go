package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/cmd/internal/export"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
)

const aboutFiles = `FILE contains one block per line in canonical JSON, in ascending order of height. An export is
compressed with Zstandard if its name ends in .zst, and with gzip if it ends in .gz. An import
recognises these, xz and bzip2 under any name. Pass - to use standard output or standard input.

On a chain with validators, a second file named FILE.finality proves which blocks are finalized, so
keep the two files together. If FILE is -, name the second file with --finality.`

// finalitySuffix follows the name of an export in that of its second file.
const finalitySuffix = ".finality"

// exporter has the flags of chain export.
type exporter struct {
	*cli
	from, to  uint64
	toTip     bool
	finality  string
	rangeOnly bool

	access safefile.Access // of both files; set by export
}

func newChainExport(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "export FILE",
		Short:   "Write the blocks of the best chain to a file.",
		Long:    "Write the blocks of the best chain to a file. The node may be running or stopped.\n\n" + aboutFiles,
		Example: "  lp2pnode chain export our-lab.jsonl.zst --data-dir ~/our-lab\n  lp2pnode chain export march.jsonl.zst --from-height 5001 --to-height 9000 --range-finality",
	}
	e := &exporter{cli: c}
	cmd.Flags().Uint64Var(&e.from, "from-height", 0, "Start the export with the block at this `HEIGHT`.")
	cmd.Flags().Uint64Var(&e.to, "to-height", 0, "End the export with the block at this `HEIGHT` instead of the tip.")
	cmd.Flags().StringVar(&e.finality, "finality", "", "Write the finality certificates to this `PATH` instead of FILE.finality.")
	cmd.Flags().BoolVar(&e.rangeOnly, "range-finality", false, "Write only the certificates needed for the blocks between --from-height and --to-height.")
	c.withChain(cmd, node.ReadOnly, c.warnOfMissingCertificates(func(ctx context.Context, api *client.Client, info chainInfo, args []string) error {
		e.toTip = !cmd.Flags().Changed("to-height")
		if e.from > e.to && !e.toTip || e.from > canonical.MaxInteger {
			return usagef("--from-height: want a height of at most --to-height, got %d", e.from)
		}
		if e.finality == "-" || e.finality != "" && e.finality == args[0] {
			return usagef("--finality: want the name of a second file, got %q", e.finality)
		}
		if err := cmp.Or(export.CheckName(args[0]), export.CheckName(e.finality)); err != nil {
			return asUsage(err)
		}
		if e.toTip {
			e.to = max(e.from, info.Height)
		}
		if e.to > info.Height {
			missing := fmt.Errorf("there is no block %d yet: the tip is block %d", e.to, info.Height)
			if err := awaitHeight(ctx, api, e.to, missing); err != nil {
				return err
			}
		}
		return e.export(ctx, api, info, args[0])
	}))
	return cmd
}

// export writes the finality first, so that the file of blocks never appears without it.
func (e *exporter) export(ctx context.Context, api *client.Client, info chainInfo, path string) error {
	if err := safefile.Check(path); err != nil && path != "-" {
		return err
	}
	params, err := api.Genesis(ctx)
	if err != nil {
		return err
	}
	// The chain of a stopped node comes from a private directory, which does not tell whether its API demands a token.
	e.access = safefile.PublicUnless(info.directory != nil || api.IsPrivate())
	var src ledger.ExportSource = api
	if info.directory != nil {
		src = info.directory.Ledger().ExportSource()
	}
	var second string
	var final chain.Cursor
	if len(params.Validators) > 0 || e.finality != "" {
		second, err = e.writeFinality(path, func(out io.Writer) (err error) {
			from, to := e.finalityRange()
			final, err = ledger.ExportFinality(ctx, src, out, genesisHash(*params), from, to)
			return err
		})
	}
	if err != nil {
		return err
	}
	if e.toTip {
		e.to = max(e.to, final.Height)
	}
	bar := e.progress("export")
	err = e.writeBlockFile(path, func(out io.Writer) error { return ledger.ExportBlocks(ctx, src, out, e.from, e.to, bar.show) })
	bar.end()
	if err == nil && path != "-" {
		fmt.Fprintf(e.err, "%s has blocks %d to %d of %s\n", path, e.from, e.to, info)
	}
	switch {
	case second == "":
	case err != nil:
		err = errors.Join(err, os.Remove(second))
	case e.rangeOnly && final.Height < e.from:
		fmt.Fprintf(e.err, "%s has no certificate for these blocks, because none of them is final yet\n", second)
	default:
		fmt.Fprintf(e.err, "%s proves that block %d is final: keep it with the blocks\n", second, final.Height)
	}
	if err != nil || !e.json || path == "-" { // standard output then has the blocks
		return err
	}
	return printJSON(e.out, e.withCutOff(fields{"file": path, "from_height": e.from, "to_height": e.to, "finality": second, "final_height": final.Height}))
}

// finalityRange returns the heights whose certificates the export has.
func (e *exporter) finalityRange() (from, to uint64) {
	switch {
	case !e.rangeOnly:
		return 0, math.MaxUint64
	case e.toTip: // it may have grown meanwhile
		return e.from, math.MaxUint64
	}
	return e.from, e.to
}

// writeFinality writes the second file of an export, and returns its name. If there can be none,
// it warns and returns "".
func (e *exporter) writeFinality(blocks string, write func(io.Writer) error) (string, error) {
	path := e.finality
	if path == "" && blocks == "-" {
		fmt.Fprintln(e.err, "lp2pnode: the export has no finality: name a file for it with --finality")
		return "", nil
	}
	if path == "" {
		path = blocks + finalitySuffix
		if isFinalityFile(path) { // of blocks that were removed, or of an export that was killed
			_ = os.Remove(path) // WriteFunc reports it if the file stays
		}
	}
	return path, e.access.WriteFunc(path, func(out io.Writer) error { return export.Pack(out, path, write) })
}

// isFinalityFile reports whether an export wrote a file.
func isFinalityFile(path string) bool {
	f, err := datadir.OpenRegular(vfs.Default, path)
	if err != nil {
		return false
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, 64))
	return bytes.HasPrefix(start, []byte(`{"finality":1,"genesis":"`))
}

// writeBlockFile lets writeBlocks write to a new file, or to standard output if path is "-". After a reorg it begins
// the file again, at most twice.
func (e *exporter) writeBlockFile(path string, writeBlocks func(io.Writer) error) error {
	write := func(out io.Writer) error {
		buffered := bufio.NewWriterSize(out, 256<<10)
		return errors.Join(export.Pack(buffered, path, writeBlocks), buffered.Flush())
	}
	if path == "-" {
		return write(e.out)
	}
	for tries := 1; ; tries++ {
		if err := e.access.WriteFunc(path, write); !errors.Is(err, ledger.ErrExportReorg) || tries == 3 {
			return err
		}
	}
}
