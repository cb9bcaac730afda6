package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/minershares"
	"github.com/lp2pnode/lp2pnode/cmd/internal/peernames"
)

// maxMinerRows leaves room on a screen of 24 lines for the rows above the table, a warning and the prompt.
const maxMinerRows = 14

// minerReport is the result of lp2pnode miner. Its first fields are those of the status.
type minerReport struct {
	Mining       bool          `json:"mining"`
	MiningPaused string        `json:"mining_paused,omitempty"`
	PausedByUser bool          `json:"paused_by_user,omitempty"`
	Miner        chain.Address `json:"miner,omitempty"`
	Hashrate     float64       `json:"hashrate"`
	minershares.Shares
}

func newMiner(c *cli) *cobra.Command {
	cmd := c.withWide(&cobra.Command{
		Use:   "miner",
		Short: "Show who mines the blocks, or pause and resume your miner.",
		Long: `Show what the node's own miner is doing, and each reward address's share of the latest blocks.
Where validators take turns, the table shows who has produced the blocks.

Only the node and its connected peers have names. Any other miner is shown with the note of its last
block in quotation marks. Names and notes can be copied, and one miner can use many addresses, so
the table does not prove that nobody has the majority.`,
		Example: "  lp2pnode miner\n  lp2pnode miner --blocks 1000 --json",
	})
	cmd.Flags().Lookup("wide").Usage = "Print all miners with their full addresses, even on a terminal."
	blocks := cmd.Flags().Uint64("blocks", 100, "Count the last `N` blocks.")
	c.withOneNode(onlyReads(cmd), func(ctx context.Context, node *client.Client, _ []string) error {
		if *blocks == 0 {
			return usagef("--blocks: want at least 1, got 0")
		}
		s, err := node.Status(ctx)
		if err != nil {
			return err
		}
		if s.Incomplete != "" {
			// A node that waits for its peers or catches up answers about the blocks that it has. One under repair refuses,
			// and its height, which may be 0, is not that of its chain.
			if _, err := node.Headers(ctx, s.Height, 1); err != nil {
				return err
			}
		}
		shares, err := minershares.Count(ctx, node.Headers, s.Height, *blocks)
		if err != nil {
			return err
		}
		names := nodeNames(ctx, node, s)
		for i, m := range shares.Miners {
			address := string(m.Address)
			shares.Miners[i].IsOwn = m.Address == s.Miner || address == s.PeerID
			if name := names.Of(address); name != address {
				shares.Miners[i].Name = name
			}
		}
		return c.show(func(out *printer, r minerReport) {
			printMining(out, s)
			printShares(out, r.Shares, names, hasSchedule(s))
		})(minerReport{
			Mining: s.Mining, MiningPaused: s.MiningPaused, PausedByUser: s.PausedByUser, Miner: s.Miner, Hashrate: s.Hashrate, Shares: shares,
		}, nil)
	})
	return group(cmd, newMinerPause(c), newMinerResume(c))
}

func printShares(out *printer, shares minershares.Shares, names peernames.Names, turns bool) {
	if shares.Blocks == 0 {
		out.row("blocks", "none yet after genesis")
		return
	}
	counted := fmt.Sprintf("the last %d, from height %d to %d", shares.Blocks, shares.FromHeight, shares.ToHeight)
	if shares.Blocks == 1 {
		counted = fmt.Sprintf("the last one, at height %d", shares.ToHeight)
	}
	out.row("blocks", counted)
	out.printf("\n")
	rows := len(shares.Miners)
	if out.isAbridged() {
		rows = maxMinerRows
	}
	listed, others := shares.Fit(rows)
	// The name comes last, where its miner cannot make it pass for another column.
	out.headings(makerColumn(turns), "BLOCKS", "SHARE", "LAST BLOCK", "NAME").abridge()
	out.table.CutsLast = true
	row := func(label string, m minershares.Miner) {
		name := cmp.Or(m.Name, quotedNote(names, string(m.Address), m.LastData), "-")
		out.row(label, m.Blocks, fmt.Sprintf("%.1f %%", 100*m.Share), ago(time.UnixMilli(int64(m.LastTimestamp))), name)
	}
	for _, m := range listed {
		label := string(m.Address)
		if m.IsOwn {
			label += " (this node)"
		}
		row(label, m)
	}
	if len(others) > 0 {
		row(count(len(others), "other"), minershares.Sum(others))
	}
}

func newMinerPause(c *cli) *cobra.Command {
	return c.withAdmin(managesNode(&cobra.Command{
		Use:   "pause",
		Short: "Stop the mining of a running node, at most until its next start.",
		Long: `Stop the mining of a running node, until lp2pnode miner resume or the node's next start.

The node goes on validating and relaying blocks, and still serves outside miners. To stop mining for
good, or on a chain with validators, start the node with --mine=false instead.`,
		Example: "  lp2pnode miner pause",
	}), func(ctx context.Context, node *client.Client, _ []string) error {
		pause, err := node.PauseMiner(ctx)
		if err != nil {
			return err
		}
		state := "is paused"
		if !pause.Changed {
			state = "is already paused"
		}
		return c.showf(pause, "the miner %s, until lp2pnode miner resume or the next start\n", state)
	})
}

func newMinerResume(c *cli) *cobra.Command {
	return c.withAdmin(managesNode(&cobra.Command{
		Use:     "resume",
		Short:   "Let a node mine again after lp2pnode miner pause.",
		Example: "  lp2pnode miner resume",
	}), func(ctx context.Context, node *client.Client, _ []string) error {
		pause, err := node.ResumeMiner(ctx)
		if err != nil {
			return err
		}
		text := "the pause has ended"
		if !pause.Changed {
			text = "there was no pause to end"
		}
		if s, err := node.Status(ctx); err == nil && s.MiningPaused != "" && !s.Resting { // The pause is over even without a status.
			text += ", but the node makes no blocks at present: " + s.MiningPaused
		}
		return c.showf(pause, "%s\n", text)
	})
}
