package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/paymentlist"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const aboutPaymentFiles = `

With --out, the command sends nothing, and signs the payment into a new file for lp2pnode chain submit.
With --list, it signs a payment for each of up to 250,000 rows of a CSV file, which has the columns
address, amount and perhaps text. The name of one of your keys may stand for an address. On a machine
without a node, add --nonce, --genesis and --api off.

A file keeps its nonces until they are settled. A later file comes after it, and the key's other
payments and records are refused until the node has the file's payments.`

// fileFlags are the flags with which send signs payments into a file.
type fileFlags struct {
	list, out string
	nonce     uint64
	hasNonce  bool
}

func (f *fileFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.out, "out", "", "Write the signed payments to this new `FILE`, and send nothing.")
	cmd.Flags().StringVar(&f.list, "list", "", "With --out, sign the payments in this CSV `FILE` instead of TO and AMOUNT.")
	cmd.Flags().Uint64Var(&f.nonce, "nonce", 0, "With --out, begin with nonce `N`, even if another payment has it.")
}

// check refuses the flags that do not go with a file. An empty --out, as from an unset variable, must not send the payment.
func (f *fileFlags) check(cmd *cobra.Command, args []string) error {
	has := cmd.Flags().Changed
	f.hasNonce = has("nonce")
	switch {
	case has("out") && (f.out == "" || f.out == "-"):
		return usagef("--out: want the name of a new file, got %q", f.out)
	case has("list") && f.list == "":
		return usagef("--list: want the name of a CSV file, got nothing")
	case has("list") && !has("out"):
		return usagef("--list needs --out FILE, so that a repeated script cannot pay twice: send that file with lp2pnode chain submit")
	case has("nonce") && !has("out"):
		return usagef("--nonce needs --out FILE: send that file with lp2pnode chain submit")
	case has("out") && (has("wait") || has("confirmations")):
		return usagef("--out sends nothing, so there is nothing to wait for: pass --wait to lp2pnode chain submit instead")
	case has("list") && (len(args) > 0 || has("text")):
		return usagef("--list has the receivers, amounts and texts: leave out TO, AMOUNT and --text")
	}
	return nil
}

// signList signs the payments of --list.
func (f *fileFlags) signList(ctx context.Context, s *sender) error {
	text, err := readInput(f.list, s.keys.in, paymentlist.MaxBytes)
	if err != nil {
		return asUsage(err)
	}
	list, err := paymentlist.Read(text, s.keys.address)
	if err != nil {
		return usagef("%s: %w", f.list, err)
	}
	if doubt := paymentlist.Doubt(list); doubt != "" {
		fmt.Fprintf(s.keys.err, "warning: %s: %s\n", printable(f.list), printable(doubt))
	}
	return f.sign(ctx, s, list)
}

// sign writes the file, and says how to send it.
func (f *fileFlags) sign(ctx context.Context, s *sender, list []paymentlist.Payment) error {
	if err := safefile.Check(f.out); errors.Is(err, safefile.ErrExists) { // Its advice to choose another name would pay twice.
		return fmt.Errorf("%s exists, so nothing was signed: if it has these payments, continue with lp2pnode chain submit %[1]s", shellQuote(f.out))
	} else if err != nil {
		return err
	}
	library, err := f.prepare(ctx, s, list)
	if err != nil {
		return err
	}
	var opts client.SignFileOptions
	if f.hasNonce {
		opts.Nonce = &f.nonce
	}
	payments := make([]chain.Transaction, len(list))
	for i, p := range list {
		payments[i] = p.Transaction
	}
	signed, err := library.SignFile(s.withAdvice(ctx), f.out, opts, payments...)
	if refused, ok := errors.AsType[*client.PaymentFileError](err); ok && f.list != "" {
		return fmt.Errorf("%s: line %d: %w", f.list, list[refused.Line-1].Line, refused.Err)
	} else if ok {
		return refused.Err
	} else if err != nil {
		return err
	}
	c := s.keys.cli
	for _, warning := range signed.Warnings {
		fmt.Fprintln(c.err, "warning:", printable(warning))
	}
	submit := "lp2pnode chain submit " + pathArgument(f.out) + " --wait"
	if s.node != nil {
		s.warnOfBudget(ctx, payments)
		submit += c.nodeFlags()
	}
	return c.show(func(out *printer, signed *client.SignedFile) {
		out.row("payments", signed.Count)
		out.row("total", count(signed.Total, "coin"))
		out.row("fees", count(signed.Fees, "coin"))
		out.row("from", signed.From)
		out.row("nonces", fmt.Sprintf("%d to %d", signed.FirstNonce, signed.NextNonce-1))
		out.printf("\nNothing is sent yet. To send the payments:\n\n    %s\n", printable(submit))
	})(signed, nil)
}

// prepare checks the receivers, and returns a client.Sender with the key.
func (f *fileFlags) prepare(ctx context.Context, s *sender, list []paymentlist.Payment) (_ *client.Sender, err error) {
	fee, err := s.parseFee()
	if err != nil {
		return nil, err
	}
	if s.node == nil {
		err = f.loadKeyOffline(ctx, s)
	} else {
		s.listed = list
		err = s.loadKey(ctx, &list[0].Transaction)
	}
	if client.CodeOf(err) == client.CodeNoNode && f.hasNonce {
		return nil, fmt.Errorf("%w; to sign without a node, pass --api off and --genesis", err)
	}
	if err != nil {
		return nil, err
	}
	return client.NewSenderWithSigner(s.node, s.key.signer, client.SenderConfig{Dir: s.outboxDir(), Rules: s.rules, Fee: fee})
}

// loadKeyOffline is loadKey on a machine without a node.
func (f *fileFlags) loadKeyOffline(ctx context.Context, s *sender) (err error) {
	switch {
	case s.useNodeKey:
		return usagef("--node-key needs the running node: leave out --api off, or sign with one of your keys")
	case !f.hasNonce:
		return usagef("without a node, the next nonce is not known: pass --nonce with the one that lp2pnode account shows at a node, or with the one after your last file")
	case s.keys.options.genesisFile == "":
		return usagef("without a node, the chain is not known: pass --genesis with its genesis file")
	}
	if s.rules, err = chain.NewRules(s.keys.options.node.Params); err != nil {
		return err
	}
	entry, err := s.keys.choose(s.keyName)
	if err != nil {
		return err
	}
	s.key, err = s.keys.open(ctx, entry)
	return err
}
