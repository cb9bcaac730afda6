package record

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// itemProof is the receipt of one item (protocol §9.3).
type itemProof struct {
	Format  Format        `json:"format"`
	Index   uint64        `json:"index"`
	Leaf    leafFields    `json:"leaf"`
	Proof   []chain.Hash  `json:"proof"`
	Receipt chain.Receipt `json:"receipt"`
}

// check returns the leaf and its number in the archive or log, if the record of the receipt has it.
func (p *itemProof) check() (l Leaf, number uint64, err error) {
	if p.Format != ItemProof || p.Leaf.Check != nil || p.Leaf.Again != nil {
		return l, 0, fmt.Errorf("want the format %s, and a leaf without check and again", ItemProof)
	}
	if l, err = p.Leaf.leaf(); err != nil {
		return l, 0, fmt.Errorf("the leaf: %w", err)
	}
	b, err := ParseBatch(p.Receipt.Transaction.Data)
	if err != nil || (b.Files > 0) != (l.Path != "") {
		return l, 0, errors.New("the transaction records no batch of such items")
	}
	path := make([]merkle.Hash, len(p.Proof))
	for i, hash := range p.Proof {
		path[i] = hash
	}
	if merkle.Verify(l.appendFields([]byte("{")), p.Index, b.Files+b.Lines, path, b.Root) != nil {
		return l, 0, errors.New("the item is not in the batch on record")
	}
	return l, b.After + p.Index + 1, nil
}

// Extract reads the whole file, and returns the proof of the item with a number from 1. Call it
// instead of Next. It refuses a line that has no end, because that line may still go on.
func (r *BatchReader) Extract(number uint64) ([]byte, error) {
	p := itemProof{Format: ItemProof}
	var found, sealed bool
	var root chain.Hash
	r.onBatch = func() error {
		if !found || sealed {
			return nil
		}
		index, path, err := r.open.tree.Proof()
		for _, hash := range path {
			p.Proof = append(p.Proof, hash)
		}
		p.Index, root, sealed = index, r.open.tree.Root(), true
		return err
	}
	r.onReceipt = func(receipt *chain.Receipt) error {
		if sealed && r.proved.Root == root {
			p.Receipt = *receipt
		}
		return nil
	}
	for r.mayBeCut = r.open.Format == Log; r.items() <= number; {
		l, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if !l.IsErased() && r.items() == number { // the last leaf of a line counts
			p, found, sealed = itemProof{Format: ItemProof}, true, false
			r.open.tree.Track()
			if err := canonical.Unmarshal(l.appendFields([]byte("{")), &p.Leaf); err != nil {
				return nil, err
			}
		}
	}
	switch err := r.finish(); {
	case err != nil:
		return nil, err
	case !found:
		return nil, fmt.Errorf("item %d does not exist, or is erased", number)
	case r.items() == number && r.last.Unended:
		return nil, unendedError(number)
	case p.Receipt.Transaction.Data == "":
		return nil, errors.New("the batch of this item has no receipt yet: try again after the next blocks, or continue the log")
	}
	return canonical.Marshal(p)
}

func unendedError(number uint64) error {
	return fmt.Errorf("line %d has no line end, so it may still go on: end the line, record the log again, and then extract it", number)
}

// Erase copies the whole file, with only the hashes of the items that have these numbers from 1.
// Call it instead of Next.
func (r *BatchReader) Erase(to io.Writer, numbers ...uint64) error {
	numbers = slices.Sorted(slices.Values(numbers))
	w := NewBatchWriter(to, r.open.Format, r.open.From)
	r.onLine = func(line []byte) error {
		w.line = append(w.line[:0], line...)
		return w.writeLine()
	}
	for {
		l, err := r.Next()
		if errors.Is(err, io.EOF) {
			return errors.Join(r.finish(), w.Flush())
		} else if err != nil {
			return err
		}
		if _, chosen := slices.BinarySearch(numbers, r.items()); chosen {
			l = &Leaf{erased: r.hash, Unended: l.Unended, again: l.again}
		}
		w.line, _ = l.appendMarked(w.line[:0])
		if err := w.writeLine(); err != nil {
			return err
		}
	}
}
