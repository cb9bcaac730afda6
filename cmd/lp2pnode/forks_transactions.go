package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// maxLostLines is how many lost transactions of a reorg a terminal gets without --wide.
const maxLostLines = 3

// fates has the words of the web UI for the states of reverted transactions.
var fates = []struct {
	state  client.TxState
	words  string
	isLost bool
}{
	{client.StateIncluded, "on the best chain again", false},
	{client.StatePending, "waiting in the mempool", false},
	{client.StateReplaced, "replaced by another transaction", true},
	{client.StateExpired, "dropped from the mempool", true},
	{client.StateUnknown, "no longer known", true},
}

// describeReverted says what has become of the transactions of a reorg, and adds a line for each lost one. It returns
// nothing if the reverted blocks were empty.
func describeReverted(out *printer, e client.Reorg) []string {
	var counts, lost []string
	for _, fate := range fates {
		n := 0
		for _, tx := range e.Transactions {
			if tx.State != fate.state {
				continue
			}
			n++
			if fate.isLost {
				lost = append(lost, out.shortened(tx.ID.String()+" is "+fate.words+"."+describePayment(tx)))
			}
		}
		if n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", fate.words))
		}
	}
	summary := summarizeReverted(e, counts)
	if summary == "" {
		return nil
	}
	if out.isAbridged() && len(lost) > maxLostLines {
		lost = append(lost[:maxLostLines-1], fmt.Sprintf("--wide lists the other %d that are lost.", len(lost)-maxLostLines+1))
	}
	return append([]string{summary}, lost...)
}

// summarizeReverted returns the sentence around the counts of the fates. A node lists only the last blocks of a long
// branch, and only their first transactions.
func summarizeReverted(e client.Reorg, counts []string) string {
	total := 0
	for _, b := range e.Old.Blocks {
		total += int(b.TxCount)
	}
	isWhole := uint64(len(e.Old.Blocks)) == e.Old.Length
	blocks := "The reverted blocks"
	if !isWhole {
		blocks = fmt.Sprintf("The last %d reverted blocks", len(e.Old.Blocks))
	}
	switch {
	case total == 0 && isWhole:
		return ""
	case total == 0:
		return blocks + " had no transactions."
	}
	listed := ""
	if len(e.Transactions) < total {
		listed = fmt.Sprintf(". Of the first %d", len(e.Transactions))
	}
	return fmt.Sprintf("%s had %s%s: %s.", blocks, count(total, "transaction"), listed, strings.Join(counts, ", "))
}

// describePayment returns a sentence with a space before it, or "" for a record.
func describePayment(tx client.RevertedTransaction) string {
	if tx.To == "" {
		return ""
	}
	return fmt.Sprintf(" It had paid %s from %s to %s.", count(tx.Amount, "coin"), tx.From, tx.To)
}

// findReverted returns the transaction of the latest reorgs that an ID or its abbreviation stands for, or nil unless there
// is exactly one. The node has no index of them, and a failed search only costs a detail.
func findReverted(ctx context.Context, node *client.Client, text string) (found *client.RevertedTransaction) {
	pattern, isAbbreviation := abbrev.Parse(abbrev.Transaction, text)
	reorgs, _ := latestReorgs(ctx, node)
	for _, e := range reorgs {
		for _, tx := range e.Transactions {
			switch id := tx.ID.String(); {
			case id != text && !(isAbbreviation && pattern.Matches(id)):
			case found == nil:
				found = &tx
			case found.ID != tx.ID:
				return nil
			}
		}
	}
	return found
}
