package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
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
	c.withNode(c.withWide(cmd), func(ctx context.Context, node *client.Client, _ []string) error {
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
			return showHeaders(ctx, c, node, from, limit, byTurns(status))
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
func showHeaders(ctx context.Context, c *cli, node *client.Client, from, limit uint64, turns bool) error {
	headers, err := readPages(ctx, from, limit, node.Headers)
	if err != nil || !hasOrganisations(ctx, node) {
		return show(c, func(out *printer, headers []*chain.Header) { printHeaders(out, headers, turns) })(headers, err)
	}
	c.out.row("HEIGHT", "TIME", "HASH", "TXS", makerColumn(turns), "NOTE", "WRITERS").fit(makerColumn(turns), "TXS")
	for _, h := range headers {
		var names client.Names
		if h.TxCount > 0 {
			if names, err = node.BlockNames(ctx, h.Hash.String()); err != nil {
				return err
			}
		}
		c.out.row(h.Height, timestampText(h.Timestamp), h.Hash, h.TxCount, cmp.Or(h.Miner, "-"), cmp.Or(h.Data, "-"), cmp.Or(namesText(names), "-"))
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

func printHeaders(out *printer, headers []*chain.Header, turns bool) {
	if turns {
		out.row("HEIGHT", "TIME", "HASH", "TXS", "VALIDATOR", "NOTE").fit("TXS")
		for _, h := range headers {
			out.row(h.Height, timestampText(h.Timestamp), h.Hash, h.TxCount, cmp.Or(h.Miner, "-"), h.Data)
		}
		return
	}
	out.row("HEIGHT", "TIME", "HASH", "TXS", "DIFFICULTY", "MINER", "NOTE").fit("DIFFICULTY", "TXS")
	for _, h := range headers {
		out.row(h.Height, timestampText(h.Timestamp), h.Hash, h.TxCount, h.Difficulty, cmp.Or(h.Miner, "-"), h.Data)
	}
}

func newBlock(c *cli) *cobra.Command {
	return c.withNode(c.withWide(&cobra.Command{
		Use:   "block BLOCK",
		Short: "Show one block, given its height, its hash or the word latest.",
		Long: `Show one block, given its height, its hash or the word latest. The hash may be abbreviated as in
the lists, or to a prefix. A number is a height, unless three dots follow it.`,
		Example: "  lp2pnode block latest\n  lp2pnode block 7 --json",
	}), func(ctx context.Context, node *client.Client, args []string) error {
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
		return show(c, func(out *printer, b *chain.Block) { printBlock(out, b, names, params.ByTurns()) })(b, err)
	})
}

// printBlock shows a block. names is nil on a chain without organisations.
func printBlock(out *printer, b *chain.Block, names client.Names, turns bool) {
	out.row("height", b.Height)
	out.row("hash", b.Hash)
	out.row("parent", b.PrevHash)
	out.row("time", timestampText(b.Timestamp))
	if !turns {
		out.row("difficulty", b.Difficulty)
		out.row("nonce", b.Nonce)
	}
	out.row(strings.ToLower(makerColumn(turns)), cmp.Or(b.Miner, "-"))
	out.row("note", cmp.Or(b.Data, "-"))
	out.row("history root", b.HistoryRoot)
	out.row("tx root", b.TxRoot)
	out.row("transactions", b.TxCount)
	out.row("size", fmt.Sprintf("%d bytes", len(b.Raw())))
	if len(b.Transactions) == 0 {
		return
	}
	out.printf("\n")
	out.row("TRANSACTION", "FROM", "NONCE", "TO", "AMOUNT", "FEE", "DATA").fit("NONCE")
	for _, tx := range b.Transactions {
		out.row(tx.ID(), senderText(tx.From, names[tx.From]), tx.Nonce, cmp.Or(tx.To, "-"), tx.Amount, tx.Fee, shorten(tx.Data, 60))
	}
	if names != nil {
		dropUnitColumns(out, b.Transactions)
	}
}

func newWatch(c *cli) *cobra.Command {
	var from uint64
	var kinds []string
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Follow the chain, and show blocks as they are added or reverted.",
		Long: `Show each new block of the best chain, and each block that is reverted because another branch has
more work. Use --kinds to see other events as well. The command runs until you press Ctrl-C. If the
connection is lost, it reconnects and continues where it left off.`,
		Example: "  lp2pnode watch\n  lp2pnode watch --from-height 100 --json\n  lp2pnode watch --kinds transaction,final",
	}
	cmd.Flags().StringSliceVar(&kinds, "kinds", []string{string(client.EventBlock)}, "Show events of these `KINDS`: block, transaction, peer, final.")
	cmd.Flags().Uint64Var(&from, "from-height", 0, "Start with the block at this `HEIGHT` instead of the next new block.")
	c.withNode(cmd, func(ctx context.Context, node *client.Client, _ []string) error {
		ctx = c.keepTrying(ctx)
		var after chain.Cursor // the zero cursor is the tip
		if cmd.Flags().Changed("from-height") {
			parent, err := findBlock(waitWhileBehind(ctx), node, strconv.FormatUint(max(from, 1)-1, 10))
			if err != nil {
				return err
			}
			after = parent.Cursor()
		} else if !c.json {
			fmt.Fprintf(c.err, "Waiting for events of %s. Press Ctrl-C to stop.\n", node.Redacted())
		}
		var wanted []client.EventKind
		for _, kind := range kinds {
			wanted = append(wanted, client.EventKind(kind))
		}
		defer pollCutOff(ctx, node)()
		for e, err := range node.Events(ctx, after, wanted...) {
			if err != nil {
				return err
			}
			if err := printEvent(c, &e); err != nil {
				return err
			}
		}
		return nil
	})
	cmd.Flags().Lookup("json").Usage = "Print each event as a line of JSON, in the format of GET /v1/events."
	return cmd
}

// printEvent prints an event as a line of text, or in the form of the API.
func printEvent(c *cli, e *client.Event) error {
	var data any
	var columns []string
	at, shade, id := time.Now(), "", ""
	switch e.Kind {
	case client.EventBlock:
		data, id = json.RawMessage(e.Block.Raw()), client.EventID(e.At)
		at, shade = time.UnixMilli(int64(e.Block.Timestamp)), green
		columns = []string{fmt.Sprintf("block %d", e.Block.Height), e.Block.Hash.String(), "by " + minerName(e.Block.Data, e.Block.Miner)}
		if e.Block.TxCount > 0 {
			columns = append(columns, count(e.Block.TxCount, "transaction"))
		}
		if names := namesOfEvent(e); len(names) > 0 {
			if columns = append(columns, "from "+namesText(names)); c.json {
				if err := printEventJSON(c, "names", "", names); err != nil {
					return err
				}
			}
		}
	case client.EventRevert:
		data, id = json.RawMessage(e.Header.Canonical()), client.EventID(e.At)
		why := "another branch has more work"
		if e.Header.TxCount > 0 {
			why += "; " + count(e.Header.TxCount, "transaction") + " returned to the mempool"
		}
		shade, columns = magenta, []string{fmt.Sprintf("reverted block %d", e.Header.Height), e.Header.Hash.String(), why}
	case client.EventTransaction:
		tx := e.Transaction
		data = client.PoolTransaction{ID: tx.ID(), Transaction: client.Transaction{Transaction: tx}, Organisation: e.Organisation(tx.From)}
		columns = []string{"transaction", tx.ID().String(), "from " + printable(senderText(tx.From, e.Organisation(tx.From)))}
		if tx.To != "" {
			columns = append(columns, fmt.Sprintf("%d to %s", tx.Amount, tx.To))
		}
		if tx.Data != "" {
			columns = append(columns, printable(shorten(tx.Data, 60)))
		}
	case client.EventPeer:
		data, columns = e.Peer, []string{"peer " + string(e.Peer.State), printable(e.Peer.ID), printable(e.Peer.Agent)}
	case client.EventFinal:
		data, shade, columns = e.Final, cyan, []string{fmt.Sprintf("final block %d", e.Final.Height), e.Final.Hash.String()}
	}
	if !c.json {
		_, err := io.WriteString(c.out, abbrev.Shorten(logLine(at, shade, columns, c.out.width > 0 && c.env.colour())))
		return err
	}
	return printEventJSON(c, e.Kind, id, data)
}

func printEventJSON(c *cli, kind client.EventKind, id string, data any) error {
	return newEncoder(c.out).Encode(c.withCutOff(struct {
		Event client.EventKind `json:"event"`
		ID    string           `json:"id,omitempty"`
		Data  any              `json:"data"`
	}{kind, id, data}))
}

// minerName returns the note of a block, which is the name of the miner's node by default,
// or else the miner's address.
func minerName(note string, miner chain.Address) string {
	return cmp.Or(printable(shorten(note, maxNameBytes)), string(miner), "-")
}

// forkReport is what the command forks shows.
type forkReport struct {
	Blocks []client.BlockInfo `json:"blocks"`
	Reorgs []client.Reorg     `json:"reorgs"`
}

func newForks(c *cli) *cobra.Command {
	var depth uint64
	cmd := &cobra.Command{
		Use:   "forks",
		Short: "Show side branches near the tip, and the latest reorgs.",
		Long: `Show side branches near the tip, and the latest reorgs.

When two miners find a block at the same time, the chain forks into two branches, and every node
follows the one with the most work. If the other branch overtakes it, the node switches branches,
which is called a reorg. The node then reverts the blocks of the old branch, and returns their
transactions to the mempool.`,
		Example: "  lp2pnode forks\n  lp2pnode forks --depth 200",
	}
	cmd.Flags().Uint64Var(&depth, "depth", 50, "Look for branches within `N` blocks of the tip.")
	return c.withNode(c.withWide(cmd), func(ctx context.Context, node *client.Client, _ []string) error {
		blocks, err := node.Forks(ctx, depth)
		if err != nil {
			return err
		}
		reorgs, err := node.Reorgs(ctx, 10)
		return show(c, printForks)(&forkReport{blocks, reorgs}, err)
	})
}

func printForks(out *printer, r *forkReport) {
	if len(r.Blocks) == 0 {
		return
	}
	sides := sideBranches(r.Blocks)
	low, high := r.Blocks[0].Height, r.Blocks[len(r.Blocks)-1].Height
	if len(sides) == 0 {
		out.printf("No side branches: blocks %d to %d are one line.\n", low, high)
	} else {
		branches := "1 side branch"
		if len(sides) > 1 {
			branches = fmt.Sprintf("%d side branches", len(sides))
		}
		out.printf("%s between blocks %d and %d. The best chain has more work.\n\n", branches, low, high)
		out.row("LEAVES AFTER", "LENGTH", "LAST BLOCK", "FIRST SEEN", "LAST MADE BY").fit()
		for _, side := range sides {
			first, last := side[0], side[len(side)-1]
			out.row(fmt.Sprintf("block %d", first.Height-1), count(len(side), "block"), last.Hash, ago(first.Seen), minerName(last.Data, last.Miner))
		}
	}
	if len(r.Reorgs) == 0 {
		out.printf("\nNo reorgs: this node has never reverted a block.\n")
		return
	}
	out.printf("\nReorgs, the latest first:\n")
	for _, e := range r.Reorgs {
		out.printf("\n%s  The node switched to a branch with more work.\n"+
			"    Both branches start after block %d. The node reverted %s and added %d.\n",
			e.At.Local().Format(time.DateTime), e.Fork.Height, count(e.Old.Length, "block"), e.New.Length)
	}
}

// sideBranches returns the blocks of each side branch, ascending. A branch that leaves
// another side branch begins where it leaves it.
func sideBranches(blocks []client.BlockInfo) [][]client.BlockInfo {
	var sides [][]client.BlockInfo
	for _, b := range blocks { // ordered by height
		if b.Best {
			continue
		}
		i := slices.IndexFunc(sides, func(side []client.BlockInfo) bool { return side[len(side)-1].Hash == b.Parent })
		if i < 0 {
			sides, i = append(sides, nil), len(sides)
		}
		sides[i] = append(sides[i], b)
	}
	return sides
}
