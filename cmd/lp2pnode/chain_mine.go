package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/singleblock"
	"github.com/lp2pnode/lp2pnode/miner"
)

func newChainMine(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mine",
		Short: "Mine one block with a text, and print its JSON.",
		Long: `Mine one block on the tip of a running node, and print its canonical JSON. The chain has to use proof
of work. The command reads all headers from the node, and searches for the proof on this machine,
starting again whenever another miner is faster. The block has no transactions, and its reward goes
to the address for which the node mines.

The block does not reach the node until you pass it to lp2pnode chain submit. Do that at once,
because the block ends up on a side branch if another miner extends the chain first.`,
		Example: "  lp2pnode chain mine --text 'Hello, world' | lp2pnode chain submit\n  lp2pnode chain mine --text 'Hello, world' > block.json",
	}
	text := cmd.Flags().String("text", "", fmt.Sprintf("Put this `TEXT`, of up to %d bytes, into the block.", chain.MaxNoteBytes))
	return c.withSettings(withOneAddress(c.withAPI(onlyReads(cmd))), func(ctx context.Context, _ []string) error {
		if err := c.checkSwallowedFlags(cmd); err != nil {
			return err
		}
		if err := c.options.setBlockData(*text); err != nil {
			return usagef("--text: %w", err)
		}
		b, err := c.mineBlock(ctx)
		if err != nil {
			return err
		}
		c.out.printf("%s\n", b.Raw())
		return nil
	}, "data-dir", "miner-address", "miner-threads", "max-hashrate")
}

// mineBlock mines one block with the settings of the command, and shows its progress on a terminal.
func (c *cli) mineBlock(ctx context.Context) (*chain.Block, error) {
	node, err := c.options.clientOfOneNode(ctx)
	if err != nil {
		return nil, err
	}
	status, err := node.Status(ctx)
	if err != nil {
		return nil, err
	}
	if err := status.CheckComplete(); err != nil && !status.FetchingCertificates {
		return nil, err
	}
	settings := c.options.node
	if to := settings.MinerAddress; to != "" && string(to) != status.PeerID && !c.env.ownsAddress(to, settings.DataDir) {
		if account, err := node.Account(ctx, to); err == nil && account.Balance == 0 && account.NextNonce == 0 {
			fmt.Fprintf(c.err, "warning: %s\n", unusedAddressText(to))
		}
	}
	cpu := miner.NewCPU(settings.MinerThreads, settings.MaxHashrate)
	bar := c.progress("read headers")
	defer bar.end()
	return singleblock.Mine(ctx, node, singleblock.Request{
		Miner:   cmp.Or(settings.MinerAddress, status.Miner, chain.Address(status.PeerID)),
		Text:    settings.BlockData,
		Sealer:  cpu,
		Reading: func(height uint64) { bar.show(height, status.Height) },
		Mining: func(h chain.Header) {
			took := durationText(time.Since(bar.began))
			bar.line(fmt.Sprintf("mining block %d at difficulty %d: %d hashes in %s", h.Height, h.Difficulty, cpu.Hashes(), took))
		},
	})
}
