package main

import (
	"bytes"
	"context"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/paymentfile"
)

const aboutSubmittingPayments = `

The command also takes the signed payments of lp2pnode send --out, which need no token. It is safe to
repeat, and reports the state of each payment:

    settled     its block is final, or has six confirmations
    confirming  it is in a newer block
    pending     it waits in the mempool
    unsent      the mempool has no room for it yet
    stranded    it waits for an earlier nonce of its key
    refused     the node does not take it at present
    contested   another transaction has its nonce, but is not settled
    replaced    a settled transaction has its nonce, so it will never be made

The exit status is 0 if all payments have one of the first three states.`

// paymentAdvice has the states that make the command fail.
var paymentAdvice = map[paymentfile.State]string{
	paymentfile.Unsent:    "repeat the command after the next block, or add --wait",
	paymentfile.Stranded:  "submit the file with the earlier nonces, and then repeat the command",
	paymentfile.Refused:   "remove the cause, and repeat the command",
	paymentfile.Contested: "another transaction has its nonce; do not sign it again yet, but repeat the command with --wait",
	paymentfile.Replaced:  "another transaction has its nonce; unless that has made the same payment, sign the replaced ones again",
}

func isTransaction(raw []byte) bool {
	var fields struct {
		From string `json:"from"`
	}
	return json.Unmarshal(bytes.TrimSpace(raw), &fields) == nil && fields.From != ""
}

func (c *cli) submitPayments(ctx context.Context, node *client.Client, name string, lines [][]byte, waits bool) error {
	params, err := node.Genesis(ctx)
	if err != nil {
		return err
	}
	rules, err := chain.NewRules(*params)
	if err != nil {
		return err
	}
	payments, err := paymentfile.Read(rules, lines)
	if err != nil {
		return usagef("nothing of %s was sent, because %w", name, err)
	}
	bar := c.progress("")
	if waits {
		ctx = c.keepTrying(ctx)
	}
	err = paymentfile.Submit(ctx, node, payments, waits, func() { bar.line(countStates(payments)) })
	bar.end()
	if err != nil {
		return fmt.Errorf("%w; to continue, repeat the command", err)
	}
	if err := c.show(func(out *printer, _ fields) { printPayments(out, payments) })(fields{"payments": payments}, nil); err != nil {
		return err
	}
	for _, p := range payments {
		if advice := paymentAdvice[p.State]; advice != "" && p.Detail != "" {
			return fmt.Errorf("the payment in line %d is %s (%s): %s", p.Line, p.State, p.Detail, advice)
		} else if advice != "" {
			return fmt.Errorf("the payment in line %d is %s: %s", p.Line, p.State, advice)
		}
	}
	return nil
}

// printPayments shows a terminal only the first few payments that need attention.
func printPayments(out *printer, payments []*paymentfile.Payment) {
	const screenful = 15
	shown := payments
	if out.isAbridged() && len(payments) > screenful {
		shown = slices.DeleteFunc(slices.Clone(payments), func(p *paymentfile.Payment) bool { return paymentAdvice[p.State] == "" })
		shown = shown[:min(len(shown), screenful)]
	}
	if len(shown) > 0 {
		out.headings("LINE", "STATE", "AMOUNT", "TO", "ID").abridge()
	}
	for _, p := range shown {
		out.row(p.Line, p.State, p.Amount, p.To, p.ID)
	}
	out.printf("%s\n", countStates(payments))
}

// countStates returns a text like "200 payments: 150 settled, 50 pending".
func countStates(payments []*paymentfile.Payment) string {
	counts := map[paymentfile.State]int{}
	for _, p := range payments {
		counts[p.State]++
	}
	var parts []string
	for _, state := range paymentfile.States {
		if counts[state] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", counts[state], state))
		}
	}
	return count(len(payments), "payment") + ": " + strings.Join(parts, ", ")
}
