package record

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// BatchWriter writes the receipt file of an archive or a log (protocol §9.2). It buffers, so call
// Flush. After a write has failed, all later ones fail. Package api/client/archive is easier to use.
type BatchWriter struct {
	open openBatch
	to   *bufio.Writer
	line []byte
}

// NewBatchWriter begins a receipt file whose batches from will sign. The format is Archive or Log.
func NewBatchWriter(to io.Writer, format Format, from chain.Address) *BatchWriter {
	w := continueFile(to, openBatch{fileHeader: fileHeader{format, from}})
	w.line, _ = canonical.Marshal(w.open.fileHeader) // both fields are ASCII
	_ = w.writeLine()                                // into the buffer
	return w
}

func continueFile(to io.Writer, open openBatch) *BatchWriter {
	return &BatchWriter{open: open, to: bufio.NewWriterSize(to, 256<<10)}
}

func (w *BatchWriter) writeLine() (err error) {
	if w.line = append(w.line, '\n'); len(w.line) > w.to.Available() {
		err = w.to.Flush() // so that the file ends with a whole line
	}
	if err == nil {
		_, err = w.to.Write(w.line)
	}
	return err
}

// Add writes a leaf. The paths of an archive must come in the order of their bytes.
func (w *BatchWriter) Add(l *Leaf) error {
	if l.Path != "" {
		if err := checkPath(l.Path); err != nil {
			return err
		}
	}
	if len(l.Line) > MaxLineBytes {
		return fmt.Errorf("want a line of at most %d bytes, got %d", MaxLineBytes, len(l.Line))
	}
	if err := w.open.check(l); err != nil {
		return err
	}
	var hash chain.Hash
	w.line, hash = l.appendMarked(w.line[:0])
	w.open.tree.Add(hash)
	return w.writeLine()
}

// AddAgain writes the last line of a log once more, because it was unended and has gone on. l must
// extend that line, which must be in a batch and must not be line 1.
func (w *BatchWriter) AddAgain(l *Leaf) error {
	again := *l
	again.again = true
	return w.Add(&again)
}

// EndLine notes that the last line of a log, which was unended, has got its end and no more text.
func (w *BatchWriter) EndLine() error {
	w.line = append(w.line[:0], unendedMark)
	return w.writeLine()
}

// Open returns the number of leaves that are in no batch yet.
func (w *BatchWriter) Open() uint64 { return w.open.tree.Size() }

// Seal writes the batch of the open leaves. The file must be on the disk before you send the batch.
func (w *BatchWriter) Seal() (Batch, error) {
	if w.Open() == 0 {
		return Batch{}, errors.New("a batch needs an item")
	}
	b := w.open.seal()
	w.line = append(w.line[:0], b.String()...)
	return b, w.writeLine()
}

// AddReceipt writes the receipt of the oldest batch that has none.
func (w *BatchWriter) AddReceipt(r *chain.Receipt) error {
	w.line = append(w.line[:0], r.Canonical()...)
	return w.writeLine()
}

// Flush writes what is buffered.
func (w *BatchWriter) Flush() error { return w.to.Flush() }
