package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// VerifyOptions are what you trust, and what you demand of a receipt file.
type VerifyOptions struct {
	record.Options // without File

	// Text, if not nil, is read in place of the receipt file.
	Text io.Reader
	// Content, if not nil, is read in place of the file or log, which the path then only names.
	Content io.Reader
	// VerifyReceipt is as in record.BatchOptions.
	VerifyReceipt func(receipt []byte, o record.Options) (record.Verdict, error)
	// Exclude, if not nil, leaves files out of the comparison with a directory, as .lp2pignore does.
	Exclude *record.Patterns
	// LeftOut, if not nil, gets each entry of the directory that is no file or cannot be read.
	LeftOut func(path string, why error)
}

// Verify returns the verdict on the receipt file of an archive, a log or one item. Unless path is
// empty, the directory, file or log there must be on record. An error means that there is no verdict.
// A folder of RecordVersion stands for its newest receipt file.
func Verify(ctx context.Context, receiptFile, path string, o VerifyOptions) (*record.BatchVerdict, error) {
	if o.Text == nil {
		var err error
		if receiptFile, err = Newest(receiptFile); err != nil {
			return nil, err
		}
		f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(receiptFile) })
		if err != nil {
			return nil, err
		}
		defer f.Close()
		o.Text = f
	}
	o.Name = cmp.Or(o.Name, receiptFile)
	batch := record.BatchOptions{Options: o.Options, ContentName: path, VerifyReceipt: o.VerifyReceipt, Exclude: o.Exclude}
	switch info, err := os.Stat(path); {
	case o.Content != nil:
		batch.Content, batch.ContentPath = walk.UntilDone(ctx, o.Content), path
	case path == "":
	case err != nil:
		return nil, err
	case info.IsDir():
		var skipped []string
		batch.Skipped = func() []string { return skipped }
		files, err := openTree(path, receiptFile, o.noteLinks(path, &skipped))
		if err != nil {
			return nil, err
		}
		defer files.close()
		if err := o.applyPatterns(ctx, files); err != nil {
			return nil, err
		}
		batch.Directory, batch.IgnoreFile = files.entries(ctx), files.ignore
	default:
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if path, err = filepath.Abs(path); err != nil {
			return nil, err
		}
		batch.Content, batch.ContentPath = walk.UntilDone(ctx, f), filepath.ToSlash(path)
		batch.Neighbour = func(path string) (record.File, error) { return hashRegular(ctx, filepath.FromSlash(path)) }
	}
	verdict, err := record.VerifyBatch(walk.UntilDone(ctx, o.Text), batch)
	if ctx.Err() != nil { // the directory may have ended early
		return nil, ctx.Err()
	}
	return verdict, err
}

// noteLinks returns LeftOut, which also adds each link and special file of a directory to a list.
func (o *VerifyOptions) noteLinks(dir string, list *[]string) func(path string, why error) {
	leftOut := Options{LeftOut: o.LeftOut}.withDefaults().LeftOut
	return func(path string, why error) {
		if leftOut(path, why); !errors.Is(why, walk.Link) && !errors.Is(why, walk.Special) {
			return
		}
		if inside, err := filepath.Rel(dir, path); err == nil {
			path = inside
		}
		*list = append(*list, filepath.ToSlash(path))
	}
}

// applyPatterns keeps the walk from reading what the comparison with a whole archive leaves out. A file
// with invalid patterns leaves out nothing, and is compared like any other.
func (o *VerifyOptions) applyPatterns(ctx context.Context, files *tree) error {
	var format record.Format
	if format, o.Text, _ = record.Detect(walk.UntilDone(ctx, o.Text)); format != record.Archive { // Text repeats the error
		return nil
	}
	var err error
	if files.ignore, err = files.dir.ReadPatterns(ctx); err != nil && !errors.Is(err, ErrPatterns) {
		return err
	}
	files.dir.Exclude = func(path string) bool { return files.ignore.Match(path) || o.Exclude.Match(path) }
	return nil
}

// hashRegular hashes a file, unless it is a link or a pipe, which is no item.
func hashRegular(ctx context.Context, path string) (file record.File, err error) {
	if info, err := os.Lstat(path); err != nil || !safefile.IsFile(info.Mode()) {
		return file, cmp.Or(err, error(walk.Special))
	}
	err = walk.ReadFile(ctx, path, func(content io.Reader) (err error) {
		file, err = record.HashFile(path, content)
		return err
	})
	return file, err
}
