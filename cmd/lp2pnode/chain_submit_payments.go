package main

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

const aboutSubmittingPayments = `

The command also takes a file of lp2pnode send --out. It is safe to repeat, at any node, and reports
the state of each payment:

    settled     its block is final, or has six confirmations
    confirming  it is in a newer block
    pending     it waits in the mempool
    unsent      the node has had no room for it yet
    stranded    it waits for an earlier nonce of its key
    refused     the node does not take it at present
    contested   another transaction has its nonce, but is not settled
    replaced    a settled transaction has its nonce

The exit status is 0 if all payments have one of the first three states. Only a replaced payment may
be signed again. --wait gives up as soon as the next payment is stranded or refused.`

// paymentStates has the states from the best to the worst, with the advice for those that make the command fail.
var paymentStates = []struct {
	client.PaymentState
	advice string
}{
	{client.PaymentSettled, ""},
	{client.PaymentConfirming, ""},
	{client.PaymentPending, ""},
	{client.PaymentUnsent, "repeat the command after the next block, or add --wait"},
	{client.PaymentStranded, "submit the file that has that nonce, or sign other payments with that --nonce, and then repeat the command"},
	{client.PaymentRefused, "remove the cause, and repeat the command"},
	{client.PaymentContested, "another transaction has its nonce; do not sign it again yet, but repeat the command with --wait"},
	{client.PaymentReplaced, "this file will never make that payment, so sign it again if it is still due"},
}

// adviceFor returns what to do about a payment, or "" if it needs nothing.
func adviceFor(p client.FilePayment) string {
	if p.PaidByReplacement {
		return "that is the same payment, so do not sign it again"
	}
	for _, s := range paymentStates {
		if s.PaymentState == p.State {
			return s.advice
		}
	}
	return ""
}

func isTransaction(raw []byte) bool {
	var fields struct {
		From string `json:"from"`
	}
	return json.Unmarshal(raw, &fields) == nil && fields.From != ""
}

func (c *cli) submitPayments(ctx context.Context, node *client.Client, name string, content []byte, waits bool) error {
	view := &paymentsProgress{waiter: newWaiter(c, node, chain.Hash{})}
	if waits {
		ctx = c.keepTrying(ctx)
		status, err := node.Status(ctx)
		if err != nil {
			return err
		}
		view.final = status.Final != nil
	}
	payments, err := node.SubmitFile(ctx, content, client.SubmitFileOptions{Wait: waits, Progress: func(payments []client.FilePayment, delay error) {
		view.update(ctx, payments, delay)
	}})
	view.line.end()
	switch {
	case hasType[*client.PaymentFileError](err):
		return usagef("nothing of %s was sent: %w", name, err)
	case isInterrupt(ctx, err):
		fmt.Fprintln(c.err, interruptedRepeatText)
		return err
	case errors.Is(err, context.DeadlineExceeded) && view.counts != "":
		return fmt.Errorf("%w, with %s; to continue, repeat the command", context.Cause(ctx), view.counts)
	case err != nil:
		return err
	}
	if err := c.show(func(out *printer, _ fields) { printPayments(out, payments) })(fields{"payments": payments}, nil); err != nil {
		return err
	}
	return firstProblem(payments)
}

// firstProblem returns an error about the first payment that needs the user, or nil. One that is still due comes before those
// that a replacement has paid.
func firstProblem(payments []client.FilePayment) error {
	i := slices.IndexFunc(payments, func(p client.FilePayment) bool { return adviceFor(p) != "" && !p.PaidByReplacement })
	if i < 0 {
		i = slices.IndexFunc(payments, func(p client.FilePayment) bool { return p.PaidByReplacement })
	}
	if i < 0 {
		return nil
	}
	p := payments[i]
	advice := adviceFor(p)
	if p.State == client.PaymentRefused {
		advice += fmt.Sprintf("; to change the fee, sign the same payments into a new file with --nonce %d and --fee", payments[0].Nonce)
	}
	if p.Detail == "" {
		return fmt.Errorf("the payment in line %d is %s: %s", p.Line, p.State, advice)
	}
	return fmt.Errorf("the payment in line %d is %s (%s): %s", p.Line, p.State, p.Detail, advice)
}

// paymentsProgress shows how far the payments of a file are, and what they wait for.
type paymentsProgress struct {
	*waiter
	counts  string
	awaited string // as last shown
}

func (v *paymentsProgress) update(ctx context.Context, payments []client.FilePayment, delay error) {
	v.counts = countStates(payments)
	awaited := v.awaitedText(payments)
	if delay != nil {
		awaited = delayText(delay)
	}
	if awaited != v.awaited && (delay != nil || !v.line.out.CanRedraw()) {
		v.line.note(v.counts + "; " + awaited)
	}
	v.awaited = awaited
	v.line.line(v.counts + "; " + awaited)
	if delay == nil && v.checkIsDue() {
		v.warn(ctx)
	}
}

// awaitedText says what the payment that is furthest from its end waits for.
func (v *paymentsProgress) awaitedText(payments []client.FilePayment) string {
	find := func(state client.PaymentState) int {
		return slices.IndexFunc(payments, func(p client.FilePayment) bool { return p.State == state })
	}
	if find(client.PaymentUnsent) >= 0 {
		return "waiting for room in the mempool"
	}
	if find(client.PaymentPending) >= 0 {
		return "waiting for a block"
	}
	if i := find(client.PaymentContested); i >= 0 {
		return fmt.Sprintf("waiting until nonce %d is settled", payments[i].Nonce)
	}
	if v.final {
		return "waiting for a final block"
	}
	return "waiting for " + waitText(client.SettledConfirmations)
}

// printPayments shows a terminal only the first few payments that need attention.
func printPayments(out *printer, payments []client.FilePayment) {
	const screenful = 15
	shown := payments
	if out.isAbridged() && len(payments) > screenful {
		shown = slices.DeleteFunc(slices.Clone(payments), func(p client.FilePayment) bool { return adviceFor(p) == "" })
		shown = shown[:min(len(shown), screenful)]
	}
	if len(shown) > 0 {
		out.headings("LINE", "STATE", "AMOUNT", "TO", "ID").abridge()
	}
	for _, p := range shown {
		out.row(p.Line, stateText(p), p.Amount, p.To, p.ID)
	}
	out.printf("%s\n", countStates(payments))
}

func stateText(p client.FilePayment) string {
	if p.PaidByReplacement {
		return "replaced, but paid"
	}
	return string(p.State)
}

// countStates returns a text like "200 payments: 150 settled, 50 pending".
func countStates(payments []client.FilePayment) string {
	counts := map[client.PaymentState]int{}
	for _, p := range payments {
		counts[p.State]++
	}
	var parts []string
	for _, s := range paymentStates {
		if n := counts[s.PaymentState]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, s.PaymentState))
		}
	}
	return count(len(payments), "payment") + ": " + strings.Join(parts, ", ")
}
