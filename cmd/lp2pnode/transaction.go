package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

func newTx(c *cli) *cobra.Command {
	var until string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "tx ID",
		Short: "Show the state of a transaction, or wait for its confirmation.",
		Long: `Show whether a transaction is pending, included in a block, replaced, expired or unknown. The ID may
be abbreviated as in the lists, or to a prefix. If one of the last ten reorgs has lost a payment, the
command also shows its amount, both parties and its text.

With --wait, the command waits until the transaction has the given number of confirmations, or until
it is finalized. On a chain with validators, no node ever reverts a finalized block. Under rules 2,
confirmations count only once the block is finalized. The command fails if the transaction is
replaced, expires or is unknown to the node, or if the node has a recovery that you have not named.

Do not send such a transaction again, because it may still reach the chain. The command shows how to
resume it instead, which cannot make a second copy. The resume completes the transaction, or says
what has become of it.`,
		Example: "  lp2pnode tx ID --wait 6 --timeout 10m\n  lp2pnode tx ID --wait final",
	}
	cmd.Flags().StringVar(&until, "wait", "", "Wait for this number of `CONFIRMATIONS`, or pass final to wait until the block is finalized.")
	addTimeoutFlag(cmd, &timeout)
	cmd.PreRun = func(*cobra.Command, []string) {
		if until == "" && !cmd.Flags().Changed("recovery") { // With --wait, the exit status is a judgement.
			onlyReads(cmd)
		}
	}
	return c.withNode(cmd, func(ctx context.Context, node *client.Client, args []string) error {
		ctx, isRefused := chainview.WatchRefusal(waitWhileBehind(ctx))
		if until != "" {
			var err error
			if timeout, err = c.awaitPin(ctx, node, timeout); err != nil {
				return err
			}
		}
		id, err := c.transactionID(ctx, node, args[0])
		if errors.Is(err, errNoMatch) {
			id, err = c.lostTransactionID(ctx, node, args[0], err)
		}
		if err != nil {
			return err
		}
		if until != "" {
			ctx = c.keepTrying(ctx)
		}
		confirmations, err := parseWait(ctx, node, until)
		if err != nil {
			return err
		}
		advised := gapadvice.Commands{ResumeFlags: " --wait" + c.nodeFlags()} // The node no longer has the transaction, so its key is not known.
		withAdvice := func(err error) error {
			if isRefused() {
				return err
			}
			return fmt.Errorf("%w; to send it without the risk of a second copy, run %s, with --key or --node-key unless your default key has signed it", err, advised.Resume(id.String()))
		}
		var status *client.TxStatus
		if confirmations > 0 {
			w := newWaiter(c, node, id)
			w.timeout, w.final = timeout, confirmations == client.UntilFinal
			status, err = w.wait(ctx, confirmations, waitText(confirmations))
			if _, isDropped := errors.AsType[*client.DroppedError](err); isDropped || errors.Is(err, errStillUnknown) {
				if lost, _ := payments.FindLost(ctx, node, id.String()); len(lost) > 0 && lost[0].Payment != nil {
					advised = advised.ForPayment()
				}
				return withAdvice(err)
			}
		} else {
			status, err = node.Transaction(ctx, id)
		}
		if err != nil {
			return err
		}
		report := newTxReport(ctx, node, status)
		if report.Reverted != nil && report.Reverted.Payment != nil {
			advised = advised.ForPayment()
		}
		text := func(out *printer, r txReport) {
			s := r.TxStatus
			printTx(out, s, hasOrganisations(ctx, node))
			if lost := r.Reverted; lost != nil {
				out.row("reverted", fmt.Sprintf("A reorg has taken it out of block %d.", lost.Was.Height)+describePayment(lost.Payment)+describeText(lost.Payment, maxTextLetters))
			}
			printTheft(ctx, out, node, s)
			if isDropped := s.State == client.StateExpired || s.State == client.StateReplaced; isDropped && !isRefused() {
				out.printf("\nTo send it without the risk of a second copy, resume it. Add --key or --node-key unless your default key has signed it.\n\n    %s\n", printable(advised.Resume(id.String())))
			}
		}
		if err := c.show(text)(report, nil); err != nil || report.State != client.StateUnknown {
			return err
		}
		if status.Behind != "" {
			c.settings.warnings.discard()
			return notYet(node, "transaction "+id.String(), status.Behind)
		}
		if report.Reverted != nil {
			return withAdvice(fmt.Errorf("the node at %s has lost transaction %s in a reorg", node.Redacted(), id))
		}
		return withAdvice(fmt.Errorf("the node at %s does not know transaction %s, but %s: check the id, or ask another node with --api", node.Redacted(), id, payments.SearchLimits()))
	})
}

// txReport is what the command tx shows. A lost payment stays out of the field transaction, so that no script takes it for paid.
type txReport struct {
	*client.TxStatus
	Reverted *payments.Reverted `json:"reverted,omitempty"`
}

// newTxReport adds to a status what the latest reorgs know about a transaction that the node no longer has.
func newTxReport(ctx context.Context, node *client.Client, status *client.TxStatus) txReport {
	if !status.Transaction.IsZero() {
		return txReport{TxStatus: status}
	}
	lost, _ := payments.FindLost(ctx, node, status.ID.String()) // The status is true without it.
	if len(lost) == 0 {
		return txReport{TxStatus: status}
	}
	if status.State == client.StateUnknown { // The mempool forgets a replacement at a restart, but the reorg still shows it.
		status.State = lost[0].State
	}
	return txReport{TxStatus: status, Reverted: &lost[0]}
}

// lostTransactionID expands an abbreviation among the transactions that the latest reorgs have lost, which the node's own
// search leaves out. If there is none, it returns noMatch with the limits of this search.
func (c *cli) lostTransactionID(ctx context.Context, node *client.Client, text string, noMatch error) (chain.Hash, error) {
	lost, err := payments.FindLost(ctx, node, input.Token(text))
	if len(lost) == 0 {
		return chain.Hash{}, cmp.Or(err, fmt.Errorf("%w; %s", noMatch, payments.SearchLimits()))
	}
	result := abbrev.Result{Complete: true}
	for _, tx := range lost {
		result.Matches = append(result.Matches, abbrev.Match{Kind: abbrev.Transaction, ID: tx.ID.String()})
	}
	id, err := c.onlyMatch(result, text, "at "+node.Redacted(), abbrev.Transaction)
	if err != nil {
		return chain.Hash{}, err
	}
	return parseID(id)
}

// parseWait reads --wait: a number of confirmations, or final.
func parseWait(ctx context.Context, node *client.Client, text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	if n, err := strconv.ParseUint(text, 10, 32); err == nil {
		return n, nil
	} else if text != "final" {
		return 0, usagef("--wait: want a number of confirmations or final, got %.60q", text)
	}
	status, err := node.Status(ctx)
	if err == nil && status.Final == nil {
		err = fmt.Errorf("chain %s has no validators, so no block becomes final: wait for confirmations, such as --wait 6", status.ChainID)
	}
	return client.UntilFinal, err
}

// waitText says for what a command waits.
func waitText(confirmations uint64) string {
	if confirmations == client.UntilFinal {
		return "its block to be final"
	}
	return count(confirmations, "confirmation")
}

// parseID reads the id of a transaction.
func parseID(s string) (chain.Hash, error) {
	id, err := input.Hash(s)
	if err != nil {
		return id, usagef("want the id of a transaction, 64 hex digits, got %.80q", s)
	}
	return id, nil
}

func printTx(out *printer, s *client.TxStatus, named bool) {
	out.row("transaction", s.ID)
	out.row("state", txState(s))
	if in := s.Included; in != nil {
		out.row("block", fmt.Sprintf("%d, %s", in.Height, in.Block))
		out.row("index", in.Index)
	}
	if s.ReplacedBy != (chain.Hash{}) {
		out.row("replaced by", s.ReplacedBy)
	}
	if s.Detail != "" {
		out.row("reason", s.Detail)
	}
	if s.Behind != "" {
		out.row("warning", "the node may lack a block that has it, because "+s.Behind)
	}
	if !s.Transaction.IsZero() {
		printTransaction(out, s.Transaction.Transaction, s.Organisation, named)
	}
}

// printTheft adds a row if the key of a transaction was reported stolen for the time of its block.
func printTheft(ctx context.Context, out *printer, node *client.Client, s *client.TxStatus) {
	if s.Organisation == "" || s.Included == nil || s.Transaction.IsZero() {
		return
	}
	if account, err := node.Account(ctx, s.Transaction.From); err != nil {
		out.row("warning", "it is not known whether its key was reported stolen: "+oneLine(err))
	} else if account.Writer.StolenAt(s.Included.Height) {
		out.row("warning", "STOLEN KEY: "+s.Organisation+" has reported it as "+writerState(account.Writer))
	}
}

// printTransaction adds the fields of a transaction to a table. organisation is that of its sender,
// or "". named says that the chain has organisations, so that no fee is needed.
func printTransaction(out *printer, tx *chain.Transaction, organisation string, named bool) {
	out.row("from", senderText(tx.From, organisation))
	if tx.To != "" {
		out.row("to", tx.To)
		out.row("amount", tx.Amount)
	}
	if !named || tx.Fee > 0 {
		out.row("fee", tx.Fee)
	}
	out.row("nonce", tx.Nonce)
	if tx.Data != "" {
		out.row("data", shorten(tx.Data, maxTextLetters))
	}
}

// txState shows a transaction's state and how far it is.
func txState(s *client.TxStatus) string {
	switch {
	case s.Included != nil && s.Included.Final:
		return fmt.Sprintf("%s and final, %s", s.State, count(s.Included.Confirmations, "confirmation"))
	case s.Included != nil:
		return fmt.Sprintf("%s, %s", s.State, count(s.Included.Confirmations, "confirmation"))
	case s.Pending != nil && s.Pending.Waiting:
		return fmt.Sprintf("%s, waits for an earlier one of its sender", s.State)
	case s.Pending != nil:
		return fmt.Sprintf("%s, %d before it", s.State, s.Pending.Position)
	}
	return string(s.State)
}

func newPool(c *cli) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:     "pool",
		Short:   "List the transactions in the mempool, in order of inclusion.",
		Long:    "List the transactions in the mempool in the order in which blocks will include them, and show the minimum fee.",
		Example: "  lp2pnode pool --limit 5",
	}
	cmd.Flags().IntVar(&limit, "limit", 20, "List at most `N` transactions, up to 1000.")
	return c.withNode(onlyReads(c.withWide(cmd)), func(ctx context.Context, node *client.Client, _ []string) error {
		return c.show(func(out *printer, p *client.Pool) { printPool(out, p, hasOrganisations(ctx, node)) })(node.Pool(ctx, limit, 0))
	})
}

// printPool shows a pool. named says that its chain has organisations.
func printPool(out *printer, p *client.Pool, named bool) {
	out.row("waiting", fmt.Sprintf("%s, %d bytes of memory", count(p.Count, "transaction"), p.Bytes))
	if !named {
		out.row("lowest fee", fmt.Sprintf("%d per 1,000 bytes", p.MinFee))
	}
	if len(p.Transactions) == 0 {
		return
	}
	out.printf("\n")
	out.headings("TRANSACTION", "FROM", "NONCE", "TO", "AMOUNT", "FEE", "BYTES", "SEEN", "STATE").abridge("BYTES", "NONCE")
	var txs []*chain.Transaction
	for _, e := range p.Transactions {
		tx, state := e.Transaction, "ready"
		if e.Waiting {
			state = "waits for an earlier one"
		}
		out.row(e.ID, senderText(tx.From, e.Organisation), tx.Nonce, cmp.Or(tx.To, "-"), tx.Amount, tx.Fee, len(tx.Raw()), ago(e.Seen), state)
		txs = append(txs, tx.Transaction)
	}
	if named {
		dropUnitColumns(out, txs)
	}
	for _, gap := range p.Gaps {
		out.printf("\nstranded: %s\n", printable(gap.String()))
	}
}
