package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// maxChunkBytes bounds the records of a directory that are in memory at a time.
const maxChunkBytes = 16 << 20

// directory is a job that gives each file of a directory its own record.
type directory struct {
	*recording
	name    string // of all that it records, for messages
	dirs    []*walk.Dir
	rules   *chain.Rules
	entries []entry
	ignored walk.IgnoreCheck
	next    int // the entry that is read next

	result Result
	failed int // entries that are left out after an error, and not by rule
}

// entry is a file of a directory, or one that the caller has named.
type entry struct {
	walk.Entry
	dir *walk.Dir // nil for a named file
}

func (e entry) path() string {
	if e.dir == nil {
		return e.Path
	}
	return filepath.Join(e.dir.Name(), e.Path)
}

// recordDirectory records the files of a directory or of Paths, and reports the other entries.
func (r *recording) recordDirectory(ctx context.Context) (_ *Result, err error) {
	d := &directory{recording: r, name: cmp.Or(r.Path, "the given paths")}
	defer func() {
		for _, dir := range d.dirs {
			_ = dir.Close() // it was only read
		}
	}()
	if err := d.list(ctx); err != nil {
		return nil, err
	}
	for d.next < len(d.entries) && err == nil {
		chunk := d.readChunk(ctx)
		if err = ctx.Err(); err == nil || r.Again { // after an interrupt, this only reports the files
			err = d.sendChunk(ctx, chunk)
		}
	}
	if r.Again { // a repetition would double the others, so the caller needs these names
		for _, e := range d.entries[d.next:] {
			d.leaveOut(e.path(), cmp.Or(e.Err, errors.New("the job ended before it")))
		}
	}
	switch {
	case err != nil:
	case d.failed == 1:
		err = errorf(CodeIncomplete, "1 file of %s could not be recorded", d.name)
	case d.failed > 1:
		err = errorf(CodeIncomplete, "%d files of %s could not be recorded", d.failed, d.name)
	case d.result.Items == 0:
		err = errorf(CodeEmpty, "%s has no files to record", cmp.Or(r.Path, "the list of paths"))
	}
	return &d.result, err
}

// list finds the entries, and checks that the key may record them.
func (d *directory) list(ctx context.Context) (err error) {
	paths := d.Paths
	if d.Path != "" {
		paths = []string{d.Path}
	}
	for _, path := range paths {
		if err := d.add(ctx, path); err != nil {
			return err
		}
	}
	if err := d.refuseMisses(&d.ignored); err != nil {
		return err
	}
	if len(d.entries) == 0 {
		return errorf(CodeEmpty, "%s has no files", cmp.Or(d.Path, "the list of paths"))
	}
	if err := d.checkWriter(ctx); err != nil {
		return err
	}
	if d.rules, err = d.sender.Rules(ctx); err == nil && d.Listed != nil {
		d.Listed(len(d.entries))
	}
	return err
}

// add lists a directory, or takes a file. A named path may be a link, or hidden.
func (d *directory) add(ctx context.Context, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return withCode(CodeUnreadable, &fs.PathError{Op: "open", Path: path, Err: errors.Unwrap(err)})
	}
	if !info.IsDir() {
		e := walk.Entry{Path: path}
		if !safefile.IsFile(info.Mode()) {
			e.Err = walk.Special
		} else if !utf8.ValidString(filepath.Base(path)) {
			e.Err = walk.ErrName
		} else {
			d.ignored.Named(path, d.wantsNamedPath())
		}
		d.entries = append(d.entries, entry{Entry: e})
		return nil
	}
	dir, err := walk.Open(path)
	if err != nil {
		return withCode(CodeUnreadable, err)
	}
	dir.MaxDepth, d.dirs = walk.MaxDepth, append(d.dirs, dir)
	_, err = dir.Obey(ctx, &d.ignored, d.wantsNamedPath())
	if errors.Is(err, walk.ErrPatterns) {
		return withCode(CodeOptions, err)
	} else if err != nil {
		return withCode(CodeUnreadable, err)
	}
	dir.ExcludeOwnList()
	listed, err := dir.List(ctx, d.Hidden || !d.Embed)
	for _, e := range listed {
		d.entries = append(d.entries, entry{e, dir})
	}
	return err
}

// readChunk returns the records of the next entries.
func (d *directory) readChunk(ctx context.Context) (chunk []*item) {
	for size := 0; d.next < len(d.entries) && size < maxChunkBytes && ctx.Err() == nil; d.next++ {
		if d.Progress != nil {
			d.Progress(uint64(d.next))
		}
		path := d.entries[d.next].path()
		if data, err := d.readEntry(ctx, d.entries[d.next]); err == nil {
			chunk, size = append(chunk, &item{path: path, data: data}), size+len(data)
		} else if ctx.Err() == nil || d.Again {
			d.leaveOut(path, err)
		}
	}
	return chunk
}

// readEntry returns the record of an entry, or why it is left out.
func (d *directory) readEntry(ctx context.Context, e entry) (string, error) {
	if e.Err != nil {
		return "", withCode(CodeUnreadable, asSkipped(e.Err))
	}
	file, err := d.readFile(e.Path, func(read func(io.Reader) error) error {
		if e.dir == nil {
			return walk.ReadFile(ctx, e.Path, read)
		}
		return asSkipped(e.dir.Read(ctx, e.Path, read))
	})
	if err != nil {
		return "", err
	}
	data, err := file.Encode()
	if limit := d.rules.Params.MaxDataBytes; err == nil && uint64(len(data)) > limit { // it would only fill the chunk
		err = d.explainSize(ctx, "it", chain.Invalid(chain.RuleData, fmt.Sprintf("at most %d bytes", limit), len(data)))
	}
	return data, err
}

// asSkipped gives a code to the reasons for which an entry is left out by rule.
func asSkipped(why error) error {
	switch {
	case errors.Is(why, walk.Hidden):
		return withCode(CodeHidden, why)
	case errors.As(why, new(walk.Skipped)):
		return withCode(CodeSkipped, why)
	}
	return why
}

// sendChunk sends the records of files. It returns an error if the job cannot go on.
func (d *directory) sendChunk(ctx context.Context, chunk []*item) error {
	txs := make([]chain.Transaction, len(chunk))
	for i, it := range chunk {
		txs[i].Data = it.data
	}
	results, err := d.sender.Send(ctx, client.SendOptions{Once: d.once()}, txs...)
	if len(results) > 0 {
		err = nil // each has its own
	}
	for i, sent := range results {
		code := client.CodeOf(sent.Err)
		isKeyHeldUp := code == client.CodeReleasesPayments || code == client.CodeReserved // Every further file would be refused too.
		if sent.State == client.SendRefused && isKeyHeldUp {
			err = cmp.Or(err, sent.Err)
			continue
		}
		if sent.State == client.SendRefused {
			d.leaveOut(chunk[i].path, d.explainSize(ctx, "it", sent.Err))
			continue
		}
		err = cmp.Or(err, sent.Err)
		d.count(sent)
		if d.Sent != nil {
			d.Sent(chunk[i].path, sent)
		}
	}
	return cmp.Or(ctx.Err(), err)
}

func (d *directory) count(sent client.Sent) {
	if sent.State == client.SendUnknown {
		return
	}
	d.result.Items++
	if !sent.Reused {
		d.result.New++
	}
}

func (d *directory) leaveOut(path string, why error) {
	if !errors.As(why, new(walk.Skipped)) {
		d.failed++
	}
	if d.LeftOut != nil {
		d.LeftOut(path, why)
	}
}
