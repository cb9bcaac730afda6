package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
)

// manyFiles is the size of a directory from which the command suggests an archive.
const manyFiles = 1000

// recordedFile is the JSON of a file of a directory that is recorded or pending.
type recordedFile struct {
	File   string           `json:"file"`
	ID     chain.Hash       `json:"id"` // of the transaction
	State  client.SendState `json:"state"`
	Reused bool             `json:"reused,omitempty"`
}

// directoryReport is what became of the entries of a directory.
type directoryReport struct {
	line   *progress
	listed []recordedFile
	resume string // with --again, the command that continues the signed records
	single string // with --again, the command that records one file

	recorded, pending int
	skipped, failed   int // left out by rule, or after an error

	revoked revokedRecords // they count as failed, and get no line each
}

// recordDirectory records the files of a directory, and names the other entries.
func (r *recorder) recordDirectory(ctx context.Context, o job.RecordOptions) error {
	report := &directoryReport{line: r.progress("reading"), listed: []recordedFile{}}
	o.Listed = func(entries int) {
		r.planned = entries
		if entries >= manyFiles && !r.embed {
			flag := "--receipt FILE"
			if r.again {
				flag += " in place of --again"
			}
			report.line.note(fmt.Sprintf("Each of the %d files gets or keeps a record with a public name. To make one record for all files, pass %s.", entries, flag))
		}
		if r.again {
			report.resume = r.resumeCommand("all")
			report.single = fmt.Sprintf("lp2pnode record FILE --again --key %s%s", r.key.Address(), r.nodeFlags())
		}
	}
	o.Progress = func(read uint64) { report.line.show(read, uint64(r.planned)) }
	o.Warn = func(why error) { report.line.note("warning: " + oneLine(why)) }
	o.LeftOut, o.Sent = report.leaveOut, report.add
	result, err := job.Record(ctx, r.node, jobSender{r.sender}, o)
	report.line.end()
	isKeyHeldUp := client.CodeOf(err) == client.CodeReleasesPayments || client.CodeOf(err) == client.CodeReserved
	isAllRefused := isKeyHeldUp && len(report.listed) == 0
	if result == nil || isAllRefused {
		return err
	}
	shown := r.show(printRecorded)(report.listed, nil)
	report.summarize(r.planned, isInterrupt(ctx, err))
	if jobCode(err) == job.CodeIncomplete {
		err = cmp.Or(report.revoked.err("file"), fmt.Errorf("%w: see the lines that begin with \"left out\"", err))
	}
	return cmp.Or(err, shown)
}

// add notes a file that is not left out.
func (d *directoryReport) add(path string, result client.Sent) {
	switch result.State {
	case client.SendUnknown:
		if d.resume != "" {
			d.line.note(fmt.Sprintf("not known yet %q: transaction %s", path, result.Transaction.ID()))
		}
		return
	case client.SendPending:
		d.pending++
	case client.SendRecorded:
		d.recorded++
	}
	d.listed = append(d.listed, recordedFile{path, result.Transaction.ID(), result.State, result.Reused})
}

func (d *directoryReport) leaveOut(path string, why error) {
	if code := jobCode(why); code == job.CodeSkipped || code == job.CodeHidden {
		d.skipped++
	} else {
		d.failed++
	}
	if !d.revoked.add(why) {
		d.line.note(fmt.Sprintf("left out %q: %s", path, withHint(why)))
	}
}

// sentBefore counts the files whose records are from earlier commands. Others are reused because
// the directory has them twice.
func (d *directoryReport) sentBefore() (n int) {
	fresh := map[chain.Hash]bool{}
	for _, f := range d.listed {
		if !f.Reused {
			fresh[f.ID] = true
		} else if !fresh[f.ID] {
			n++
		}
	}
	return n
}

// summarize prints the counts, and what is left to do.
func (d *directoryReport) summarize(entries int, isInterrupted bool) {
	for _, f := range d.listed {
		if f.State == client.SendPending && d.recorded > 0 {
			d.line.note(fmt.Sprintf("pending %q", f.File))
		}
	}
	unknown := entries - len(d.listed) - d.skipped - d.failed
	d.line.note(fmt.Sprintf("%d recorded, %d pending, %d left out", d.recorded, d.pending, d.skipped+d.failed))
	if reused := d.sentBefore(); reused > 0 && d.revoked.n == 0 && !isInterrupted {
		d.line.note(fmt.Sprintf("Your key has sent %s before. Pass --again only if you want every file recorded once more.", count(reused, "file")))
	}
	switch {
	case d.resume != "" && unknown+d.pending+d.failed > 0:
		d.line.note("Do not repeat the command: with --again it doubles records, and without it reports the earlier ones.")
		if open := unknown + d.pending; open > 0 {
			d.line.note(fmt.Sprintf("To finish %s, run %s", count(open, "open record"), d.resume))
		}
		if d.failed > 0 && d.revoked.n == 0 {
			d.line.note("For each file that is left out, run " + d.single)
		}
	case isInterrupted:
		d.line.note(interruptedRepeatText)
	case unknown > 0:
		d.line.note(fmt.Sprintf("The outcome of %s is not known yet. To continue, repeat the command.", count(unknown, "other file")))
	case d.pending > 0:
		d.line.note("Pending files are not recorded yet. To make sure, repeat the command with --wait.")
	}
}

func printRecorded(out *printer, done []recordedFile) {
	for _, f := range done {
		out.row(f.ID, whole(f.File))
	}
}
