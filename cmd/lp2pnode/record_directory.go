package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/lp2pnode/internal/walk"
)

// maxChunkBytes bounds the records of a directory that are in memory at a time.
const maxChunkBytes = 16 << 20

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

	recorded, pending int
	skipped, failed   int // left out by rule, or after an error

	revoked revokedRecords // they count as failed, and get no line each
}

// recordDirectory records the files of a directory, and names the other entries.
func (r *recorder) recordDirectory(ctx context.Context, path string) error {
	dir, err := walk.Open(path)
	if err != nil {
		return asUsage(err)
	}
	defer dir.Close()
	entries, err := dir.List(ctx, r.hidden || !r.embed)
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return usagef("%s has no files", path)
	}
	if err := r.prepare(ctx, &chain.Transaction{}); err != nil {
		return err
	}
	if len(entries) >= manyFiles && !r.embed {
		r.progress("").note(fmt.Sprintf("Each of the %d files gets or keeps a record with a public name. To make one record for all files, pass --receipt FILE.", len(entries)))
	}
	r.once, r.planned = !r.again, len(entries)
	report := &directoryReport{line: r.progress("reading"), listed: []recordedFile{}}
	if r.again {
		report.resume = r.resumeCommand("all")
	}
	next := 0
	for next < len(entries) && err == nil {
		var files []string
		var txs []chain.Transaction
		for size := 0; next < len(entries) && size < maxChunkBytes && ctx.Err() == nil; next++ {
			report.line.show(uint64(next), uint64(len(entries)))
			file := filepath.Join(path, entries[next].Path)
			if data, err := r.readEntry(ctx, dir, entries[next]); err == nil {
				files, txs, size = append(files, file), append(txs, chain.Transaction{Data: data}), size+len(data)
			} else if ctx.Err() == nil || r.again {
				report.leaveOut(file, err)
			}
		}
		if err = ctx.Err(); err == nil || r.again { // after an interrupt, this only names the files
			err = r.recordChunk(ctx, report, files, txs)
		}
	}
	for ; r.again && next < len(entries); next++ {
		report.leaveOut(filepath.Join(path, entries[next].Path), cmp.Or(entries[next].Err, errors.New("the command ended before it")))
	}
	report.line.end()
	err = cmp.Or(err, show(r.cli, printRecorded)(report.listed, nil))
	return cmp.Or(err, report.summarize(path, len(entries)))
}

// readEntry returns the record of an entry, or why it is left out.
func (r *recorder) readEntry(ctx context.Context, dir *walk.Dir, e walk.Entry) (data string, err error) {
	if e.Err != nil {
		return "", e.Err
	}
	err = dir.Read(ctx, e.Path, func(content io.Reader) (err error) {
		data, err = encodeFile(filepath.Base(e.Path), content, r.embed)
		return err
	})
	if limit := r.rules.Params.MaxDataBytes; err == nil && uint64(len(data)) > limit { // it would only fill the chunk
		err = r.explainSize("it", chain.Invalid(chain.RuleData, fmt.Sprintf("at most %d bytes", limit), len(data)))
	}
	return data, err
}

// recordChunk sends the records of files. It returns an error if the command cannot go on.
func (r *recorder) recordChunk(ctx context.Context, report *directoryReport, files []string, txs []chain.Transaction) (err error) {
	for i, result := range r.sendAll(ctx, txs...) {
		switch result.State {
		case client.SendRefused:
			report.leaveOut(files[i], r.explainSize("it", result.Err))
			continue
		case client.SendUnknown:
			if r.again {
				report.line.note(fmt.Sprintf("not known yet %q: transaction %s", files[i], result.Transaction.ID()))
			}
			err = cmp.Or(err, result.Err)
			continue
		case client.SendPending:
			report.pending++
			err = cmp.Or(err, result.Err)
		case client.SendRecorded:
			report.recorded++
		}
		report.listed = append(report.listed, recordedFile{files[i], result.Transaction.ID(), result.State, result.Reused})
	}
	return cmp.Or(ctx.Err(), err)
}

func (d *directoryReport) leaveOut(path string, why error) {
	if errors.As(why, new(walk.Skipped)) {
		d.skipped++
	} else {
		d.failed++
	}
	if d.revoked.add(why) {
		return
	}
	if errors.Is(why, walk.Hidden) {
		why = fmt.Errorf("%w (to publish it, pass --hidden)", why)
	}
	d.line.note(fmt.Sprintf("left out %q: %v", path, why))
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

// summarize prints the counts, and returns an error if a file could not be recorded.
func (d *directoryReport) summarize(path string, entries int) error {
	for _, f := range d.listed {
		if f.State == client.SendPending && d.recorded > 0 {
			d.line.note(fmt.Sprintf("pending %q", f.File))
		}
	}
	unknown := entries - len(d.listed) - d.skipped - d.failed
	d.line.note(fmt.Sprintf("%d recorded, %d pending, %d left out", d.recorded, d.pending, d.skipped+d.failed))
	if reused := d.sentBefore(); reused > 0 && d.revoked.n == 0 {
		d.line.note(fmt.Sprintf("Your key has sent %s before. Pass --again only if you want every file recorded once more.", count(reused, "file")))
	}
	switch {
	case d.resume != "" && unknown+d.pending+d.failed > 0:
		d.line.note("Do not repeat the command: with --again it doubles records, and without it reports the earlier ones.")
		if open := unknown + d.pending; open > 0 {
			d.line.note(fmt.Sprintf("To finish %s, run %s", count(open, "open record"), d.resume))
		}
		if d.failed > 0 && d.revoked.n == 0 {
			d.line.note("For each file that is left out, run lp2pnode record FILE --again.")
		}
	case unknown > 0:
		d.line.note(fmt.Sprintf("The outcome of %s is not known yet. To continue, repeat the command.", count(unknown, "other file")))
	case d.pending > 0:
		d.line.note("Pending files are not recorded yet. To make sure, repeat the command with --wait.")
	}
	switch {
	case d.revoked.n > 0:
		return d.revoked.err("file")
	case d.failed > 0:
		return fmt.Errorf("%s of %s could not be recorded: see the lines that begin with \"left out\"", count(d.failed, "file"), path)
	case d.skipped == entries:
		return usagef("%s has no files to record", path)
	}
	return nil
}

func printRecorded(out *printer, done []recordedFile) {
	for _, f := range done {
		out.row(f.ID, f.File)
	}
}
