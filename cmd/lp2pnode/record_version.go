package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// recordArgs accepts any number of files, but not the value of a flag like --wait false.
func recordArgs(cmd *cobra.Command, args []string) error {
	for i, arg := range args {
		_, notBool := input.Bool(arg)
		if _, missing := os.Stat(arg); i > 0 && notBool == nil && missing != nil {
			return unexpectedArg(cmd, arg)
		}
	}
	return nil
}

// dispatch runs the command for its arguments.
func (r *recorder) dispatch(ctx context.Context, cmd *cobra.Command, args []string) error {
	if err := r.checkSubject(cmd, first(args)); err != nil {
		return err
	}
	if cmd.Flags().Changed("proof") && (len(args) > 1 || cmd.Flags().Changed("receipts")) {
		return usagef("--proof is for one record: leave it out, and make the proof from a receipt with lp2pnode receipt pack")
	}
	if err := r.checkProof(ctx, cmd, first(args)); err != nil {
		return err
	}
	switch {
	case len(args) > 1:
		return r.recordSeveral(ctx, args)
	case cmd.Flags().Changed("receipts"):
		return r.recordVersion(ctx, first(args))
	}
	return r.run(ctx, first(args))
}

// recordSeveral gives each file its own record, as for a directory.
func (r *recorder) recordSeveral(ctx context.Context, paths []string) error {
	switch {
	case r.receipt+r.batch.receipts != "":
		return usagef("a receipt is for one file or directory, got %d: pass their directory, or leave out --receipt and --receipts", len(paths))
	case r.text+r.subject+r.resume+r.replace != "" || r.batch != batchFlags{}:
		return usagef("unexpected argument %.60q: --text, --subject, --lines, --resume and --replace do not go with several files (put a value with spaces in quotes)", paths[1])
	}
	r.once = !r.again
	return r.recordDirectory(ctx, job.RecordOptions{Paths: paths, Embed: r.embed, Hidden: r.hidden, Again: r.again})
}

// recordedVersion is the JSON of record --receipts. It also has the field changes.
type recordedVersion struct {
	recordedBatch
	Recorded bool   `json:"recorded"` // the command has made a new version
	Added    uint64 `json:"added"`
	Changed  uint64 `json:"changed"`
	Deleted  uint64 `json:"deleted"`
}

var changeWords = map[record.Change]record.Change{record.Added: "added", record.Changed: "changed", record.Missing: "deleted"}

// changeList keeps the changes until the version is recorded. All of a million files may change, so it
// has a few bytes for each beside the path.
type changeList struct{ bytes.Buffer }

func (l *changeList) add(d record.Difference) {
	fmt.Fprintf(l, "%s %s\x00", changeWords[d.Change], d.Path)
}

func (l *changeList) all(yield func(change, path string) bool) {
	for one := range bytes.SplitSeq(l.Bytes(), []byte{0}) {
		if change, path, ok := bytes.Cut(one, []byte(" ")); ok && !yield(string(change), string(path)) {
			return
		}
	}
}

// recordVersion is record DIR --receipts FOLDER.
func (r *recorder) recordVersion(ctx context.Context, dir string) error {
	switch {
	case r.batch.receipts == "":
		return usagef("--receipts is empty: pass the folder for the receipt files")
	case r.text+r.replace+r.resume+r.receipt != "" || r.embed || r.again || r.batch != batchFlags{receipts: r.batch.receipts}:
		return usagef("--receipts is for the versions of a directory: leave out --receipt, --lines, --text, --embed, --again, --replace and --resume")
	case dir == "":
		return usagef("--receipts needs the directory to record; see lp2pnode record --help")
	}
	defer r.collectSooner()()
	var changes changeList
	line := r.progress("recording")
	o := job.RecordOptions{Path: dir, Receipts: r.batch.receipts, Subject: r.subject, Changed: changes.add}
	o.LeftOut = func(path string, why error) { line.note(fmt.Sprintf("left out %q: %v", path, why)) }
	o.Progress = func(items uint64) {
		if line.width > 0 && time.Since(line.shown) > progressInterval {
			line.shown = time.Now()
			line.line("read " + count(items, "file"))
		}
	}
	r.once, r.wait = true, true
	result, err := job.Record(ctx, r.node, jobSender{r.sender}, o)
	line.end()
	switch code := jobCode(err); {
	case result != nil && (err == nil || code == job.CodeIncomplete):
		return cmp.Or(r.showVersion(ctx, result, dir, &changes), err)
	case code != "":
		return explainJob(err)
	case result != nil:
		line.note(result.Version.File + " has no receipt yet. To get it, repeat the command.")
	}
	return r.explainBalance(ctx, err)
}

func (r *recorder) showVersion(ctx context.Context, result *job.Result, dir string, changes *changeList) error {
	v := result.Version
	answer := recordedVersion{recordedBatch{sent: r.newSent(result.Sent), Items: v.Items, New: v.New}, v.File != v.Earlier, v.Added, v.Changed, v.Deleted}
	answer.Receipt = describeReceipt(ctx, r.node, v.File, result.Receipt)
	answer.Receipt.recorded = dir
	if r.json {
		return r.printChangesJSON(answer, changes)
	}
	if !answer.Recorded {
		return r.showf(answer, "nothing has changed since %s (%s)\n", v.File, count(v.Items, "file"))
	}
	list := bufio.NewWriter(r.out)
	for change, path := range changes.all {
		if quoted := strconv.Quote(path); quoted != `"`+path+`"` {
			path = quoted
		}
		fmt.Fprintf(list, "%-8s %s\n", change, path)
	}
	if err := list.Flush(); err != nil {
		return err
	}
	return show(r.cli, func(out *printer, b recordedVersion) {
		if changes.Len() > 0 {
			out.printf("\n")
		}
		out.row("transaction", b.ID)
		out.row("from", senderText(result.Transaction.From, b.Organisation))
		out.row("files", fmt.Sprintf("%d (%d added, %d changed, %d deleted)", b.Items, b.Added, b.Changed, b.Deleted))
		out.row("state", b.State)
		printReceiptFile(out, b.Receipt)
		out.printf("\nKeep a copy of %s. The chain has only the roots, so nobody can make its files again.\n", r.batch.receipts)
	})(answer, nil)
}

func (r *recorder) printChangesJSON(answer recordedVersion, changes *changeList) error {
	var fields bytes.Buffer
	if err := printJSON(&fields, answer); err != nil {
		return err
	}
	out := bufio.NewWriter(r.out)
	fmt.Fprintf(out, "%s,\n  \"changes\": [", bytes.TrimSuffix(fields.Bytes(), []byte("\n}\n")))
	separator := "\n"
	for change, path := range changes.all {
		raw, err := json.Marshal(record.Difference{Change: record.Change(change), Path: path})
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s    %s", separator, raw)
		separator = ",\n"
	}
	fmt.Fprint(out, "\n  ]\n}\n")
	return out.Flush()
}
