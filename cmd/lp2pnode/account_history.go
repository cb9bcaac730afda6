package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
)

// defaultHistoryRows leaves room on a screen of 24 lines for the rows above the table, three notes and the prompt.
const defaultHistoryRows = 14

// defaultHistoryRewards is how many rewards the history lists without --limit. The node reads a block for each of them.
const defaultHistoryRewards = 1000

// textColumns is what a terminal of 80 columns has left for the text of a payment, if it shows no fees.
const textColumns = 16

// accountHistory is the result of lp2pnode account --history.
type accountHistory struct {
	*client.Account
	payments.History
	limit int // of the entries
}

func showAccountHistory(ctx context.Context, c *cli, node *client.Client, address chain.Address, limits payments.Limits) error {
	history, err := payments.List(ctx, node, address, limits)
	if err != nil {
		return err
	}
	account, err := node.Account(ctx, address)
	return c.show(printAccountHistory)(accountHistory{account, history, limits.Entries}, err)
}

func printAccountHistory(out *printer, h accountHistory) {
	out.row("address", h.Address)
	out.row("balance", h.Balance)
	out.printf("\n")
	rows := h.Merged()
	hasMore := h.HasMore || len(rows) > h.limit
	rows = rows[:min(len(rows), h.limit)]
	hasText := slices.ContainsFunc(rows, func(e payments.Entry) bool { return e.Data != "" })
	// A text may displace a column of zeros, but no fee, or the rows would not add up to the balance.
	optional, textWidth := []string{"WHEN", "FEE", "TRANSACTION"}, textColumns
	if slices.ContainsFunc(rows, func(e payments.Entry) bool { return e.Fee > 0 }) {
		optional = []string{"WHEN", "TRANSACTION"}
		textWidth -= len("  FEE")
	}
	if len(rows) == 0 {
		out.printf("The node has found no payment from or to this account.\n")
	} else {
		out.headings("WHEN", "DIRECTION", "OTHER SIDE", "AMOUNT", "FEE", "CONFIRMATIONS", "TRANSACTION", "TEXT").abridge(optional...)
	}
	for _, e := range rows {
		when := ago(time.UnixMilli(int64(e.Timestamp)))
		text := shorten(e.Data, maxTextLetters)
		if out.isAbridged() {
			text = screen.Truncate(text, textWidth)
		}
		if e.Kind == client.HistoryMined {
			out.row(when, e.Kind, count(e.Blocks, "block"), e.Amount, "-", confirmationsOf(e), "-", "")
		} else {
			out.row(when, e.Kind, cmp.Or(e.Counterparty, "(a record)"), e.Amount, e.Fee, confirmationsOf(e), e.ID, text)
		}
	}
	if len(rows) > 0 && !hasText {
		out.dropColumns("TEXT")
		out.abridge("WHEN")
	}
	for i, note := range historyNotes(h, rows, hasMore) {
		if i == 0 {
			out.printf("\n")
		}
		out.printf("%s\n", note)
	}
}

// historyNotes returns the lines below the table, which explain its rows and say what it leaves out.
func historyNotes(h accountHistory, rows []payments.Entry, hasMore bool) (notes []string) {
	hasReverted := slices.ContainsFunc(rows, func(e payments.Entry) bool { return e.IsReverted })
	if hasReverted {
		notes = append(notes, "A reorg has undone each reverted entry. To see its state, run lp2pnode tx ID.")
	}
	if len(rows) == 0 && h.MayLackReverted {
		notes = append(notes, fmt.Sprintf("A reorg may have reverted one, because %s.", payments.SearchLimits()))
	}
	if hasReverted && !hasMore && h.MayLackReverted {
		notes = append(notes, fmt.Sprintf("Reorgs may have reverted more, because %s.", payments.SearchLimits()))
	}
	if h.Unsearched > 0 {
		notes = append(notes, fmt.Sprintf("The node has not listed %s, so some may be missing here.", count(h.Unsearched, "pending transaction")))
	}
	if hasMore {
		notes = append(notes, fmt.Sprintf("There are older entries. To see more, pass --limit %d.", 2*h.limit))
	}
	return notes
}

func confirmationsOf(e payments.Entry) string {
	switch {
	case e.IsReverted:
		return "reverted"
	case e.IsStranded:
		return "stranded"
	case e.IsPending:
		return "pending"
	case e.IsFinal:
		return "final"
	}
	return fmt.Sprint(e.Confirmations)
}
