package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
	"github.com/lp2pnode/lp2pnode/internal/records/recordkind"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

func newRecord(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "record [FILE...]",
		Args:  recordArgs,
		Short: "Record a file, a directory, a log or a text.",
		Long: `Record a file's name, size and SHA-256 hash on the chain, or record a text with --text. Every node
stores the record, and it cannot be deleted. You can pass several files, or - for standard input. If
FILE is a directory, the command records its files recursively, and reports any that it skips. To
exclude files, list them in a file named .lp2pignore at the top of the directory.

With --receipt, a directory is recorded as an archive: its files form one batch, and a single record
holds their salted Merkle root. With --receipts, each new version of the directory gets its own
receipt file in the given folder. With --lines, the command records a log, in about one batch per
block. The names and lines of a batch are stored only in the receipt file, so lp2pnode find cannot
see them, and a lost receipt file cannot be recreated. For details, see lp2pnode help archives and
lp2pnode help logs.

Your key records each file only once, so it is safe to repeat an interrupted command. If you used
--text, --again or standard input, continue with --resume instead. That flag also completes a dropped
record or payment, or says what has become of it. If the node lacks the transaction, its fee is
raised to what a new one would pay.

A record is shown as "pending" until it is finalized or, on a chain without validators, has 6
confirmations. It is then shown as "recorded". The command waits for this if validators can finalize
the record within seconds, or if you pass --wait or --receipt. A receipt proves the record to people
who have no node, and --proof writes it as a single HTML file that they can open in a browser.`,
		Example: "  lp2pnode record report.pdf --receipt report.json\n  lp2pnode record report.pdf --proof report.html\n  lp2pnode record archive --receipt archive.jsonl\n  lp2pnode record app.log --lines --follow --receipt app.jsonl\n  lp2pnode record --text 'experiment 7: 23.5 °C'",
	}
	r := &recorder{cli: c}
	cmd.Flags().StringVar(&r.text, "text", "", "Record this `TEXT` instead of a file.")
	cmd.Flags().StringVar(&r.subject, "subject", "", "Give the record a public subject with this `NAME`. The record supersedes your last one with the same subject.")
	cmd.Flags().BoolVar(&r.embed, "embed", false, "Store the file's content on the chain as well.")
	cmd.Flags().BoolVar(&r.hidden, "hidden", false, "With --embed, also record the hidden files of a directory.")
	cmd.Flags().BoolVar(&r.allowEmpty, "allow-empty", false, "Let an empty input supersede a document that has content.")
	cmd.Flags().BoolVar(&r.again, "again", false, "Record a file even if your key has recorded it before.")
	cmd.Flags().StringVar(&r.receipt, "receipt", "", "Wait until the record is settled, and write the receipt to this new `FILE`.")
	cmd.Flags().StringVar(&r.replace, "replace", "", "Raise the fee of your pending transaction with this `ID` to --fee. Pass all to raise all of them.")
	cmd.Flags().StringVar(&r.resume, "resume", "", "Resume your interrupted or dropped record or payment with this `ID`. Pass all to resume all records.")
	cmd.Flags().Bool("node-key", false, "With --resume or --replace, sign with the key of the node on this machine.")
	r.batch.addFlags(cmd)
	r.proof.target.addFlag(cmd)
	return c.withSender(cmd, func(ctx context.Context, s *sender, args []string) error {
		r.sender, s.wait, s.waitBriefly = s, s.wait || r.receipt != "" || r.proof.target != "", !cmd.Flags().Changed("wait")
		return r.dispatch(ctx, cmd, args)
	})
}

// recorder is the record command, with its flags.
type recorder struct {
	*cli
	*sender
	subject                        string
	text, receipt, replace, resume string
	embed, hidden, again           bool
	allowEmpty                     bool // --allow-empty
	batch                          batchFlags
	proof                          recordProof
}

// dispatch runs the command for its arguments.
func (r *recorder) dispatch(ctx context.Context, cmd *cobra.Command, args []string) error {
	if r.resume+r.replace != "" {
		if err := r.checkContinuing(cmd, args); err != nil {
			return err
		}
		return r.continueSent(ctx, r.resume, r.replace)
	}
	if r.useNodeKey {
		return usagef("--node-key is only for --resume and --replace: sign a new record with one of your keys")
	}
	if gapadvice.IsFiller(r.text) {
		r.filler = r.text
	}
	q, err := r.newRequest(cmd, args)
	if err != nil {
		return err
	}
	if err := r.checkSlips(cmd, q); err != nil {
		return err
	}
	if err := r.checkProof(ctx, cmd, q); err != nil {
		return err
	}
	r.once = (q.Path != "" || q.Paths != nil) && !r.again // for the warning of outboxDir; the job decides
	switch q.kind {
	case recordkind.Archive, recordkind.Log:
		return r.recordBatch(ctx, q)
	case recordkind.Versions:
		return r.recordVersion(ctx, q.RecordOptions)
	case recordkind.Files:
		return r.recordDirectory(ctx, q.RecordOptions)
	}
	return r.recordOne(ctx, q.RecordOptions)
}

// recordOne records a file, standard input or a text.
func (r *recorder) recordOne(ctx context.Context, o job.RecordOptions) error {
	o.Warn = r.warn
	r.needsReceipt = r.proof.target != ""
	result, err := job.Record(ctx, r.node, jobSender{r.sender}, o)
	switch code := jobCode(err); {
	case code == job.CodeUnreadable:
		return r.nothingSent(ctx, err)
	case result == nil || code == job.CodeTooLarge:
		return err
	case result.Kept:
		return r.showKept(ctx, result)
	}
	isSent := result.Transaction != nil && result.State != client.SendRefused
	if jobCode(result.Warning) == job.CodeRenewed {
		r.warn(result.Warning)
	} else if isSent && result.Reused && !isInterrupt(ctx, err) {
		fmt.Fprintln(r.err, "Your key has sent this file before.", r.howToRecordAgain(ctx))
	}
	if jobCode(result.Warning) == job.CodeSuperseded {
		fmt.Fprintln(r.err, "warning: "+cmp.Or(r.name, "your key")+" has replaced or withdrawn that record")
	}
	if r.receipt == "" && r.proof.target == "" || !isSent {
		tx, unsent := r.conclude(ctx, result.Sent)
		return r.showSent(tx, cmp.Or(unsent, err))
	}
	tx := r.newSent(result.Sent)
	err = cmp.Or(result.Err, err)
	if !r.json {
		err = cmp.Or(err, r.show(printSent)(tx, nil))
	}
	lacksOnlyReceipt := result.Receipt == nil && (err == nil || result.State == client.SendRecorded && ctx.Err() == nil && client.MayPass(err))
	if lacksOnlyReceipt && r.receipt == "" {
		result.Receipt, err = r.node.WaitForReceipt(r.keepTrying(ctx), tx.ID, nil)
	}
	if client.CodeOf(err) == client.CodeReceiptTooLarge { // no later request gets one
		return err
	} else if err != nil {
		return r.concludeWithoutReceipt(ctx, result.Sent, err)
	}
	tx.Receipt = r.describeReceipt(r.receipt, result.Receipt)
	tx.Receipt.recorded = readableAgain(o.Path)
	if err := r.addProof(ctx, tx.Receipt, result.Receipt); err != nil {
		return err
	}
	return r.show(func(out *printer, tx *sent) { printReceiptFile(out, tx.Receipt) })(tx, nil)
}

// concludeWithoutReceipt is conclude for a record whose receipt is missing because of err. It advises the command receipt
// only if the node has the record, because that command does not send it.
func (r *recorder) concludeWithoutReceipt(ctx context.Context, s client.Sent, err error) error {
	later := fmt.Sprintf("lp2pnode receipt %s%s%s", s.Transaction.ID(), r.receiptFlags(), r.nodeFlags())
	switch {
	case s.Err == nil || s.State == client.SendRecorded:
		fmt.Fprintf(r.err, "There is no receipt yet. To get it later:\n\n    %s\n\n", later)
	case s.State == client.SendPending && isInterrupt(ctx, err):
		fmt.Fprintf(r.err, "Interrupted. The outcome is not known yet. The node has the record, so you can get its receipt later:\n\n    %s\n\n", later)
	default:
		_, err = r.conclude(ctx, s)
	}
	return err
}

func (r *recorder) warn(why error) { fmt.Fprintln(r.err, "warning: "+printable(oneLine(why))) }

// readableAgain returns the path of a file or a directory, and "" for a pipe, whose content is gone.
func readableAgain(path string) string {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() && !safefile.IsFile(info.Mode()) || path == "/dev/stdin" || filepath.Dir(path) == "/dev/fd" {
		return ""
	}
	return path
}

// showKept ends a repeated command whose receipt exists.
func (r *recorder) showKept(ctx context.Context, result *job.Result) error {
	tx := r.newSent(result.Sent)
	tx.Receipt = r.describeReceipt(r.receipt, result.Receipt)
	fmt.Fprintf(r.err, "Your key has sent this file before, and %s is its receipt.\n", printable(r.receipt))
	err := r.addProof(ctx, tx.Receipt, result.Receipt)
	return r.show(func(out *printer, tx *sent) {
		printSent(out, tx)
		printProof(out, tx.Receipt)
	})(tx, err)
}
