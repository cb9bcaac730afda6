package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/walk"
)

// VerifyOptions say what to compare with a receipt, and which node to ask.
type VerifyOptions struct {
	// Options are what you trust and demand. Leave out File and the answers of a node, which Verify adds.
	record.Options

	Path    string    // of the file, directory or log that must be on record; a pipe works too
	Content io.Reader // if not nil, it is read in place of Path, which then only names it
	Receipt io.Reader // if not nil, it is read in place of the receipt's file

	// Client is a node that you trust, or nil. Its chain must have the receipt's blocks.
	Client *client.Client
	// IfNeeded means that the node is just at hand. Verify then asks it only for Current, or if
	// neither Trust nor Genesis can prove the receipt, and ignores it if it has another chain.
	IfNeeded bool

	// Checkpoints is the directory or URL of a published log, from which Verify takes TLogProof. It needs Policy.
	Checkpoints string

	// Exclude, if not nil, leaves files out of the comparison of a directory with an archive.
	Exclude *record.Patterns

	// LeftOut, if not nil, gets each entry of a directory that is no file or cannot be read.
	LeftOut func(path string, why error)
}

// Verify returns the verdict of lp2pnode verify on a receipt of any kind: that of one record, the
// receipt file of an archive or a log, or the proof of one item. Format is empty for the first kind.
// Of a proof in HTML it takes the receipt, and neither the checker nor the genesis file.
// An RFC 3161 time-stamp carries its receipt, or gets it from Client.
// A folder of RecordOptions.Receipts stands for its newest file.
//
// An error means that an input cannot be read, so there is no verdict. A node that fails is no
// error: the verdict says what is not known without it.
func Verify(ctx context.Context, receiptFile string, o VerifyOptions) (*record.BatchVerdict, error) {
	receiptFile, err := o.chooseFile(receiptFile)
	if err != nil {
		return nil, err
	}
	o.Name = cmp.Or(o.Name, receiptFile)
	readCheckpoints, err := o.openCheckpoints()
	if err != nil {
		return nil, err
	}
	receiptFile, done, err := o.openReceipt(ctx, receiptFile)
	if err != nil {
		return unopened(err)
	}
	defer done()
	allowForGrowth := watchGrowth(receiptFile)
	judge := func(receipt []byte, known record.Options) (record.Verdict, error) {
		if r, err := record.ParseReceipt(receipt); err == nil {
			if o.needsNode(r) {
				o.askNode(ctx, r, &known)
				allowForGrowth(&known)
			}
			readCheckpoints(ctx, r, &known)
		}
		return record.Verify(receipt, known), ctx.Err()
	}
	if o.isTimeStamp(ctx) {
		return o.verifyTimeStamp(ctx, judge)
	}
	format, text, _ := record.Detect(walk.UntilDone(ctx, o.Receipt)) // text repeats the error
	if format != "" {
		return archive.Verify(ctx, receiptFile, o.Path, archive.VerifyOptions{
			Options: o.Options, Text: text, Content: o.Content, VerifyReceipt: judge, LeftOut: o.LeftOut, Exclude: o.Exclude,
		})
	}
	receipt, err := input.ReadAll(text, record.MaxInputBytes)
	switch {
	case errors.Is(err, input.ErrTooLarge):
		return nil, fmt.Errorf("%s is %w", o.Name, err)
	case errors.Is(err, input.ErrEncoding):
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	case err != nil:
		return nil, err
	}
	if err := o.hashFile(ctx, receipt); err != nil {
		return nil, err
	}
	verdict, err := judge(receipt, o.Options)
	if err != nil {
		return nil, err
	}
	return &record.BatchVerdict{Verdict: verdict}, nil
}

// openReceipt sets Receipt, and returns the file that has it, or "". A directory may contain its
// receipt file, which is found by its bytes. So for a directory, a stream is saved first.
func (o *VerifyOptions) openReceipt(ctx context.Context, path string) (file string, done func(), err error) {
	done = func() {}
	if o.Receipt == nil {
		f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(path) })
		if err != nil {
			return "", nil, err
		}
		o.Receipt, done = f, func() { _ = f.Close() } // it was only read
		if info, err := f.Stat(); err == nil && safefile.IsFile(info.Mode()) {
			file = path
		}
	}
	if isProof, err := o.openProof(ctx); err != nil {
		done()
		return "", nil, err
	} else if file != "" && !isProof {
		return file, done, nil
	}
	if info, err := os.Stat(o.Path); err != nil || !info.IsDir() || o.Content != nil {
		return "", done, nil
	}
	saved, err := os.CreateTemp("", "lp2pnode-receipt-*")
	if err != nil {
		return "", done, nil // the verdict then names such a file as new
	}
	defer done()
	remove := func() { _, _ = saved.Close(), os.Remove(saved.Name()) }
	size, err := io.Copy(saved, walk.UntilDone(ctx, o.Receipt))
	if err != nil {
		remove()
		return "", nil, fmt.Errorf("cannot keep a copy of %s: %w", o.Name, err)
	}
	o.Receipt = io.NewSectionReader(saved, 0, size)
	return saved.Name(), remove, nil
}

// hashFile sets File to what the receipt of one record is compared with.
func (o *VerifyOptions) hashFile(ctx context.Context, receipt []byte) error {
	hash := func(content io.Reader) error {
		file, err := record.HashFile(o.Path, content)
		o.File = &file
		return err
	}
	switch info, err := os.Stat(o.Path); {
	case o.Content != nil:
		return walk.Read(ctx, o.Content, hash)
	case o.Path == "":
		return nil
	case err != nil || !info.IsDir():
		return walk.ReadFile(ctx, o.Path, hash)
	}
	if _, err := record.ParseReceipt(receipt); err != nil {
		return nil // the verdict says that it is damaged
	}
	return fmt.Errorf("%s is a directory, but %s is the receipt of one record: pass the recorded file, or the receipt file of the archive", o.Path, o.Name)
}
