package main

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// minBudgetWait is the shortest wait for the budget that is worth a message.
const minBudgetWait = 5 * time.Second

// warnOfBudget says once, before a job sends, that the budget for free records will make it wait.
// txs are its first transactions, and the others of sender.planned are taken to be like them.
func (s *sender) warnOfBudget(ctx context.Context, txs []chain.Transaction) {
	organisations := s.rules.Params.Organisations != nil // there a fee does not help
	if fee, _ := parseUnits(s.fee); fee > 0 && !organisations || s.budgetChecked || len(txs) == 0 || txs[0].To == chain.SystemAddress {
		return
	}
	s.budgetChecked = true
	budget := s.surveyed.budget
	if s.library == nil { // a log has not called prepare
		budget, _ = s.node.Budget(ctx)
	}
	if budget == nil {
		return // sending reports the error
	}
	total, bytes := max(s.planned, len(txs)), 0
	for i, t := range txs {
		if uint64(len(t.Data)) > s.rules.Params.MaxDataBytes {
			continue // it will be refused
		}
		t.From, t.Nonce = s.key.Address(), uint64(i)
		bytes += len(chain.NewTransaction(t).Raw())
	}
	needed := uint64(float64(bytes) / float64(len(txs)) * float64(total))
	if needed > 0 && budget.Senders > 0 && budget.Wait(needed+budget.WaitingBytes) >= minBudgetWait {
		if own, err := s.node.Account(ctx, s.key.Address()); err == nil && own.Pending > 0 { // these come first
			share := budget.WaitingBytes / uint64(budget.Senders)
			needed, budget.WaitingBytes, budget.Senders = needed+share, budget.WaitingBytes-share, budget.Senders-1
		}
	}
	wait := budget.Wait(needed)
	if wait < max(minBudgetWait, s.rules.Params.BlockInterval()) {
		return
	}
	if pool, err := s.node.Pool(ctx, 0, 0); err == nil && pool.MinFee > 0 {
		return // the transactions will pay a fee
	}
	if s.isPayer && !organisations {
		fmt.Fprintf(s.keys.err, "warning: without a fee, %s will wait about %s for space in blocks: to avoid that, pay a fee with --fee 1\n",
			count(total, "payment"), durationText(wait))
		return
	}
	s.printBudgetWait(budget, wait, total, txs[0].Data)
}

// printBudgetWait says how long total records like the one with data will wait, and what helps.
func (s *sender) printBudgetWait(budget *client.Budget, wait time.Duration, total int, data string) {
	out, organisations := s.keys.err, s.rules.Params.Organisations != nil
	cause, kind := "without a fee", "free records"
	if organisations {
		cause, kind = "at this node's record rate", "records"
	}
	fmt.Fprintf(out, "warning: %s, %s will wait about %s for space in blocks.\n", cause, count(total, "new record"), durationText(wait))
	fmt.Fprintf(out, "The budget for %s has %d bytes left, and grows by %d a second. To avoid the wait:\n\n", kind, budget.Bytes, budget.Rate)
	ways := newPrinter(out)
	if total > 1 {
		ways.row("    record DIR --receipt FILE", "creates one record for a whole directory")
	}
	if _, err := record.ParseBatch(data); err != nil {
		ways.row("    record --lines --receipt FILE", "creates one record for many lines of text")
	}
	if organisations {
		ways.row("    --record-rate BYTES", "raises the budget, on the validators")
	} else {
		ways.row("    --fee 1", "pays for each record, if your key has coins")
		ways.row("    --free-rate BYTES", "raises the budget, on the nodes that produce blocks")
	}
	ways.printf("\n")
}
