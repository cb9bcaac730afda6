package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recordkind"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

func newRecord(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "record [FILE...]",
		Args:  recordArgs,
		Short: "Record a file, a directory, a log or a text.",
		Long: `Record the name, size and SHA-256 of a file in the chain, or with --text a text. Every node
keeps a record, and nobody can remove it. If FILE is a directory, the command records each
file in it and below it, and names what it leaves out. If FILE is -, it reads standard input.
You can name several files. A file .lp2pignore at the top of a directory lists what to leave out.

With --receipt, a directory becomes an archive: its files are one batch, and one record has their
salted root. With --lines, the command records a log, in about one batch for each block. Names and
lines stay in the receipt file, so lp2pnode find cannot see them. If you lose that file, nobody can
make it again. With --receipts, each changed state of a directory gets a receipt file in that folder.
To learn more, read lp2pnode help archives and lp2pnode help logs.

Your key records a file only once, so you can repeat a command that was interrupted. After
--text, --again or standard input, use --resume instead.

The state "recorded" means that the record is final, or has 6 confirmations on a chain without
validators. Until then it is "pending". The command waits if validators can make it final
within seconds, and always with --wait or --receipt. A receipt proves the record to people
without a node. --proof writes it as one HTML file, which they can open in a browser.`,
		Example: "  lp2pnode record report.pdf --receipt report.json\n  lp2pnode record report.pdf --proof report.html\n  lp2pnode record archive --receipt archive.jsonl\n  lp2pnode record app.log --lines --follow --receipt app.jsonl\n  lp2pnode record --text 'experiment 7: 23.5 °C'",
	}
	r := &recorder{cli: c}
	cmd.Flags().StringVar(&r.text, "text", "", "Record this `TEXT` and no file.")
	cmd.Flags().StringVar(&r.subject, "subject", "", "Public `NAME` of what the record is about. It replaces your last record with this name.")
	cmd.Flags().BoolVar(&r.embed, "embed", false, "Record the content of the file too.")
	cmd.Flags().BoolVar(&r.hidden, "hidden", false, "With --embed, also record the hidden files of a directory.")
	cmd.Flags().BoolVar(&r.again, "again", false, "Record a file even if your key has recorded it before.")
	cmd.Flags().StringVar(&r.receipt, "receipt", "", "Wait until the record is settled, and write the receipt to this new `FILE`.")
	cmd.Flags().StringVar(&r.replace, "replace", "", "Raise the fee of your pending transaction with this `ID`, or of all, to --fee.")
	cmd.Flags().StringVar(&r.resume, "resume", "", "Continue your interrupted record with this `ID`, or all.")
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
	batch                          batchFlags
	proof                          recordProof
}

// dispatch runs the command for its arguments.
func (r *recorder) dispatch(ctx context.Context, cmd *cobra.Command, args []string) error {
	if r.resume+r.replace != "" {
		if err := r.checkContinuing(cmd, args); err != nil {
			return err
		}
		return r.continueSent(ctx)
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
	result, err := job.Record(ctx, r.node, jobSender{r.sender}, o)
	switch code := jobCode(err); {
	case code == job.CodeUnreadable:
		return r.nothingSent(ctx, err)
	case result == nil || code == job.CodeTooLarge:
		return err
	case result.Kept:
		return r.showKept(ctx, result)
	}
	tx, unsent := r.conclude(ctx, result.Sent)
	err = cmp.Or(unsent, err)
	if jobCode(result.Warning) == job.CodeRenewed {
		r.warn(result.Warning)
	} else if tx != nil && tx.Reused {
		fmt.Fprintln(r.err, "Your key has sent this file before.", r.howToRecordAgain(ctx))
	}
	if jobCode(result.Warning) == job.CodeSuperseded {
		fmt.Fprintln(r.err, "warning: "+cmp.Or(r.name, "your key")+" has replaced or withdrawn that record")
	}
	if r.receipt == "" && r.proof.target == "" || tx == nil {
		return r.showSent(tx, err)
	}
	if !r.json {
		err = cmp.Or(err, show(r.cli, printSent)(tx, nil))
	}
	if err == nil && r.receipt == "" {
		result.Receipt, err = r.node.WaitForReceipt(r.keepTrying(ctx), tx.ID, nil)
	}
	if client.CodeOf(err) == client.CodeReceiptTooLarge { // no later request gets one
		return err
	} else if err != nil {
		fmt.Fprintf(r.err, "There is no receipt yet. To get it later:\n\n    lp2pnode receipt %s%s%s\n\n", tx.ID, r.receiptFlags(), r.nodeFlags())
		return err
	}
	tx.Receipt = r.describeReceipt(r.receipt, result.Receipt)
	tx.Receipt.recorded = readableAgain(o.Path)
	if err := r.addProof(ctx, tx.Receipt, result.Receipt); err != nil {
		return err
	}
	return show(r.cli, func(out *printer, tx *sent) { printReceiptFile(out, tx.Receipt) })(tx, nil)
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
	return show(r.cli, func(out *printer, tx *sent) {
		printSent(out, tx)
		printProof(out, tx.Receipt)
	})(tx, err)
}

// continueSent is record --replace and record --resume.
func (r *recorder) continueSent(ctx context.Context) (err error) {
	flag, which := "--resume", r.resume
	if r.replace != "" {
		flag, which = "--replace", r.replace
	}
	var id chain.Hash
	if which != "all" {
		if id, err = parseID(which); err != nil || id == (chain.Hash{}) {
			return usagef("%s: want all, or the id of a transaction, got %.80q", flag, which)
		}
	}
	if r.replace != "" && r.fee == "" {
		return usagef("--replace needs the new fee: pass --fee UNITS")
	}
	var t chain.Transaction
	if err := r.prepare(ctx, &t); err != nil {
		return err
	}
	results, err := r.watch(ctx, 0, func(ctx context.Context, opts client.SendOptions) ([]client.Sent, error) {
		if r.resume != "" {
			return r.library.Resume(ctx, opts, id)
		}
		return r.library.Replace(ctx, opts, id, t.Fee)
	})
	if len(results) == 0 && err != nil {
		return r.explainBalance(ctx, err)
	}
	if which != "all" {
		return r.showSent(r.conclude(ctx, results[0]))
	}
	list := []*sent{}
	var revoked revokedRecords
	for _, result := range results {
		if result.Transaction != nil {
			list = append(list, r.newSent(result))
		} else if !revoked.add(result.Err) && !errors.Is(err, result.Err) {
			fmt.Fprintln(r.err, printable(result.Err.Error()))
		}
	}
	if revoked.n > 0 && errors.Is(err, client.ErrRevoked) {
		err = nil
	}
	return errors.Join(err, revoked.err("transaction"), show(r.cli, func(out *printer, list []*sent) {
		for _, tx := range list {
			out.row(tx.ID, tx.State)
		}
	})(list, nil))
}
