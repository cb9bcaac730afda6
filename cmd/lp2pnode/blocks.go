package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/peernames"
)

func newBlocks(c *cli) *cobra.Command {
	var from, limit uint64
	cmd := &cobra.Command{
		Use:     "blocks",
		Short:   "List the newest blocks, or the blocks starting at a given height.",
		Example: "  lp2pnode blocks --limit 5\n  lp2pnode blocks --from-height 0 --json",
	}
	cmd.Flags().Uint64Var(&from, "from-height", 0, "Start the list at this `HEIGHT`. By default, the list ends with the newest block.")
	cmd.Flags().Uint64Var(&limit, "limit", 20, "List at most `N` blocks.")
	c.withNode(onlyReads(c.withWide(cmd)), func(ctx context.Context, node *client.Client, _ []string) error {
		status, err := node.Status(ctx)
		if err != nil {
			return err
		}
		if !cmd.Flags().Changed("from-height") {
			from = status.Height + 1 - min(limit, status.Height+1)
		}
		if from > status.Height {
			missing := fmt.Errorf("there is no block %d yet: the newest of the node at %s is %d", from, node.Redacted(), status.Height)
			if err := awaitHeight(ctx, node, from, missing); err != nil {
				return err
			}
		}
		if !c.json {
			return showHeaders(ctx, c, node, status, from, limit)
		}
		blocks, err := readPages(ctx, from, limit, node.Blocks)
		for _, b := range blocks {
			c.out.printf("%s\n", b.Raw())
		}
		return err
	})
	cmd.Flags().Lookup("json").Usage = "Print each block as one line of canonical JSON."
	return cmd
}

// pageSize is the number of blocks in one request. A node may answer with fewer.
const pageSize = 100

// readPages calls list until it has limit entries or there are no more.
func readPages[T any](ctx context.Context, from, limit uint64, list func(context.Context, uint64, int) ([]T, error)) ([]T, error) {
	var entries []T
	for uint64(len(entries)) < limit {
		page, err := list(ctx, from+uint64(len(entries)), int(min(limit-uint64(len(entries)), pageSize)))
		if err != nil || len(page) == 0 {
			return entries, err
		}
		entries = append(entries, page...)
	}
	return entries, nil
}

// showHeaders lists blocks, with the organisations that wrote in each if the chain has any.
func showHeaders(ctx context.Context, c *cli, node *client.Client, status *client.Status, from, limit uint64) error {
	turns := hasSchedule(status)
	var miners peernames.Names // Scripts and --wide get the addresses.
	if c.out.isAbridged() {
		miners = c.askNames(ctx, node, status)
	}
	headers, err := readPages(ctx, from, limit, node.Headers)
	if err != nil || !hasOrganisations(ctx, node) {
		return c.show(func(out *printer, headers []*chain.Header) { printHeaders(out, headers, miners, turns) })(headers, err)
	}
	c.out.headings("HEIGHT", "TIME", "HASH", "TXS", makerColumn(turns), "NOTE", "WRITERS").abridge("TXS", "NOTE", "TIME")
	for _, h := range headers {
		var names client.Names
		if h.TxCount > 0 {
			if names, err = node.BlockNames(ctx, h.Hash.String()); err != nil {
				return err
			}
		}
		c.out.row(h.Height, timestampText(h.Timestamp), h.Hash, h.TxCount, minerName(miners, h.Miner), cmp.Or(h.Data, "-"), cmp.Or(namesText(names), "-"))
	}
	return c.out.flush()
}

// makerColumn returns the heading for those who make blocks.
func makerColumn(turns bool) string {
	if turns {
		return "VALIDATOR"
	}
	return "MINER"
}

func printHeaders(out *printer, headers []*chain.Header, miners peernames.Names, turns bool) {
	if turns {
		out.headings("HEIGHT", "TIME", "HASH", "TXS", "VALIDATOR", "NOTE").abridge("TXS", "TIME")
		for _, h := range headers {
			out.row(h.Height, timestampText(h.Timestamp), h.Hash, h.TxCount, minerName(miners, h.Miner), h.Data)
		}
		return
	}
	out.headings("HEIGHT", "TIME", "HASH", "TXS", "DIFFICULTY", "MINER", "NOTE").abridge("DIFFICULTY", "TXS", "TIME")
	for _, h := range headers {
		out.row(h.Height, timestampText(h.Timestamp), h.Hash, h.TxCount, h.Difficulty, minerName(miners, h.Miner), h.Data)
	}
}

func newBlock(c *cli) *cobra.Command {
	return c.withNode(onlyReads(c.withWide(&cobra.Command{
		Use:   "block BLOCK",
		Short: "Show one block, given its height, its hash or the word latest.",
		Long: `Show one block, given its height, its hash or the word latest. The hash may be abbreviated as in
the lists, or to a prefix. A number is a height, unless three dots follow it.`,
		Example: "  lp2pnode block latest\n  lp2pnode block 7 --json",
	})), func(ctx context.Context, node *client.Client, args []string) error {
		ctx = waitWhileBehind(ctx)
		ref, err := c.blockRef(ctx, node, args[0])
		if err != nil {
			return err
		}
		b, err := findBlock(ctx, node, ref)
		if err == nil && c.json {
			c.out.printf("%s\n", b.Raw()) // the canonical bytes
			return nil
		}
		if err != nil {
			return err
		}
		params, err := node.Genesis(ctx)
		var names client.Names
		if err == nil && b.TxCount > 0 && params.Organisations != nil {
			names, err = node.BlockNames(ctx, b.Hash.String())
		}
		var miners peernames.Names
		if c.out.isTerminal() {
			if status, err := node.Status(ctx); err == nil {
				miners = c.askNames(ctx, node, status)
			}
		}
		isSide := false
		if err == nil && !isHeight(ref) && ref != "latest" { // Those always name a block of the best chain.
			isSide, err = isOnSideBranch(ctx, node, b)
		}
		return c.show(func(out *printer, b *chain.Block) {
			if isSide {
				out.row("state", "on a side branch, not on the best chain")
			}
			printBlock(out, b, names, miners, params.HasSchedule())
		})(b, err)
	})
}

// isOnSideBranch reports whether the best chain has another block at the height of a block, or none.
func isOnSideBranch(ctx context.Context, node *client.Client, b *chain.Block) (bool, error) {
	best, err := node.Headers(ctx, b.Height, 1)
	return err == nil && (len(best) == 0 || best[0].Hash != b.Hash), err
}

// printBlock shows a block. names is nil on a chain without organisations.
func printBlock(out *printer, b *chain.Block, names client.Names, miners peernames.Names, turns bool) {
	out.row("height", b.Height)
	out.row("hash", b.Hash)
	out.row("parent", b.PrevHash)
	out.row("time", timestampText(b.Timestamp))
	if !turns {
		out.row("difficulty", b.Difficulty)
		out.row("nonce", b.Nonce)
	}
	out.row(strings.ToLower(makerColumn(turns)), cmp.Or(senderText(b.Miner, strings.TrimSpace(miners[string(b.Miner)])), "-"))
	out.row("note", cmp.Or(b.Data, "-"))
	out.row("history root", b.HistoryRoot)
	out.row("tx root", b.TxRoot)
	out.row("transactions", b.TxCount)
	out.row("size", fmt.Sprintf("%d bytes", len(b.Raw())))
	if len(b.Transactions) == 0 {
		return
	}
	out.printf("\n")
	out.headings("TRANSACTION", "FROM", "NONCE", "TO", "AMOUNT", "FEE", "DATA").abridge("NONCE", "FEE")
	out.table.CutsLast = true // The command tx shows the whole text.
	for _, tx := range b.Transactions {
		out.row(tx.ID(), senderText(tx.From, names[tx.From]), tx.Nonce, cmp.Or(tx.To, "-"), tx.Amount, tx.Fee, shorten(tx.Data, 60))
	}
	if names != nil {
		dropUnitColumns(out, b.Transactions)
	}
}
