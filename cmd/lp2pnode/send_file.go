package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/paymentfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const aboutPaymentFiles = `

With --out, the command sends nothing, and writes the signed payment to a new file for lp2pnode chain
submit. With --list, it signs a payment for each row of a CSV file, which has an address or the name of
a key, an amount, and perhaps a text. On a machine without a node, add --nonce, --genesis and --api off.`

// maxListFile is the size of a list whose signed payments usually fit maxBlockFile.
const maxListFile = 4 << 20

// fileFlags are the flags with which send signs payments into a file.
type fileFlags struct {
	cmd       *cobra.Command
	list, out string
	nonce     uint64
}

func addFileFlags(cmd *cobra.Command) *fileFlags {
	f := &fileFlags{cmd: cmd}
	cmd.Flags().StringVar(&f.out, "out", "", "Write the signed payments to this new `FILE`, and send nothing.")
	cmd.Flags().StringVar(&f.list, "list", "", "With --out, sign the payments in this CSV `FILE` instead of TO and AMOUNT.")
	cmd.Flags().Uint64Var(&f.nonce, "nonce", 0, "With --out, begin with nonce `N` instead of the next one that the node reports.")
	cmd.Args = f.checkArgs
	return f
}

// checkArgs refuses an empty --out, as from an unset variable, which would otherwise send the payment.
func (f *fileFlags) checkArgs(cmd *cobra.Command, args []string) error {
	has := cmd.Flags().Changed
	switch {
	case has("out") && (f.out == "" || f.out == "-"):
		return usagef("--out: want the name of a new file, got %q", f.out)
	case has("list") && !has("out"):
		return usagef("--list needs --out FILE, so that a repeated script cannot pay twice: send that file with lp2pnode chain submit")
	case has("nonce") && !has("out"):
		return usagef("--nonce needs --out FILE: send that file with lp2pnode chain submit")
	case has("out") && has("wait"):
		return usagef("--out sends nothing: pass --wait to lp2pnode chain submit instead")
	case has("list") && (len(args) > 0 || has("text")):
		return usagef("--list has the receivers, amounts and texts: leave out TO, AMOUNT and --text")
	case has("list"):
		return nil
	}
	return matchUsageLine(cmd, args)
}

// signList signs the payments of --list.
func (f *fileFlags) signList(ctx context.Context, s *sender) error {
	raw, err := readInput(f.list, nil, maxListFile)
	if err != nil {
		return asUsage(err)
	}
	list, err := paymentfile.ReadList(raw, s.keys.address)
	if err != nil {
		return usagef("%s: %w", f.list, err)
	}
	return f.sign(ctx, s, list...)
}

// sign writes the file. It does without the outbox, because the file itself keeps the payments.
func (f *fileFlags) sign(ctx context.Context, s *sender, list ...chain.Transaction) error {
	c := s.keys.cli
	fee, err := parseUnits(cmp.Or(s.fee, "0"))
	if err != nil {
		return usagef("--fee: %w", err)
	}
	if err := safefile.Check(f.out); errors.Is(err, safefile.ErrExists) { // Its advice to choose another name would pay twice.
		return fmt.Errorf("%s exists, so nothing was signed: if it has these payments, continue with lp2pnode chain submit %[1]s", shellQuote(f.out))
	} else if err != nil {
		return err
	}
	if err := f.prepare(ctx, s, list); err != nil {
		return err
	}
	file, summary, err := paymentfile.Sign(s.rules, s.key.signer, list, f.nonce, fee)
	if err != nil {
		return err
	}
	if s.node != nil {
		if pool, err := s.node.Pool(ctx, 0, summary.Largest); err == nil && pool.MinFee > fee {
			return fmt.Errorf("the node asks for a fee: pass --fee %d", pool.MinFee)
		}
		if balance := s.surveyed.account.Balance; balance < summary.Total+summary.Fees {
			fmt.Fprintf(c.err, "warning: the key has only %s so far\n", count(balance, "coin"))
		}
	}
	if err := safefile.WriteEncrypted(f.out, file); err != nil { // Whoever reads it can submit it, but it may have to go to a USB stick.
		return err
	}
	return c.showf(summary, "signed %s of %s in all, with %d in fees, and nonces %d to %d\nNothing is sent yet. To send the file, type: lp2pnode chain submit %s\n",
		count(summary.Count, "payment"), count(summary.Total, "coin"), summary.Fees, summary.FirstNonce, summary.NextNonce-1, shellQuote(f.out))
}

// prepare finds the rules, the key and the first nonce.
func (f *fileFlags) prepare(ctx context.Context, s *sender, list []chain.Transaction) (err error) {
	hasNonce := f.cmd.Flags().Changed("nonce")
	if s.node == nil {
		if !hasNonce || s.keys.options.genesisFile == "" || s.useNodeKey {
			return usagef("signing without a node needs --genesis FILE, one of your keys, and --nonce with the next nonce that lp2pnode account shows")
		}
		if s.rules, err = chain.NewRules(s.keys.options.node.Params); err != nil {
			return err
		}
		entry, err := s.keys.choose(s.keyName)
		if err == nil {
			s.key, err = s.keys.open(ctx, entry)
		}
		return err
	}
	first := list[0]
	if f.list != "" { // It would ask about the first receiver only.
		first.To = ""
	}
	if err := s.loadKey(ctx, &first); err != nil || hasNonce {
		return err
	}
	account := s.surveyed.account
	if f.nonce = account.NextNonce; uint64(account.Pending) > account.NextNonce-account.Nonce {
		return fmt.Errorf("transactions of this key are stranded behind its missing nonce %d: submit the file that has it again, or pass --nonce", f.nonce)
	}
	return nil
}
