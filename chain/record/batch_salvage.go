package record

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// ErrNotIntact means that a damaged receipt file lacks a part of the proof of a line.
var ErrNotIntact = errors.New("the items, the batch or the receipt of this line are not intact")

// SalvageLine is [BatchReader.Extract] for the damaged receipt file of a log, which it reads twice.
// It needs only the items of the line's batch, that batch and its receipt.
func SalvageLine(file io.ReadSeeker, number uint64) ([]byte, error) {
	p := itemProof{Format: ItemProof}
	b, end, err := findBatch(file, number, &p.Receipt)
	if err != nil {
		return nil, err
	}
	var tree merkle.Builder
	var unended bool // the line is the last item, and has the mark
	err = scanIntact(file, func(r *BatchReader, items uint64, other []byte) {
		if other == nil || other[0] == unendedMark {
			unended = false
		}
		if other != nil || items <= end-b.Lines || items > end {
			return
		}
		if b.After+tree.Size()+1 == number && !r.leaf.IsErased() {
			tree.Track()
			unended = r.marks > 0
			_ = canonical.Unmarshal(r.leaf.appendFields([]byte("{")), &p.Leaf) // or the check fails
		}
		tree.Add(r.hash)
	})
	if err != nil {
		return nil, err
	}
	index, path, _ := tree.Proof() // or the check fails
	for _, hash := range path {
		p.Proof = append(p.Proof, hash)
	}
	p.Index = index
	if _, proved, err := p.check(); err != nil || proved != number {
		return nil, ErrNotIntact
	}
	if unended {
		return nil, fmt.Errorf("%w: %w", ErrNotIntact, unendedError(number))
	}
	return canonical.Marshal(p)
}

// findBatch returns the last batch that has a line and a receipt, and the number of intact items before it.
func findBatch(file io.ReadSeeker, number uint64, receipt *chain.Receipt) (found Batch, end uint64, err error) {
	ends := map[Batch]uint64{}
	err = scanIntact(file, func(_ *BatchReader, items uint64, other []byte) {
		var b Batch
		if other == nil {
			return
		}
		if _, err := canonical.FromJSON(other, &b); err == nil {
			if b.After < number && number-b.After <= b.Lines && b.Lines <= items && len(ends) < maxWaiting {
				ends[b] = items
			}
			return
		}
		for b, at := range ends {
			if at < end || !bytes.Contains(other, []byte(b.Root.String())) {
				continue
			}
			if r, err := ParseReceiptOfAnyVersion(other); err == nil && r.Transaction.Data == b.String() {
				found, end, *receipt = b, at, *r
			}
		}
	})
	if err == nil && end == 0 {
		err = ErrNotIntact
	}
	return found, end, err
}

// scanIntact calls visit for each line of a receipt file, with the number of intact items so far.
// other is the line, unless it is such an item. A line that cannot be read ends the file.
func scanIntact(file io.ReadSeeker, visit func(r *BatchReader, items uint64, other []byte)) error {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	r := newLineScanner(input.NewReader(file))
	var items uint64
	r.onLine = func(end []byte) error { // only the end of an unended line comes here
		visit(r, items, end)
		return nil
	}
	for {
		line, err := r.readLine()
		if errors.Is(err, io.EOF) || errors.As(err, new(*DamageError)) {
			return nil
		} else if err != nil {
			return err
		}
		if string(line) == "{" { // a damaged line must not take the next one with it
			line = r.join(line)
		}
		if r.readCanonicalLeaf(line) || r.readLeaf(line) == nil || r.readErased(line) == nil {
			items, line = items+1, nil
		}
		visit(r, items, line)
	}
}
