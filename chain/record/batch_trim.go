package record

import (
	"errors"
	"io"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Trim copies the file of a log up to one of its batches, with the receipts of that part, which may
// stand further down. Call it instead of Next.
func (r *BatchReader) Trim(to io.Writer, last Batch) error {
	w := NewBatchWriter(to, r.open.Format, r.open.From)
	var sealed, proved bool // last
	r.onLine = func(line []byte) error {
		if sealed {
			return nil
		}
		sealed, w.line = slices.Contains(r.waiting, last), append(w.line[:0], line...)
		return w.writeLine()
	}
	r.onReceipt = func(receipt *chain.Receipt) error {
		if !sealed || proved && r.proved != last {
			return nil
		}
		proved = r.proved == last
		return w.AddReceipt(receipt)
	}
	for r.mayBeCut = true; ; {
		l, err := r.Next()
		switch {
		case errors.Is(err, io.EOF) && !proved:
			return errors.New("the log has no receipt of that batch")
		case errors.Is(err, io.EOF):
			return w.Flush()
		case err == nil && !sealed:
			w.line, _ = l.appendMarked(w.line[:0])
			err = w.writeLine()
		}
		if err != nil {
			return err
		}
	}
}
