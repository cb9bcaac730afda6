package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

func newChain(c *cli) *cobra.Command {
	return group(&cobra.Command{
		Use:     "chain",
		Short:   "Verify, export, import, roll back or explain the chain of a node.",
		Example: "  lp2pnode chain verify",
	}, newChainVerify(c), newChainExport(c), newChainImport(c), newChainRollback(c), newChainExplain(c))
}

func newChainVerify(c *cli) *cobra.Command {
	type result struct {
		OK bool `json:"ok"`
		chainInfo
		Error string `json:"error,omitempty"`
	}
	return c.withChain(&cobra.Command{
		Use:   "verify",
		Short: "Verify the whole chain from genesis.",
		Long: `Replay the chain from genesis: check every block and signature, execute every transaction, and
compare the result with everything that is stored. The command reports the first difference.
The running node does the work and continues meanwhile. Without one, the command reads the
data directory.`,
		Example: "  lp2pnode chain verify\n  lp2pnode chain verify --data-dir ~/our-lab",
	}, node.ReadOnly, func(ctx context.Context, api *client.Client, info chainInfo, _ []string) error {
		bar := c.progress("verify")
		err := api.Verify(ctx, bar.show)
		bar.end()
		if err != nil {
			return errors.Join(err, c.showf(result{false, info, oneLine(err)}, ""))
		}
		return c.showf(result{true, info, ""}, "%s is valid: every block up to %d was verified from genesis\n", info, info.Height)
	})
}

func newChainRollback(c *cli) *cobra.Command {
	return c.withSettings(&cobra.Command{
		Use:   "rollback HEIGHT",
		Short: "Remove all blocks above a height from the data directory of a stopped node.",
		Long: `Make the block at HEIGHT the tip, and delete all blocks above it, those of side branches too.
Their transactions wait for a block again. The other nodes keep their blocks: when the node
runs again, it fetches the chain with the most work from its peers. The command refuses to
remove a final block.`,
		Example: "  lp2pnode chain rollback 1200 --data-dir ~/our-lab",
	}, func(ctx context.Context, args []string) error {
		height, err := strconv.ParseUint(args[0], 10, 64)
		if err != nil {
			return usagef("rollback: want a height, got %.60q", args[0])
		}
		return c.editDirectory(node.ReadWrite, func(d *node.Directory) error {
			removed := d.Ledger().Tip().Tip.Height - height
			bar := c.progress("roll back")
			err := d.Store().Rollback(ctx, height, bar.show)
			bar.end()
			if err != nil {
				return err
			}
			tip, err := d.Store().HashAt(height)
			if err == nil {
				c.out.printf("the tip is block %d, %s: %s removed\n", height, tip, count(removed, "block"))
			}
			return err
		})
	}, "data-dir", "genesis")
}

func newChainExplain(c *cli) *cobra.Command {
	return c.withChain(&cobra.Command{
		Use:   "explain FILE|HASH",
		Short: "Check a block or transaction against every rule, and show the results.",
		Long: `Check a block or transaction against every rule of the protocol. FILE has its canonical JSON
(- is standard input); HASH names one that the node has. A block is checked on its parent. A
transaction is checked at its place in the chain, or at the tip if it has none. The command
fails if a rule is broken.`,
		Example: "  lp2pnode chain explain block.json",
	}, node.ReadOnly, func(ctx context.Context, api *client.Client, _ chainInfo, args []string) error {
		raw, err := readObject(ctx, api, args[0], c.in)
		if err != nil {
			return err
		}
		results, err := api.Explain(ctx, raw)
		if err := show(c, printResults)(results, err); err != nil {
			return err
		}
		for _, r := range results {
			if !r.OK {
				return fmt.Errorf("rule %s is broken: want %s, got %s", r.Rule, r.Want, r.Got)
			}
		}
		return nil
	})
}

func printResults(out *printer, results []chain.RuleResult) {
	out.row("RULE", "OK", "WANT", "GOT")
	for _, r := range results {
		ok := "yes"
		if !r.OK {
			ok = "NO"
		}
		out.row(string(r.Rule), ok, r.Want, r.Got)
	}
}

// readObject returns the canonical bytes of the block or transaction that a file or a hash names.
func readObject(ctx context.Context, api *client.Client, name string, stdin io.Reader) ([]byte, error) {
	hash, err := chain.ParseHash(name)
	if err != nil {
		const maxBytes = 8<<20 + 2 // a block of any chain, and a line end
		raw, err := readInput(name, stdin, maxBytes)
		return bytes.TrimSuffix(raw, []byte("\n")), err
	}
	if b, err := api.Block(ctx, name); err == nil {
		return b.Raw(), nil
	} else if problemOf(err).Status != http.StatusNotFound {
		return nil, err
	}
	s, err := api.Transaction(ctx, hash)
	if err != nil {
		return nil, err
	}
	if s.Transaction.IsZero() {
		return nil, fmt.Errorf("%s is no block or transaction that the node knows", hash)
	}
	return s.Transaction.Raw(), nil
}

const aboutFiles = `FILE has one block in canonical JSON on each line, the lowest first. If its name ends in
.zst, it is compressed by Zstandard. - is standard output or input.`

func newChainExport(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "export FILE",
		Short:   "Write the blocks of the best chain to a file.",
		Long:    "Write the blocks of the best chain to a file. The node may be running or stopped.\n\n" + aboutFiles,
		Example: "  lp2pnode chain export our-lab.jsonl.zst --data-dir ~/our-lab",
	}
	var from, to uint64
	cmd.Flags().Uint64Var(&from, "from", 0, "`HEIGHT` of the first block.")
	cmd.Flags().Uint64Var(&to, "to", 0, "`HEIGHT` of the last block. Without it, exports up to the tip.")
	return c.withChain(cmd, node.ReadOnly, func(ctx context.Context, api *client.Client, info chainInfo, args []string) error {
		toTip := !cmd.Flags().Changed("to")
		if from > to && !toTip || from > canonical.MaxInteger {
			return usagef("--from: want a height of at most --to, got %d", from)
		}
		tip := info.Height
		if toTip {
			to = max(from, tip)
		}
		if to > tip {
			return fmt.Errorf("there is no block %d yet: the tip is block %d", to, tip)
		}
		bar := c.progress("export")
		err := writeBlockFile(args[0], c.out, func(out io.Writer) error { return exportTo(ctx, api, out, from, to, bar.show) })
		bar.end()
		if err == nil && args[0] != "-" {
			fmt.Fprintf(c.err, "%s has blocks %d to %d of %s\n", args[0], from, to, info)
		}
		return err
	})
}

// errReorg means that the blocks read so far are not all on the best chain any more.
var errReorg = errors.New("the best chain changed during the export: export again")

func exportTo(ctx context.Context, api *client.Client, out io.Writer, from, to uint64, progress func(done, total uint64)) error {
	var before chain.Hash
	for height := from; height <= to; {
		blocks, err := api.Blocks(ctx, height, int(min(pageSize, to-height+1)))
		if err != nil {
			return err
		}
		if len(blocks) == 0 {
			return fmt.Errorf("block %d: %w", height, errReorg)
		}
		for _, b := range blocks {
			if height > from && b.PrevHash != before {
				return fmt.Errorf("block %d: %w", height, errReorg)
			}
			if _, err := fmt.Fprintf(out, "%s\n", b.Raw()); err != nil {
				return fmt.Errorf("write block %d: %w", height, err)
			}
			before = b.Hash
			height++
		}
		progress(height-from, to-from+1)
	}
	return nil
}

// writeBlockFile lets export write to a new file, or to stdout if path is "-". After a reorg it begins
// the file again, at most twice.
func writeBlockFile(path string, stdout io.Writer, export func(io.Writer) error) error {
	write := func(out io.Writer) error {
		buffered := bufio.NewWriterSize(out, 256<<10)
		if !strings.HasSuffix(path, ".zst") {
			return errors.Join(export(buffered), buffered.Flush())
		}
		z, err := zstd.NewWriter(buffered)
		if err != nil {
			return err
		}
		return errors.Join(export(z), z.Close(), buffered.Flush())
	}
	if path == "-" {
		return write(stdout)
	}
	for tries := 1; ; tries++ {
		if err := newfile.WriteFunc(path, 0o666, write); !errors.Is(err, errReorg) || tries == 3 {
			return err
		}
	}
}

func newChainImport(c *cli) *cobra.Command {
	return c.withSettings(&cobra.Command{
		Use:   "import FILE",
		Short: "Add the blocks of a file to the data directory of a stopped node.",
		Long: `Add the blocks of a file to a data directory, which the command creates if it does not exist.
Every block is checked against every rule. Known blocks are skipped, so you can repeat an
import that was interrupted. While the disk is full, the import waits.

` + aboutFiles,
		Example: "  lp2pnode chain import our-lab.jsonl.zst --genesis our-lab.json --data-dir ~/our-lab-2",
	}, func(ctx context.Context, args []string) error {
		path, in, bar := args[0], c.in, c.progress("import")
		showProgress := func(ledger.Imported) {}
		if path != "-" {
			file, err := os.Open(path)
			if err != nil {
				return err
			}
			defer file.Close()
			in = file
			if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
				showProgress = func(ledger.Imported) {
					read, _ := file.Seek(0, io.SeekCurrent)
					bar.show(uint64(read), uint64(info.Size()))
				}
			}
		}
		if strings.HasSuffix(path, ".zst") {
			// A hostile file may ask for much memory.
			z, err := zstd.NewReader(in, zstd.WithDecoderMaxWindow(32<<20), zstd.WithDecoderMaxMemory(128<<20))
			if err != nil {
				return fmt.Errorf("read %s: %w", path, err)
			}
			defer z.Close()
			in = z
		}
		return c.editDirectory(node.Create, func(d *node.Directory) error {
			added, err := importBlocks(ctx, d, in, bar, showProgress)
			tip := d.Ledger().Tip().Tip
			c.out.printf("%s added, %d skipped: the tip is block %d, %s\n", count(added.Added, "block"), added.Known, tip.Height, tip.Hash)
			if errors.As(err, new(*chain.RuleError)) && added.Added+added.Known == 0 {
				return fmt.Errorf("import %s: %w; pass a file that lp2pnode chain export wrote for this chain", path, err)
			} else if err != nil {
				return fmt.Errorf("import %s: %w", path, err)
			}
			return nil
		})
	}, "data-dir", "genesis", "min-free-mib")
}

// importBlocks adds the blocks of a file, and waits while the disk is full.
func importBlocks(ctx context.Context, d *node.Directory, in io.Reader, bar *progress, showProgress func(ledger.Imported)) (ledger.Imported, error) {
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
	added, err := d.Ledger().Import(ctx, in, showProgress)
	cancel()
	return added, errors.Join(err, monitor.Wait())
}
