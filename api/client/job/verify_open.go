package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/prooffile"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// openedReceipt is the receipt that Verify reads.
type openedReceipt struct {
	receiptfile.File
	path  string // of a regular file that has Body, or ""
	close func()
}

// openReceipt opens Receipt, or else the file at a path. The caller closes the result.
func (o *VerifyOptions) openReceipt(ctx context.Context, path string) (_ *openedReceipt, err error) {
	r, source := &openedReceipt{close: func() {}}, o.Receipt
	if source == nil {
		f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(path) })
		if err != nil {
			return nil, err
		}
		source, r.close = f, func() { _ = f.Close() } // it was only read
		if info, err := f.Stat(); err == nil && safefile.IsFile(info.Mode()) {
			r.path = path
		}
	}
	if r.File, err = receiptfile.Read(walk.UntilDone(ctx, source)); err != nil {
		r.close()
		return nil, o.unreadable(err)
	}
	if r.InHTML {
		r.path = ""
	}
	if info, err := os.Stat(o.Path); r.path == "" && err == nil && info.IsDir() && o.Content == nil {
		if err := r.save(); err != nil {
			return nil, fmt.Errorf("cannot keep a copy of %s: %w", o.Name, err)
		}
	}
	return r, nil
}

// save moves Body into a temporary file. A directory may contain its own receipt file, which is found
// by its bytes. After an error, r is closed.
func (r *openedReceipt) save() error {
	saved, err := os.CreateTemp("", "lp2pnode-receipt-*")
	if err != nil {
		return nil // the verdict then names such a file as new
	}
	size, err := io.Copy(saved, r.Body)
	r.close()
	r.Body, r.path = io.NewSectionReader(saved, 0, size), saved.Name()
	if r.close = func() { _, _ = saved.Close(), os.Remove(saved.Name()) }; err != nil {
		r.close()
	}
	return err
}

// unreadable adds the name of the receipt to an error about its content.
func (o *VerifyOptions) unreadable(err error) error {
	switch {
	case errors.Is(err, input.ErrTooLarge):
		return fmt.Errorf("%s is %w", o.Name, err)
	case errors.As(err, new(*receiptfile.UnsupportedError)):
		return fmt.Errorf("cannot check %s: %w", o.Name, err)
	}
	return err
}

// unopened returns the verdict on a damaged proof, or else the error.
func unopened(err error) (*record.BatchVerdict, error) {
	if !errors.Is(err, prooffile.ErrDamaged) {
		return nil, err
	}
	return &record.BatchVerdict{
		Result: record.NotValid, Code: record.CodeDamaged, Summary: "the proof was cut off or changed",
		Basis: fmt.Sprintf("The reason: %v. Ask for another copy.", err),
	}, nil
}
