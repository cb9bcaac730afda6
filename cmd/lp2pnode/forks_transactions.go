package main

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
)

// maxLostLines is how many lost transactions of a reorg a terminal gets without --wide.
const maxLostLines = 3

const (
	maxTextLetters     = 400 // of a transaction's text, except in JSON
	maxAbridgedLetters = 40  // of a lost payment's text, on a terminal without --wide
)

// fates has the words of the web UI for the states of reverted transactions.
var fates = []struct {
	state client.TxState
	words string
}{
	{client.StateIncluded, "on the best chain again"},
	{client.StatePending, "waiting in the mempool"},
	{client.StateReplaced, "replaced by another transaction"},
	{client.StateExpired, "dropped from the mempool"},
	{client.StateUnknown, "no longer known"},
}

// describeReverted says what has become of the transactions of a reorg, and adds a line for each lost one. It returns
// nothing if the reverted blocks were empty.
func describeReverted(out *printer, e payments.Reorg) []string {
	textLimit := maxTextLetters
	if out.isAbridged() {
		textLimit = maxAbridgedLetters
	}
	var counts, lost []string
	for _, fate := range fates {
		n := 0
		for _, tx := range e.Transactions {
			if tx.State != fate.state {
				continue
			}
			n++
			if tx.IsLost() {
				lost = append(lost, out.shortened(tx.ID.String()+" is "+fate.words+"."+describePayment(tx.Payment))+describeText(tx.Payment, textLimit))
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
func summarizeReverted(e payments.Reorg, counts []string) string {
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

// describePayment returns a sentence about a lost payment with a space before it, or "" for nil.
func describePayment(p *payments.Payment) string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf(" It had paid %s from %s to %s.", count(p.Amount, "coin"), p.From, p.To)
}

// describeText is like describePayment for the payment's text. The quotation marks keep the sender's words apart from ours.
func describeText(p *payments.Payment, maxLetters int) string {
	if p == nil || p.Data == "" {
		return ""
	}
	return fmt.Sprintf(" Its text was %q.", shorten(p.Data, maxLetters))
}
