package record

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// A program may stop in the middle of a line, and go on with that line later (protocol §9.2).

// unendedMark stands before an unended item: once, or twice after a last CR. Alone in a line, it says
// that the end has come. It is white space, so that the readers of earlier releases accept the file.
const unendedMark = '\t'

// Extends reports whether a line begins with the text of another one. Both must have their text.
func (l *Leaf) Extends(start *Leaf) bool {
	return l.hasText() && start.hasText() && bytes.HasPrefix(l.Line, start.Line)
}

func (l *Leaf) hasText() bool { return !l.isHashed() && !l.IsErased() }

// Join returns an unended line together with its rest. It returns nil if one of them has no text, or
// if both have more than MaxLineBytes.
func (l *Leaf) Join(rest *Leaf) *Leaf {
	var cr []byte
	if l.afterCR && (len(rest.Line) > 0 || rest.afterCR) {
		cr = []byte{'\r'}
	}
	if !l.hasText() || !rest.hasText() || len(l.Line)+len(cr)+len(rest.Line) > MaxLineBytes {
		return nil
	}
	return &Leaf{Line: slices.Concat(l.Line, cr, rest.Line), Unended: rest.Unended, afterCR: rest.afterCR}
}

// appendMarked is appendLine with what a receipt file says beside the leaf.
func (l *Leaf) appendMarked(b []byte) ([]byte, chain.Hash) {
	if l.Unended {
		b = append(b, unendedMark)
	}
	if l.Unended && l.afterCR {
		b = append(b, unendedMark)
	}
	start := len(b)
	b, hash := l.appendLine(b)
	if l.again {
		b = slices.Insert(b, start+1, []byte(`"again":1,`)...)
	}
	return b, hash
}

func (l *Leaf) setAgain(field *uint64) error {
	if l.again = field != nil; l.again && *field != 1 {
		return errors.New("want again to be 1, or absent")
	}
	return nil
}

func countMarks(line []byte) (n int) {
	for n < len(line) && line[n] == unendedMark {
		n++
	}
	return n
}

// readEndOfLine takes a blank line.
func (r *BatchReader) readEndOfLine() error {
	if r.marks == 0 {
		return nil
	}
	if r.last.Unended = false; r.onLine == nil {
		return nil
	}
	return r.onLine([]byte{unendedMark})
}

// takeLeaf returns why the leaf that was read cannot follow the others, or else counts it.
func (r *BatchReader) takeLeaf() error {
	l := &r.leaf
	if l.again && !l.Extends(&r.last) && !(l.IsErased() && r.last.IsErased()) {
		return errors.New("the item repeats a line, but does not begin with its text")
	}
	if err := r.open.check(l); err != nil {
		return err
	}
	l.Unended, l.afterCR = r.marks > 0 && r.open.Format == Log, r.marks > 1
	if !r.salted && !l.IsErased() {
		r.salted, r.restarted = true, loglink.HasLostMark(l.Salt)
	}
	if l.again && !loglink.HasUnendedMark(r.last.Salt) {
		r.unmarked = repeat{line: r.number, batch: r.batches + 1}
	}
	if l.again {
		r.repeated.add(r.open.after + 1)
	} else if l.IsErased() {
		r.erased++
	}
	return nil
}

// repeat is the place of an item that repeats a line.
type repeat struct {
	line  uint64 // of the receipt file
	batch uint64 // counted from 1, or 0 if there is no such item
}

// CheckRepeats returns a *DamageError if an item without a receipt repeats a line whose salt does not say that it was
// unended. Anybody could have appended such an item, so a writer must not sign it. Verifiers do not apply this rule,
// because earlier releases did not mark their salts. Call it after the last item was read.
func (r *BatchReader) CheckRepeats() error {
	if proved := r.batches - uint64(len(r.waiting)); r.unmarked.batch <= proved {
		return nil
	}
	return &DamageError{Line: r.unmarked.line, Err: errors.New("the item repeats a line, but nothing proves that this line was unfinished when it was recorded")}
}

// NextLine is like Next, but returns each line of a log once, with its last leaf. Only the last line
// can be Unended. Use either Next or NextLine.
func (r *BatchReader) NextLine() (*Leaf, error) {
	if !r.held { // at the start, and at the end
		if _, err := r.Next(); err != nil {
			return nil, err
		}
	}
	for {
		next, err := r.Next()
		if err != nil && !errors.Is(err, io.EOF) {
			r.failure = err
		}
		if next == nil || !next.again {
			r.last.Unended = r.last.Unended && next == nil
			return &r.last, nil
		}
	}
}
