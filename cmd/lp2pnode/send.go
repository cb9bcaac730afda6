package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/cmd/internal/paymentlist"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/payee"
)

const aboutSending = `

The command signs the transaction locally, so the node never sees your key. It also chooses the
nonce, which lets you send several transactions in a row without waiting for a block.`

const aboutResumingPayments = `

Each run makes a new payment. If the outcome of one is not known, or the node has dropped it, do not
repeat the command, but pass its ID to --resume. That completes the payment, or says what has become
of it. To raise the fee of a pending payment, run lp2pnode record --replace.`

const aboutSystemAccount = `

On a proof-of-stake chain, coins for the system account become your bond, as with lp2pnode validator
bond. On any other chain, the command refuses to send coins to that account.`

func newSend(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "send TO AMOUNT",
		Short: "Send coins to an address, or to one of your keys by name.",
		Long:  "Send coins to an address, or to one of your keys by name." + aboutSending + aboutResumingPayments + aboutPaymentFiles + aboutSystemAccount,
		Example: "  lp2pnode send alice 100\n  lp2pnode send alice 5 --node-key\n  lp2pnode send 12D3KooW… 5 --key alice --text 'for the tea'\n" +
			"  lp2pnode send alice 5 --confirmations 12 --timeout 1h\n  lp2pnode send --list payouts.csv --out payouts.jsonl",
	}
	p := &sendCommand{}
	cmd.Flags().StringVar(&p.text, "text", "", "Attach this public `TEXT` to the payment.")
	cmd.Flags().StringVar(&p.resume, "resume", "", "Resume your interrupted or dropped payment with this `ID`, instead of making a new one.")
	cmd.Flags().Bool("node-key", false, "Pay with the key of the node on this machine, which receives its rewards by default.")
	p.waits.add(cmd)
	p.file.add(cmd)
	cmd.Args = p.checkArgs
	return c.withSender(cmd, func(ctx context.Context, s *sender, args []string) error {
		s.isPayer = true
		s.confirmations = p.waits.confirmations
		return withTimeout(ctx, p.waits.timeout, func(ctx context.Context) error { return p.run(ctx, s, args) })
	})
}

// sendCommand is the send command, with its own flags.
type sendCommand struct {
	text, resume string
	waits        waitFlags
	file         fileFlags
}

func (p *sendCommand) checkArgs(cmd *cobra.Command, args []string) error {
	if err := cmp.Or(p.file.check(cmd, args), p.waits.check(cmd)); err != nil {
		return err
	}
	has := cmd.Flags().Changed
	switch {
	case has("resume") && p.resume == "":
		return usagef("--resume: want the ID of a payment, got nothing")
	case has("resume") && (len(args) > 0 || has("text") || has("out")):
		return usagef("--resume makes no new payment: leave out TO, AMOUNT, --text and --out")
	case has("resume"), has("list"):
		return nil
	}
	return matchUsageLine(cmd, args)
}

func (p *sendCommand) run(ctx context.Context, s *sender, args []string) error {
	if p.resume != "" {
		return s.continueSent(ctx, p.resume, "")
	}
	if p.file.list != "" {
		return p.file.signList(ctx, s)
	}
	to, err := s.keys.address(args[0])
	if err != nil {
		return err
	}
	amount, err := parseUnits(args[1])
	if err != nil {
		return usagef("AMOUNT: %w", err)
	}
	t := chain.Transaction{To: to, Amount: amount, Data: p.text}
	if p.file.out != "" {
		if err := paymentlist.CheckReceiver(to); err != nil {
			return asUsage(err)
		}
		return p.file.sign(ctx, s, []paymentlist.Payment{{Transaction: t}})
	}
	if err := payee.Check(to); err != nil && amount > 0 {
		return asUsage(err)
	}
	if to == chain.SystemAddress {
		return s.showConfirmed(ctx)(s.sendToSystemAccount(ctx, t))
	}
	return s.showConfirmed(ctx)(s.send(ctx, t))
}

// showConfirmed returns a showSent that first waits for the confirmations of --confirmations.
func (s *sender) showConfirmed(ctx context.Context) func(*sent, error) error {
	return func(tx *sent, err error) error {
		if err == nil {
			err = s.awaitConfirmations(ctx, tx)
		}
		return s.keys.showSent(tx, err)
	}
}

// parseUnits reads an amount.
func parseUnits(s string) (uint64, error) {
	n, err := input.Uint(s, 0, canonical.MaxInteger)
	if err != nil {
		return 0, fmt.Errorf("want a whole number of coins up to %d, got %.60q", uint64(canonical.MaxInteger), s)
	}
	return n, nil
}
