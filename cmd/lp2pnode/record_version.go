package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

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
func (r *recorder) recordVersion(ctx context.Context, o job.RecordOptions) error {
	defer r.collectSooner()()
	var changes changeList
	line := r.progress("recording")
	o.Changed = changes.add
	o.LeftOut = func(path string, why error) { line.note(fmt.Sprintf("left out %q: %v", path, why)) }
	o.Warn = func(why error) { line.note("warning: " + oneLine(why)) }
	o.Progress = func(items uint64) {
		if line.out.CanRedraw() && time.Since(line.shown) > progressInterval {
			line.shown = time.Now()
			line.line("read " + count(items, "file"))
		}
	}
	r.wait = true
	result, err := job.Record(ctx, r.node, jobSender{r.sender}, o)
	line.end()
	switch code := jobCode(err); {
	case result != nil && (err == nil || code == job.CodeIncomplete):
		return cmp.Or(r.showVersion(ctx, result, o.Path, &changes), err)
	case code != "":
		return err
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
	return r.show(func(out *printer, b recordedVersion) {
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
	if err := printJSON(&fields, r.withCutOff(answer)); err != nil {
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
