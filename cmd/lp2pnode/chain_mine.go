package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/singleblock"
	"github.com/lp2pnode/lp2pnode/miner"
)

func newChainMine(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mine",
		Short: "Mine one block and print its JSON, or add several to the chain.",
		Long: `Mine one block on the tip of a running node, and print its canonical JSON. The chain has to use proof
of work. The command searches for the proof on this machine, starting again whenever another miner
is faster. The block has the waiting transactions, and its reward goes to the node's miner address.
Without the node's API token, the command reads all headers instead, and mines an empty block.

The block does not reach the node until you pass it to lp2pnode chain submit. Do that at once,
because the block ends up on a side branch if another miner extends the chain first. With --blocks,
the command submits each block itself, and --json prints the blocks, one on each line.`,
		Example: "  lp2pnode chain mine --text 'Hello, world' | lp2pnode chain submit\n  lp2pnode chain mine --blocks 6",
	}
	blocks := cmd.Flags().Uint64("blocks", 0, "Mine `N` blocks, and submit each to the node.")
	text := cmd.Flags().String("text", "", fmt.Sprintf("Put this `TEXT`, of up to %d bytes, into the block.", chain.MaxNoteBytes))
	return c.withSettings(withOneAddress(c.withAPI(onlyReads(cmd))), func(ctx context.Context, _ []string) error {
		if err := c.checkSwallowedFlags(cmd); err != nil {
			return err
		}
		if err := c.options.setBlockData(*text); err != nil {
			return usagef("--text: %w", err)
		}
		node, err := c.options.clientOfOneNode(ctx)
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("blocks") {
			return c.addBlocks(ctx, node, *blocks)
		}
		next, err := c.blockSource(ctx, node, true)
		if err != nil {
			return err
		}
		b, err := c.mineBlock(ctx, next)
		if err == nil {
			c.out.printf("%s\n", b.Raw())
		}
		return err
	}, "data-dir", "miner-address", "miner-threads", "max-hashrate")
}

// addBlocks mines and submits blocks, until so many have joined the best chain.
func (c *cli) addBlocks(ctx context.Context, node *client.Client, wanted uint64) error {
	next, err := c.blockSource(ctx, node, false)
	if err != nil {
		return adviseSubmitter(ctx, node, err)
	}
	for wanted > 0 {
		b, err := c.mineBlock(ctx, next)
		if err != nil {
			return err
		}
		result, err := node.SubmitBlock(ctx, b.Raw())
		if err != nil {
			return err
		}
		if err := notStored(result); err != nil {
			return err
		}
		if !result.Best { // Another miner was faster.
			continue
		}
		if wanted--; c.json {
			c.out.printf("%s\n", b.Raw())
		} else {
			c.out.printf("block %d, %s, has %s\n", b.Height, b.Hash, count(b.TxCount, "transaction"))
		}
	}
	return nil
}

// blockSource returns the node's templates. If the node refuses them, empty blocks may have to do.
func (c *cli) blockSource(ctx context.Context, node *client.Client, mayBeEmpty bool) (singleblock.Source, error) {
	status, err := authorize(ctx, node)
	if err != nil {
		return nil, err
	}
	if err := status.CheckComplete(); err != nil && !status.FetchingCertificates {
		return nil, err
	}
	to, text := c.options.node.MinerAddress, c.options.node.BlockData
	if to != "" && string(to) != status.PeerID && !c.env.ownsAddress(to, c.options.node.DataDir) {
		if account, err := node.Account(ctx, to); err == nil && account.Balance == 0 && account.NextNonce == 0 {
			fmt.Fprintf(c.err, "warning: %s\n", unusedAddressText(to))
		}
	}
	to = cmp.Or(to, status.Miner)
	next := func(ctx context.Context) (*chain.Block, error) { return node.Template(ctx, to, text) }
	_, refusal := next(ctx)
	if !mayBeEmpty || problemOf(refusal).Status == 0 {
		return next, refusal
	}
	to = cmp.Or(to, chain.Address(status.PeerID))
	bar := c.progress("read headers")
	defer bar.end()
	if next, err = singleblock.FromHeaders(ctx, node, to, text, func(height uint64) { bar.show(height, status.Height) }); err != nil {
		return nil, err
	}
	fmt.Fprintf(c.err, "warning: the block will be empty, and pays %s unless you pass --miner-address, because the node gives no template: %s\n", to, printable(oneLine(refusal)))
	_, err = next(ctx) // while the bar is there
	return next, err
}

// mineBlock mines one block with the settings of the command, and shows its progress on a terminal.
func (c *cli) mineBlock(ctx context.Context, next singleblock.Source) (*chain.Block, error) {
	cpu := miner.NewCPU(c.options.node.MinerThreads, c.options.node.MaxHashrate)
	bar := c.progress("")
	defer bar.end()
	return singleblock.Mine(ctx, next, cpu, func(h chain.Header) {
		took := durationText(time.Since(bar.began))
		bar.line(fmt.Sprintf("mining block %d at difficulty %d: %d hashes in %s", h.Height, h.Difficulty, cpu.Hashes(), took))
	})
}
