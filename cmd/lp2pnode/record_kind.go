package main

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/recordkind"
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

// recordRequest is a command line of record that asks for a new record.
type recordRequest struct {
	job.RecordOptions
	kind    recordkind.Kind
	info    fs.FileInfo // of Path, or nil
	missing error       // why Path has no info
}

// givenOptions returns the flags that decide about the kind of a request, or depend on it.
func (r *recorder) givenOptions(cmd *cobra.Command) recordkind.Option {
	return recordkind.Subject.If(cmd.Flags().Changed("subject")) |
		recordkind.Embed.If(r.embed) |
		recordkind.Again.If(r.again) |
		recordkind.Receipt.If(r.receipt != "") |
		recordkind.Receipts.If(r.batch.receipts != "") |
		recordkind.Lines.If(r.batch.lines) |
		recordkind.Follow.If(r.batch.log.follow) |
		recordkind.Finished.If(r.batch.log.finished) |
		recordkind.Proof.If(cmd.Flags().Changed("proof"))
}

// newRequest finds the kind of a command line, and refuses flags that do not go with it.
func (r *recorder) newRequest(cmd *cobra.Command, args []string) (*recordRequest, error) {
	if _, err := record.CleanSubject(r.subject); err != nil && cmd.Flags().Changed("subject") {
		return nil, usagef("--subject: %w", err)
	}
	if cmd.Flags().Changed("receipts") && r.batch.receipts == "" && len(args) <= 1 {
		return nil, usagef("--receipts is empty: pass the folder for the receipt files")
	}
	q := &recordRequest{
		Text: r.text, Subject: r.subject, Embed: r.embed, Hidden: r.hidden, Again: r.again, AllowEmpty: r.allowEmpty,
		Lines: r.batch.lines, Receipt: r.receipt, Receipts: r.batch.receipts,
	}
	if len(args) > 1 {
		q.Paths = args
	} else if q.Path = first(args); q.Path != "" {
		q.info, q.missing = os.Stat(q.Path)
	}
	if q.Path == "-" && q.missing != nil || q.Path == "" && q.Paths == nil && q.Lines {
		q.Path, q.Stream, q.missing = "", r.in, nil
	}
	var err error
	q.kind, err = recordkind.Of(recordkind.Request{
		Text: q.Text != "", Path: q.Path != "", Paths: q.Paths != nil, Stream: q.Stream != nil,
		Info: q.info, Options: r.givenOptions(cmd),
	})
	if err != nil {
		return nil, q.explain(err)
	}
	if q.kind == recordkind.File && errors.Is(q.missing, fs.ErrNotExist) && !q.Embed {
		return nil, usagef("open %s: %w (to record a text, pass --text %s)", q.Path, errors.Unwrap(q.missing), shellQuote(q.Path))
	}
	return q, nil
}

// explain words a refusal of package recordkind with flags.
func (q *recordRequest) explain(err error) error {
	conflict, isConflict := errors.AsType[*recordkind.ConflictError](err)
	switch {
	case q.Paths != nil && (!isConflict || conflict.Option == recordkind.Subject):
		return usagef("unexpected argument %.60q: --text and --subject do not go with several files (put a value with spaces in quotes)", q.Paths[1])
	case isConflict:
		return q.explainConflict(conflict)
	case errors.Is(err, recordkind.ErrNoReceipt):
		return usagef("--lines needs a file for the lines and their proofs: pass --receipt FILE")
	case errors.Is(err, recordkind.ErrDirectory):
		return usagef("%s is a directory: to record its files, leave out --lines", q.Path)
	case errors.Is(err, recordkind.ErrFollowStream):
		return usagef("--follow needs the path of the log: pass it as FILE")
	case errors.Is(err, recordkind.ErrFollowFinished):
		return usagef("%w: leave out --follow or --finished", err)
	case errors.Is(err, recordkind.ErrNotDirectory) && q.missing != nil:
		return usagef("open %s: %w", q.Path, errors.Unwrap(q.missing))
	case q.Receipts != "" && q.Text == "":
		return usagef("--receipts is for the versions of a directory: pass that directory as FILE")
	case q.Lines:
		return usagef("--lines records FILE or standard input: leave out --text")
	}
	return usagef("want either FILE or --text TEXT; see lp2pnode record --help")
}

// explainConflict names the flag that does not go with the kind, and the way to what the user wanted.
func (q *recordRequest) explainConflict(c *recordkind.ConflictError) error {
	flag := "--" + strings.ToLower(c.Option.String())
	isDir := c.Kind == recordkind.Files && q.Paths == nil
	switch {
	case (c.Option == recordkind.Follow || c.Option == recordkind.Finished) && !q.Lines:
		return usagef("--follow and --finished are for a log: pass --lines too")
	case c.Option == recordkind.Subject && isDir:
		return usagef("--subject is for one file or text, a log or an archive: to make the directory an archive, pass --receipts FOLDER or --receipt FILE")
	case c.Option == recordkind.Proof && isDir:
		return usagef("the proof of a directory is made from its receipt file: pass --receipt FILE too")
	case c.Option == recordkind.Proof:
		return usagef("--proof is for one record, not for %s: leave it out, and make the proof from a receipt with lp2pnode receipt pack", c.Kind)
	case q.Paths != nil && q.Lines:
		return usagef("--lines is for one log, got %d files: to --follow dated files, put their pattern in quotes", len(q.Paths))
	case (c.Option == recordkind.Receipt || c.Option == recordkind.Receipts) && q.Paths != nil:
		return usagef("a receipt is for one file or directory, got %d: pass their directory, or leave out %s", len(q.Paths), flag)
	case c.Option == recordkind.Again:
		return usagef("each new receipt file makes a new record of %s: leave out --again", c.Kind)
	}
	return usagef("%s is not for %s: leave out %[1]s", flag, c.Kind)
}

// checkContinuing refuses what does not go with --resume and --replace, which make no new record.
func (r *recorder) checkContinuing(cmd *cobra.Command, args []string) error {
	given := r.givenOptions(cmd)
	switch {
	case given&recordkind.Proof != 0:
		return usagef("--resume and --replace make no proof: get it later with lp2pnode receipt ID --proof FILE")
	case r.resume != "" && r.replace != "":
		return usagef("--resume and --replace do not go together: leave out one of them")
	case given == 0 && r.text == "" && len(args) <= 1 && first(args) == "" && !cmd.Flags().Changed("receipts"):
		return nil
	case r.resume != "":
		return usagef("--resume makes no new record: leave out FILE and the flags for one, such as --text, --subject and --receipt")
	}
	return usagef("--replace changes only the fee: leave out FILE and the flags for a new record, such as --text, --subject and --receipt")
}
