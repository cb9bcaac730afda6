package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
	"github.com/lp2pnode/lp2pnode/cmd/internal/peernames"
)

// forkReport is what the command forks shows.
type forkReport struct {
	Blocks []client.BlockInfo `json:"blocks"`
	Reorgs []payments.Reorg   `json:"reorgs"`

	final  chain.Cursor // the last final block; zero on a chain without validators
	miners peernames.Names

	hasValidators bool
	pin           *client.Pin    // nil unless the node has reached one
	earlier       []client.Reorg // the deep ones before Reorgs, on a mined chain
}

// searchedReorgs is how many of the latest reorgs are searched for deep ones.
const searchedReorgs = 100

func newForks(c *cli) *cobra.Command {
	var depth uint64
	cmd := &cobra.Command{
		Use:   "forks",
		Short: "Show side branches near the tip, and the latest reorgs.",
		Long: `Show side branches near the tip, and the latest reorgs.

When two miners find a block at the same time, the chain forks into two branches, and every node
follows the one with the most work. If the other branch overtakes it, the node switches branches,
which is called a reorg. On a chain with validators, a finalized block counts more than any work.

In a reorg, the node reverts the blocks of the old branch. Their transactions return to the mempool,
unless the new branch has them or conflicts with them, as in a double spend. The command says what
has become of them, and names those that are lost. For a lost payment, it shows the amount, both
parties and the text.

On a mined chain, it also shows the old tip of each reorg, whose hash you can pin with --trust to
undo that reorg. It lists the last ten reorgs, and the deep ones among the last hundred.`,
		Example: "  lp2pnode forks\n  lp2pnode forks --depth 200",
	}
	cmd.Flags().Uint64Var(&depth, "depth", 50, "Look for branches within `N` blocks of the tip.")
	return c.withNode(onlyReads(c.withWide(cmd)), func(ctx context.Context, node *client.Client, _ []string) error {
		blocks, err := node.Forks(ctx, depth)
		if err != nil {
			return err
		}
		report := &forkReport{Blocks: blocks}
		report.Reorgs, err = payments.Reorgs(ctx, node)
		if err == nil && !c.json {
			err = report.askStatus(ctx, c, node)
		}
		return c.show(printForks)(report, err)
	})
}

// askStatus adds what only the text for people needs.
func (r *forkReport) askStatus(ctx context.Context, c *cli, node *client.Client) error {
	status, err := node.Status(ctx)
	if err != nil {
		return err
	}
	if status.Final != nil {
		r.final, r.hasValidators = *status.Final, true
	}
	if status.Pin != nil && !status.Pin.Missing {
		r.pin = status.Pin
	}
	r.miners = c.askNames(ctx, node, status)
	if r.hasValidators || len(r.Reorgs) == 0 || r.Reorgs[len(r.Reorgs)-1].Number == 0 {
		return nil
	}
	oldest := r.Reorgs[len(r.Reorgs)-1].Number
	all, err := node.Reorgs(ctx, searchedReorgs)
	r.earlier = slices.DeleteFunc(all, func(e client.Reorg) bool { return e.Number >= oldest || e.Old.Length < client.SettledConfirmations })
	return err
}

// tip returns the last block of the best chain.
func (r *forkReport) tip() (tip client.BlockInfo) {
	for _, b := range r.Blocks {
		if b.Best {
			tip = b
		}
	}
	return tip
}

func printForks(out *printer, r *forkReport) {
	if len(r.Blocks) == 0 {
		return
	}
	sides := sideBranches(r.Blocks)
	tip := r.tip()
	low, high := r.Blocks[0].Height, r.Blocks[len(r.Blocks)-1].Height
	if len(sides) == 0 {
		out.printf("No side branches: blocks %d to %d are one line.\n", low, high)
	} else {
		branches := "1 side branch"
		if len(sides) > 1 {
			branches = fmt.Sprintf("%d side branches", len(sides))
		}
		out.printf("%s between blocks %d and %d.%s\n\n", branches, low, high, r.whyTheBestWins(sides))
		out.headings("LEAVES AFTER", "LENGTH", "LAST BLOCK", "FIRST SEEN", "LAST MADE BY").abridge("FIRST SEEN")
		for _, side := range sides {
			first, last := side[0], side[len(side)-1]
			beginning, length := fmt.Sprintf("block %d", first.Height-1), count(len(side), "block")
			beginsBelow := first.Height == low && first.Parent != r.Blocks[0].Parent
			if beginsBelow {
				beginning += " or earlier"
			}
			if mayGoOn := last.Height >= tip.Height+client.MaxForksAboveTip; beginsBelow || mayGoOn {
				length = "at least " + length
			}
			miner := minerName(r.miners, last.Miner) + " " + quotedNote(r.miners, string(last.Miner), last.Data)
			out.row(beginning, length, last.Hash, ago(first.Seen), strings.TrimSpace(miner))
		}
	}
	printReorgs(out, r)
}

func printReorgs(out *printer, r *forkReport) {
	if len(r.Reorgs) == 0 {
		out.printf("\nNo reorgs: this node has never reverted a block.\n")
		return
	}
	out.printf("\nReorgs, the latest first:\n")
	for _, e := range r.Reorgs {
		r.printReorg(out, e.Reorg, describeReverted(out, e))
	}
	if len(r.earlier) > 0 {
		out.printf("\nEarlier reorgs of %d or more blocks:\n", client.SettledConfirmations)
	}
	for _, e := range r.earlier {
		r.printReorg(out, e, nil)
	}
}

// printReorg prints a reorg, followed by the lines about its transactions.
func (r *forkReport) printReorg(out *printer, e client.Reorg, transactions []string) {
	when := e.At.Local().Format(time.DateTime)
	why := whySwitched(e)
	if e.Source.Origin == chain.FromFinality && !r.hasValidators {
		why = "The node switched to the branch with the block of --trust."
	}
	what := fmt.Sprintf("Both branches start after block %d. The node reverted %s and added %d.", e.Fork.Height, count(e.Old.Length, "block"), e.New.Length)
	if out.isTerminal() {
		out.printf("\n")
		out.row(when, why)
	} else {
		out.printf("\n%s  %s\n", when, why)
	}
	for _, line := range append([]string{what}, transactions...) {
		if out.isTerminal() {
			out.row("", line)
		} else {
			out.printf("    %s\n", line)
		}
	}
	switch {
	case r.hasValidators:
	case out.isTerminal(): // The hash to pin would not fit beside the time.
		out.printf("old tip %s\n", e.Old.Tip.Hash)
	default:
		out.printf("    old tip %s\n", e.Old.Tip.Hash)
	}
}

// whySwitched says what has decided a reorg. Only the validators can make a node switch without more work.
func whySwitched(e client.Reorg) string {
	switch {
	case e.New.Length == 0:
		return "The node gave up blocks, because the validators have ended the ledger or agreed on a recovery."
	case e.Source.Origin == chain.FromFinality || e.New.Work.Cmp(e.Old.Work) <= 0:
		return "The node switched to the branch that the validators have finalized, because finality counts more than work."
	}
	return "The node switched to a branch with more work."
}

// whyTheBestWins returns a sentence for each reason for which side branches have lost, each with a space before it.
func (r *forkReport) whyTheBestWins(sides [][]client.BlockInfo) (text string) {
	tip := r.tip()
	required := r.final.Height
	ruledOutAll, ruledOutSome := "The validators have finalized the best chain, and finality counts more than work.", "Finality has ruled out %d of them."
	if r.pin != nil {
		required = r.pin.Height
		ruledOutAll, ruledOutSome = "Only the best chain has the pinned block, which counts more than work.", "The pin has ruled out %d of them."
	}
	var ruledOut, lighter, equal int
	isRuledOut := map[chain.Hash]bool{}
	for _, b := range r.Blocks { // Parents come first.
		isRuledOut[b.Hash] = !b.Best && (b.Height <= required || isRuledOut[b.Parent])
	}
	for _, side := range sides {
		switch work := side[len(side)-1].Work.Cmp(tip.Work); {
		case isRuledOut[side[0].Hash]:
			ruledOut++
		case work < 0:
			lighter++
		case work == 0:
			equal++
		}
	}
	for _, reason := range []struct {
		branches  int
		all, some string
	}{
		{ruledOut, ruledOutAll, ruledOutSome},
		{lighter, "The best chain has more work.", "The best chain has more work than %d of them."},
		{equal, "The work is equal, so the node stays on the branch that it had first.", "The best chain has as much work as %d of them, and the node had it first."},
	} {
		if reason.branches == len(sides) {
			return " " + reason.all
		}
		if reason.branches > 0 {
			text += " " + fmt.Sprintf(reason.some, reason.branches)
		}
	}
	return text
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
