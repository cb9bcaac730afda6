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

// defaultHistoryRows leaves room on a screen of 24 lines for the rows above the table, a note and the prompt.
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
	hasText := slices.ContainsFunc(h.Entries, func(e payments.Entry) bool { return e.Data != "" })
	// A text may displace a column of zeros, but no fee, or the rows would not add up to the balance.
	optional, textWidth := []string{"WHEN", "FEE", "TRANSACTION"}, textColumns
	if slices.ContainsFunc(h.Entries, func(e payments.Entry) bool { return e.Fee > 0 }) {
		optional = []string{"WHEN", "TRANSACTION"}
		textWidth -= len("  FEE")
	}
	if len(h.Entries) == 0 {
		out.printf("The node knows of no payment from or to this account.\n")
	} else {
		out.headings("WHEN", "DIRECTION", "OTHER SIDE", "AMOUNT", "FEE", "CONFIRMATIONS", "TRANSACTION", "TEXT").abridge(optional...)
	}
	for _, e := range h.Entries {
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
	if len(h.Entries) > 0 && !hasText {
		out.dropColumns("TEXT")
		out.abridge("WHEN")
	}
	if h.Unsearched > 0 {
		out.printf("\nThe node has not listed %s, so some may be missing here.\n", count(h.Unsearched, "pending transaction"))
	}
	if h.HasMore {
		out.printf("\nThere are older entries. To see more, pass --limit %d.\n", 2*h.limit)
	}
}

func confirmationsOf(e payments.Entry) string {
	switch {
	case e.IsStranded:
		return "stranded"
	case e.IsPending:
		return "pending"
	case e.IsFinal:
		return "final"
	}
	return fmt.Sprint(e.Confirmations)
}
