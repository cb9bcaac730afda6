package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

func newRecord(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "record [FILE]",
		Short: "Record the name, size and SHA-256 of a file, or a text.",
		Long: `Record the name, size and SHA-256 of a file in the chain, or with --text a text. Everybody
can read a record, and nobody can remove it. If FILE is a directory, the command records each
file in it and below it, and names what it leaves out. If FILE is -, it reads standard input.

With --receipt, a directory becomes an archive: one record of a salted root, whatever its size.
With --lines, the command records a log in such batches, about one for each block. Names and lines
stay in the receipt file. If you lose that, nobody can make it again, and find cannot see them.

Your key records a file only once, so you can repeat a command that was interrupted. After
--text, --again or standard input, use --resume instead.

The state "recorded" means that the record is final, or has 6 confirmations on a chain without
validators. Until then it is "pending". The command waits if validators can make it final
within seconds, and always with --wait or --receipt. A receipt proves the record to people
without a node.`,
		Example: "  lp2pnode record report.pdf --receipt report.json\n  lp2pnode record archive --receipt archive.jsonl\n  some-program | lp2pnode record --lines --receipt app.jsonl\n  lp2pnode record --text 'experiment 7: 23.5 °C'",
	}
	r := &recorder{cli: c}
	cmd.Flags().StringVar(&r.text, "text", "", "Record this `TEXT` and no file.")
	cmd.Flags().StringVar(&r.subject, "subject", "", "Public `NAME` of what the record is about. It replaces your last record with this name.")
	cmd.Flags().BoolVar(&r.embed, "embed", false, "Record the content of the file too.")
	cmd.Flags().BoolVar(&r.hidden, "hidden", false, "With --embed, also record the hidden files of a directory.")
	cmd.Flags().BoolVar(&r.again, "again", false, "Record a file even if your key has recorded it before.")
	cmd.Flags().StringVar(&r.receipt, "receipt", "", "Wait for confirmation, and write the receipt to this new `FILE`.")
	cmd.Flags().StringVar(&r.replace, "replace", "", "Raise the fee of your pending transaction with this `ID`, or of all, to --fee.")
	cmd.Flags().StringVar(&r.resume, "resume", "", "Continue your interrupted record with this `ID`, or all.")
	r.batch.addFlags(cmd)
	return c.withSender(cmd, func(ctx context.Context, s *sender, args []string) error {
		r.sender, s.wait, s.waitBriefly = s, s.wait || r.receipt != "", !cmd.Flags().Changed("wait")
		if err := r.checkSubject(cmd, first(args)); err != nil {
			return err
		}
		return r.run(ctx, first(args))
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
}

func (r *recorder) run(ctx context.Context, file string) error {
	info, err := os.Stat(file)
	if err := r.checkWriter(ctx, info); err != nil {
		return err
	}
	switch {
	case r.isBatch(info):
		return r.recordBatch(ctx, file)
	case r.resume != "" && (file+r.text+r.receipt+r.replace != "" || r.embed || r.again):
		return usagef("--resume makes no new record: leave out FILE, --text, --embed, --again, --receipt and --replace")
	case r.resume != "":
		return r.continueSent(ctx, "--resume", r.resume)
	case r.replace != "" && (file+r.text+r.receipt != "" || r.embed || r.again):
		return usagef("--replace changes only the fee: leave out FILE, --text, --embed, --again and --receipt")
	case r.replace != "":
		return r.continueSent(ctx, "--replace", r.replace)
	case (r.text == "") == (file == ""):
		return usagef("want either FILE or --text TEXT; see lp2pnode record --help")
	case file == "" && r.embed:
		return usagef("--embed is only for a file")
	case err == nil && info.IsDir():
		return r.recordDirectory(ctx, file)
	}
	return r.recordInput(ctx, file, info, err)
}

// recordInput records a file, standard input or a text. info and err are from os.Stat of the file.
func (r *recorder) recordInput(ctx context.Context, file string, info fs.FileInfo, err error) error {
	var earlier *chain.Receipt
	if r.receipt != "" {
		if err := newfile.Check(r.receipt); err != nil {
			if earlier = earlierReceipt(r.receipt); earlier == nil {
				return usagef("--receipt: %w", err)
			}
		}
	}
	data := r.text
	switch {
	case file == "":
		err = nil
	case file == "-" && err != nil:
		file = ""
		data, err = encodeFile("stdin", r.in, r.embed)
	default:
		r.once = !r.again && err == nil && info.Mode().IsRegular()
		data, err = recordFile(file, r.embed)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return usagef("%w (to record a text, pass --text %s)", err, shellQuote(file))
	} else if err != nil {
		return asUsage(err)
	}
	if data, err = r.withSubject(ctx, data, earlier); err != nil {
		return err
	}
	if earlier != nil {
		return r.keepReceipt(ctx, earlier, data)
	}
	return r.recordOne(ctx, data, file)
}

// recordOne records a text, or the data about a file.
func (r *recorder) recordOne(ctx context.Context, data, file string) error {
	tx, err := r.send(ctx, chain.Transaction{Data: data})
	if tx != nil && tx.Reused {
		fmt.Fprintln(r.err, "Your key has sent this file before.", r.howToRecordAgain(ctx))
		if hasSuccessor(ctx, r.node, tx.ID) {
			fmt.Fprintln(r.err, "warning: "+cmp.Or(r.name, "your key")+" has replaced or withdrawn that record")
		}
	}
	if r.receipt == "" || tx == nil {
		return r.showSent(tx, r.explainSize(cmp.Or(file, "the input"), err))
	}
	if !r.json {
		err = cmp.Or(err, show(r.cli, printSent)(tx, nil))
	}
	if err == nil {
		tx.Receipt, err = newWaiter(r.cli, r.node, tx.ID).writeReceipt(ctx, r.receipt)
	}
	if err != nil {
		fmt.Fprintf(r.err, "There is no receipt yet. To get it later:\n\n    lp2pnode receipt %s --out %s%s\n\n", tx.ID, printable(pathArgument(r.receipt)), r.nodeFlags())
		return err
	}
	tx.Receipt.recorded = file
	return show(r.cli, func(out *printer, tx *sent) { printReceiptFile(out, tx.Receipt) })(tx, nil)
}

// explainSize says what to do if an error is about the size of an embedded file.
func (r *recorder) explainSize(subject string, err error) error {
	if rule := brokenRule(err).Rule; r.embed && (rule == chain.RuleData || rule == chain.RuleSize) {
		if rule == chain.RuleSize {
			return fmt.Errorf("%s is too large for this chain: its max_data_bytes is %d, and the record must fit into a block (leave out --embed)", subject, r.rules.Params.MaxDataBytes)
		}
		return fmt.Errorf("%s is too large for this chain: %w (leave out --embed)", subject, err)
	}
	return err
}

// continueSent is record --replace and record --resume.
func (r *recorder) continueSent(ctx context.Context, flag, which string) (err error) {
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

// recordFile returns the record of a file, with its content if embed is true.
func recordFile(path string, embed bool) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	return encodeFile(filepath.Base(path), f, embed)
}

// encodeFile is recordFile for any content.
func encodeFile(name string, content io.Reader, embed bool) (string, error) {
	read := record.HashFile
	if embed {
		read = record.EmbedFile
	}
	file, err := read(name, content)
	if errors.Is(err, record.ErrTooLarge) {
		return "", fmt.Errorf("%s is %w (leave out --embed)", name, err)
	} else if err != nil {
		return "", err
	}
	return file.Encode()
}
