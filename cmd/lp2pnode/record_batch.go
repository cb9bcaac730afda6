package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// batchFlags are the flags of record for archives and logs.
type batchFlags struct {
	lines    bool // --lines
	log      logFlags
	receipts string // --receipts
}

func (b *batchFlags) addFlags(cmd *cobra.Command) {
	b.log.addFlags(cmd)
	cmd.Flags().BoolVar(&b.lines, "lines", false, "Record the lines of FILE or standard input as a log, whose receipt file you name with --receipt.")
	cmd.Flags().StringVar(&b.receipts, "receipts", "", "If the directory has changed, record it as an archive with a new receipt file in this `FOLDER`.")
}

// recordedBatch is the JSON of an archive or a log: that of its last batch, and the counts.
type recordedBatch struct {
	*sent
	Items uint64 `json:"items"` // files or lines in the receipt file
	New   uint64 `json:"new"`   // those that this command has added
}

// recordBatch is record DIR --receipt, and record --lines.
func (r *recorder) recordBatch(ctx context.Context, q *recordRequest) (err error) {
	o := q.RecordOptions
	defer r.collectSooner()()
	line, thing, sender := r.progress("recording"), "file", job.Sender(jobSender{r.sender})
	if o.Lines {
		if q.missing != nil && !r.batch.log.follow {
			return asUsage(q.missing)
		}
		if sender, err = r.logSender(ctx); err != nil {
			return err
		}
		ctx = sendhook.WithCommands(ctx, r.advisedCommands())
		thing = "line"
		r.warnOfBudgetForLog(ctx)
	}
	outages, stop := r.watchOutages(ctx, r.node, 0)
	defer stop()
	o.Options = archive.Options{
		LeftOut: func(path string, why error) { line.note(fmt.Sprintf("left out %q: %v", path, why)) },
		Delay: func(why error) {
			reason := oneLine(why)
			if client.CodeOf(why) == client.CodeRecovery { // Waiting alone may not end this one.
				reason = withHint(why)
			}
			line.note("The lines wait in " + r.receipt + ". Trying again: " + reason)
			outages.noteWait()
		},
		Progress: func(items uint64) {
			if line.out.CanRedraw() && time.Since(line.shown) > progressInterval {
				line.shown = time.Now()
				line.line("read " + count(items, thing))
			}
		},
	}
	r.batch.log.apply(&o.Options, func(text string) { line.note(text) })
	result, err := job.Record(ctx, r.node, sender, o)
	line.end()
	switch code := jobCode(err); {
	case r.batch.log.stopped(ctx, err):
		line.note(r.batch.log.summary(r.receipt, result))
		return nil
	case result != nil && (err == nil || code == job.CodeIncomplete):
		return cmp.Or(r.showBatch(ctx, result, thing, o.Path), err)
	case code != "":
		return err
	}
	if result != nil && hasEnded(err) {
		line.note(fmt.Sprintf("The receipts in %s stay valid, but it can get no further one. Record the rest in the next ledger, into a new file.", r.receipt))
		if r.batch.lines {
			line.note("To lose no line, see \"If the ledger ends before a writer has moved\" in lp2pnode help ending.")
		}
	} else if result != nil && errors.Is(err, client.ErrRevoked) {
		line.note(fmt.Sprintf("The receipts in %s stay valid, but it can get no further one. Record the rest with a new key, into a new file.", r.receipt))
		if r.batch.lines {
			line.note("Its last lines stay NOT PROVED YET. To get VALID for the lines before them, see \"A log of a revoked key\" in lp2pnode help organisations.")
		}
	} else if result != nil {
		advice := r.howToFinish(o.Path)
		if client.CodeOf(err) == client.CodeRecovery {
			advice = "name the agreed recoveries with --recovery, or another node with --api, when you " + advice
		}
		line.note(fmt.Sprintf("%s has %s, but not all receipts yet. To get them, %s", r.receipt, count(result.Items, thing), advice))
	}
	return r.explainBalance(ctx, err)
}

// collectSooner lowers the peak of memory, most of which is the names of one directory. It returns
// the function that undoes this.
func (c *cli) collectSooner() func() {
	if c.env.get("GOGC") != "" {
		return func() {}
	}
	before := debug.SetGCPercent(50)
	return func() { debug.SetGCPercent(before) }
}

func (r *recorder) howToFinish(path string) string {
	if r.batch.lines && readableAgain(path) == "" {
		return fmt.Sprintf("go on with the log, or run lp2pnode record --lines --receipt %s --key %s%s < %s", pathArgument(r.receipt), r.key.Address(), r.nodeFlags(), os.DevNull)
	}
	return "repeat the command."
}

// warnOfBudgetForLog is warnOfBudget for one batch. It gives up early, because the lines wait.
func (r *recorder) warnOfBudgetForLog(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	params, err := r.node.Genesis(ctx)
	if err == nil {
		r.rules, err = chain.NewRules(*params)
	}
	if err == nil { // package archive reports a node that is away
		r.warnOfBudget(ctx, []chain.Transaction{{Data: record.Batch{After: 1, Lines: 1, Previous: chain.Hash{1}}.String()}})
	}
}

// logSender is like prepare, but asks no node: a log also begins while the node is away. The Sender
// gives up early, so that the user hears of that. Package archive tries again.
func (r *recorder) logSender(ctx context.Context) (*client.Sender, error) {
	r.once = true
	cfg := client.SenderConfig{RetryFor: 5 * time.Second, KeepStranded: true}
	if r.fee != "" {
		fee, err := parseUnits(r.fee)
		if err != nil {
			return nil, usagef("--fee: %w", err)
		}
		cfg.Fee = &fee
	}
	if r.options.genesisFile != "" {
		cfg.Genesis = genesisHash(r.options.node.Params)
	} else if own, isRequired := r.options.chainOfDirectory(); isRequired {
		cfg.Genesis = own.Genesis
	}
	entry, err := r.keys.choose(r.keyName)
	if err != nil {
		return nil, err
	}
	if r.key, err = r.keys.open(ctx, entry); err != nil {
		return nil, err
	}
	cfg.Dir = r.outboxDir()
	return client.NewSenderWithSigner(r.node, r.key.signer, cfg)
}

func (r *recorder) showBatch(ctx context.Context, result *job.Result, thing, path string) error {
	answer := recordedBatch{Items: result.Items, New: result.New}
	if result.Receipt == nil {
		return r.showf(answer, "%s has no lines yet\n", r.receipt)
	}
	if r.name == "" && r.rules != nil { // a log has not called prepare
		r.name, _ = r.rules.Organisation(result.Receipt) // "" after an error
	}
	answer.sent = r.newSent(result.Sent)
	answer.Receipt = describeReceipt(ctx, r.node, r.receipt, result.Receipt)
	answer.Receipt.recorded = readableAgain(path)
	if err := r.addProof(ctx, answer.Receipt, result.Receipt); err != nil {
		return err
	}
	return r.show(func(out *printer, b recordedBatch) {
		out.row("transaction", b.ID)
		out.row("from", senderText(result.Transaction.From, b.Organisation))
		out.row(thing+"s", fmt.Sprintf("%d (%d new)", b.Items, b.New))
		out.row("state", b.State)
		printReceiptFile(out, b.Receipt)
		out.printf("\nKeep a copy of %s. The chain has only its root, so nobody can make it again.\n", r.receipt)
	})(answer, nil)
}
