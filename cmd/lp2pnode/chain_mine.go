package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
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
On a chain that adjusts its difficulty, the command keeps to the node's limit of the hash rate,
unless you pass --max-hashrate. Without the node's API token, it mines an empty block.

The block does not reach the node until you pass it to lp2pnode chain submit. Do that at once,
because the block ends up on a side branch if another miner extends the chain first. With --blocks,
the command needs the token, and submits each block itself, or at a difficulty of at most 1,000
lets a node without peers mine them. --json then prints one block per line.

To cause a reorg, add --parent. The blocks are then empty, and begin after that older block. The node
switches to them once they have more work than its chain, and the reverted transactions return to
its mempool. Only a development chain takes a branch that begins over 11 blocks below its tip.`,
		Example: "  lp2pnode chain mine --text 'Hello, world' | lp2pnode chain submit\n  lp2pnode chain mine --blocks 6\n  lp2pnode chain mine --blocks 3 --parent 40",
	}
	blocks := cmd.Flags().Uint64("blocks", 0, "Mine `N` blocks, and submit each to the node.")
	parent := cmd.Flags().Uint64("parent", 0, "With --blocks, mine empty blocks on the block at this `HEIGHT` instead of the tip.")
	text := cmd.Flags().String("text", "", fmt.Sprintf("Put this `TEXT`, of up to %d bytes, into the block.", chain.MaxNoteBytes))
	c.withSettings(withOneAddress(c.withAPI(cmd)), func(ctx context.Context, _ []string) error {
		if err := c.checkSwallowedFlags(cmd); err != nil {
			return err
		}
		if err := c.options.setBlockData(*text); err != nil {
			return usagef("--text: %w", err)
		}
		submits := cmd.Flags().Changed("blocks")
		if submits && *blocks == 0 {
			return usagef("--blocks: want a number of at least 1, got 0")
		}
		if !submits && cmd.Flags().Changed("parent") {
			return usagef("--parent needs --blocks")
		}
		if !submits && !cmd.Flags().Changed("recovery") {
			onlyReads(cmd) // The block is only printed, and chain submit checks the recoveries.
		}
		m, err := c.prepareMining(ctx)
		if err != nil {
			return err
		}
		defer m.bar.end()
		if cmd.Flags().Changed("parent") {
			return m.addBranch(ctx, *parent, *blocks)
		}
		if submits {
			return m.addBlocks(ctx, *blocks)
		}
		return m.printBlock(ctx)
	}, "data-dir", "miner-address", "miner-threads", "max-hashrate")
	cmd.Flags().Lookup("miner-address").Usage = "Pay the rewards to this `ADDRESS`, or to your key with this name, instead of the node's miner address."
	cmd.Flags().Lookup("max-hashrate").Usage = "Limit mining to `N` hashes per second instead of the node's limit. Use 0 for no limit."
	return cmd
}

// mineCommand is one run of chain mine.
type mineCommand struct {
	*cli
	node     *client.Client
	status   *client.Status // of node, at the start
	payee    chain.Address  // "" leaves the choice to a node whose miner is off
	text     string
	cpu      *miner.CPU
	hashrate float64 // the limit of cpu, or 0
	bar      *progress
}

// prepareMining finds the node, and checks that its chain can be mined.
func (c *cli) prepareMining(ctx context.Context) (*mineCommand, error) {
	node, err := c.options.clientOfOneNode(ctx)
	if err != nil {
		return nil, err
	}
	status, err := authorize(ctx, node)
	if err != nil {
		return nil, err
	}
	if err := status.CheckComplete(); err != nil && !status.FetchingCertificates {
		return nil, err
	}
	if hasSchedule(status) {
		return nil, fmt.Errorf("chain %s has no proof of work, because its validators sign the blocks: "+
			"to put a text into one of them, use lp2pnode record --text", status.ChainID)
	}
	settings := c.options.node
	if to := settings.MinerAddress; to != "" && string(to) != status.PeerID && !c.env.ownsAddress(to, settings.DataDir) {
		if account, err := node.Account(ctx, to); err == nil && account.Balance == 0 && account.NextNonce == 0 {
			fmt.Fprintf(c.err, "warning: %s\n", unusedAddressText(to))
		}
	}
	hashrate, err := c.miningHashrate(ctx, node, status)
	if err != nil {
		return nil, err
	}
	return &mineCommand{
		cli: c, node: node, status: status,
		payee:    cmp.Or(settings.MinerAddress, status.Miner),
		text:     settings.BlockData,
		cpu:      miner.NewCPU(settings.MinerThreads, hashrate),
		hashrate: hashrate,
		bar:      c.progress("read headers"),
	}, nil
}

// miningHashrate returns the limit of the command's hash rate, or 0. The node's limit protects slower miners from a rising
// difficulty, so it applies to blocks that are mined for the node too, unless the difficulty is fixed.
func (c *cli) miningHashrate(ctx context.Context, node *client.Client, status *client.Status) (float64, error) {
	if c.options.given("max-hashrate") || status.MaxHashrate == 0 {
		return c.options.node.MaxHashrate, nil
	}
	params, err := node.Genesis(ctx)
	if err != nil || params.RetargetWindow == 0 {
		return 0, err
	}
	fmt.Fprintf(c.err, "Keeping to the node's hash rate of %s a second, unless you pass --max-hashrate.\n", strconv.FormatFloat(status.MaxHashrate, 'f', -1, 64))
	return status.MaxHashrate, nil
}

// addBlocks adds blocks until so many have joined the best chain. Without a limit of the hash rate, a node without peers
// mines as many of them as it is willing to, and the command mines the rest. A node with peers would be slower than the command.
func (m *mineCommand) addBlocks(ctx context.Context, wanted uint64) error {
	next, err := m.templates(ctx)
	if err != nil {
		return adviseSubmitter(ctx, m.node, err)
	}
	if m.hashrate == 0 && m.status.Peers == 0 {
		wanted, err = singleblock.Demand(ctx, m.node, next, wanted, m.showBlocks)
		if err != nil {
			return err
		}
	}
	for range wanted {
		b, result, err := singleblock.Add(ctx, m.node, next, m.cpu, m.showAttempt)
		if err != nil {
			return err
		}
		if err := m.showAdded(b, result); err != nil {
			return err
		}
	}
	return nil
}

// addBranch mines and submits empty blocks after the block at a height.
func (m *mineCommand) addBranch(ctx context.Context, parent, wanted uint64) error {
	template, err := m.node.Template(ctx, m.payee, m.text) // It names the node's miner address, even if its miner is off.
	if err != nil {
		return adviseSubmitter(ctx, m.node, err)
	}
	branch, err := singleblock.NewBranch(ctx, m.node, parent, template.Miner, m.text, func(height uint64) { m.bar.show(height, parent) })
	if err != nil {
		return err
	}
	for range wanted {
		b, result, err := branch.Add(ctx, m.cpu, m.showAttempt)
		if err != nil {
			return err
		}
		if err := m.showAdded(b, result); err != nil {
			return err
		}
	}
	if !branch.HasWon {
		m.bar.note(fmt.Sprintf("warning: there was no reorg, because the branch has no more work than the best chain, "+
			"which had %s after block %d: mine more blocks than that", count(template.Height-min(parent+1, template.Height), "block"), parent))
	}
	return nil
}

// showAdded prints a submitted block, or returns why the node has not stored it.
func (m *mineCommand) showAdded(b *chain.Block, result *client.SubmittedBlock) error {
	if err := notStored(result); err != nil {
		return err
	}
	return m.showBlocks(b)
}

// showBlocks prints blocks that the node has stored.
func (m *mineCommand) showBlocks(blocks ...*chain.Block) error {
	m.bar.end()
	for _, b := range blocks {
		if m.json {
			m.out.printf("%s\n", b.Raw())
		} else {
			m.out.printf("mined block %d with %s: %s\n", b.Height, count(b.TxCount, "transaction"), b.Hash.Short())
		}
	}
	return m.out.flush()
}

// printBlock mines one block, which is empty if the command lacks the API token.
func (m *mineCommand) printBlock(ctx context.Context) error {
	next, err := m.templates(ctx)
	if m.lacksToken(err) {
		next, err = m.emptyBlocks(ctx, err)
	}
	if err != nil {
		return err
	}
	b, err := singleblock.Mine(ctx, next, m.cpu, m.showAttempt)
	if err != nil {
		return err
	}
	m.bar.end()
	m.out.printf("%s\n", b.Raw())
	return nil
}

// lacksToken reports whether the node has refused a request because the command has no token, or only a reading token.
// A wrong token is a mistake that the user has to see.
func (m *mineCommand) lacksToken(err error) bool {
	status := problemOf(err).Status
	return status == http.StatusForbidden || status == http.StatusUnauthorized && m.node.Token == ""
}

// templates returns the node's templates, or why it gives none at present.
func (m *mineCommand) templates(ctx context.Context) (singleblock.Source, error) {
	if _, err := m.node.Template(ctx, m.payee, m.text); err != nil {
		return nil, err
	}
	return singleblock.FromTemplates(m.node, m.payee, m.text, func(why error) { m.bar.note("waiting: " + oneLine(why)) }), nil
}

// emptyBlocks replaces the templates that the node has refused, and says what the block will lack.
func (m *mineCommand) emptyBlocks(ctx context.Context, refusal error) (singleblock.Source, error) {
	payee := cmp.Or(m.payee, chain.Address(m.status.PeerID))
	next, err := singleblock.FromHeaders(ctx, m.node, payee, m.text, func(height uint64) { m.bar.show(height, m.status.Height) })
	if err != nil {
		return nil, err
	}
	m.bar.note("warning: the block will be empty, without any waiting transactions: " + oneLine(refusal))
	if m.payee == "" {
		m.bar.note("warning: the block pays the node key, even if the node has a --miner-address: to pay another address, pass that flag to this command")
	}
	return next, nil
}

// showAttempt shows the progress on a terminal.
func (m *mineCommand) showAttempt(h chain.Header) {
	took := durationText(time.Since(m.bar.began))
	m.bar.line(fmt.Sprintf("mining block %d at difficulty %d: %d hashes in %s", h.Height, h.Difficulty, m.cpu.Hashes(), took))
}
