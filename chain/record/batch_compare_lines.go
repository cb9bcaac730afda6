package record

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/stricttext"
)

// lookAhead is how many lines after a difference are read to tell its kind.
const lookAhead = 1000

// linesOf returns the lines of a log whose first recorded line is first, or nil if that is not
// known. If only the log has the byte order mark of UTF-8, an editor has added it. If only the log
// begins as a compressed file does, it was compressed since.
func linesOf(log io.Reader, name string, first *Leaf) *LineReader {
	buffered := bufio.NewReader(log)
	isNew := func(mark string) bool {
		start, _ := buffered.Peek(len(mark)) // the next read returns the error
		return string(start) == mark && (first == nil || !bytes.HasPrefix(first.Line, start))
	}
	start, _ := buffered.Peek(packed.MarkBytes) // the next read returns the error
	if format := packed.FormatOf(name, start); format != "" && (first == nil || packed.FormatOf(name, first.Line) != format) {
		buffered = bufio.NewReader(packed.Unpack(format, buffered))
	}
	if isNew("\uFEFF") && (first == nil || !first.isHashed()) {
		return NewLineReader(input.NewReader(buffered))
	}
	return NewLineReader(buffered)
}

// orEnd turns io.EOF into a nil leaf.
func orEnd(l *Leaf, err error) (*Leaf, error) {
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	return l, err
}

// compareLog finds the first line that differs.
func (c *comparison) compareLog(r *BatchReader) error {
	var log *LineReader
	for number := uint64(1); ; number++ {
		want, err := orEnd(r.NextLine())
		if err != nil {
			return err
		}
		if log == nil {
			log = linesOf(c.Content, c.ContentName, want)
		}
		got, err := orEnd(log.Next())
		switch {
		case want == nil && (got != nil || errors.Is(err, stricttext.ErrEncoding)): // which is half a character so far
			c.log.grown, c.log.whole = true, number-1
			return nil
		case err != nil:
			return fmt.Errorf("cannot read line %d of %s: %w", number, c.ContentName, err)
		case want == nil:
			return nil
		case got != nil && want.Unended && got.Extends(want) && !got.hasContentOf(want):
			c.log.grown, c.log.whole, c.log.longer = true, number-1, number
			return nil
		case got != nil && want.IsErased():
			if len(c.erasedLines) < 10 {
				c.erasedLines = append(c.erasedLines, fmt.Sprint(number))
			}
		case got == nil || !want.hasContentOf(got):
			return c.describeLine(number, want, got, r, log)
		}
	}
}

// describeLine notes the first difference of a log, and whether the log has also grown. Lines that
// were added at that difference are no growth, and lines that are missing there hide none.
func (c *comparison) describeLine(number uint64, want, got *Leaf, r *BatchReader, log *LineReader) error {
	found := otherLine{want: want.clone(), got: got.clone()}
	recorded, err := sumsOf(want, r.NextLine)
	for err == nil {
		_, err = r.NextLine()
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	rest := &restOfLog{log: log, lines: int64(number), ended: got == nil}
	present, _ := sumsOf(got, rest.next) // which only ends
	change, added := classify(recorded, present)
	found.Difference = Difference{Change: change, Line: number}
	c.noteLine(found)
	if got != nil && rest.exceeds(int64(r.items())+int64(added)) {
		c.log.grown, c.log.whole = true, r.items()
	}
	return nil
}

// restOfLog counts the lines after a difference. A part that cannot be read ends them, because that
// must not take back the difference.
type restOfLog struct {
	log   *LineReader
	lines int64 // that were read, from the start of the log
	ended bool
}

func (r *restOfLog) next() (*Leaf, error) {
	l, err := r.log.Next()
	if err != nil {
		r.ended = true
		return nil, io.EOF
	}
	r.lines++
	return l, nil
}

// exceeds reads on until it knows whether the log has more than a number of lines.
func (r *restOfLog) exceeds(lines int64) bool {
	for !r.ended && r.lines <= lines {
		_, _ = r.next() // which notes the end
	}
	return r.lines > lines
}

func (c *comparison) noteLine(found otherLine) {
	c.differences.add(found.Difference)
	c.mismatch = found
}

// clone returns a copy that outlives the next read, or nil for nil.
func (l *Leaf) clone() *Leaf {
	if l == nil {
		return nil
	}
	copied := *l
	copied.Line = bytes.Clone(l.Line)
	return &copied
}

// sumsOf returns the hashes of a line and the next ones. That of an erased line is zero.
func sumsOf(l *Leaf, next func() (*Leaf, error)) (sums []chain.Hash, err error) {
	for ; l != nil && len(sums) < lookAhead; l, err = orEnd(next()) {
		var sum chain.Hash
		if !l.IsErased() {
			_, sum = l.sum()
		}
		sums = append(sums, sum)
	}
	return sums, err
}

// classify says what happened to the first of two lists of lines. It looks for the nearest place
// from which they agree again: for three lines, or else for one. added is how many more lines the
// second list has up to there, and may be negative.
func classify(recorded, present []chain.Hash) (_ Change, added int) {
	agree := func(i, j, lines int) bool {
		for ; lines > 0 && i < len(recorded) && j < len(present); i, j, lines = i+1, j+1, lines-1 {
			if recorded[i] != present[j] && recorded[i] != (chain.Hash{}) {
				return false
			}
		}
		return lines == 0 || i == len(recorded) && j == len(present) && i < lookAhead && j < lookAhead
	}
	for _, lines := range []int{3, 1} {
		for d := 1; d <= lookAhead; d++ {
			switch {
			case len(present) == 0 || agree(d, 0, lines) && !agree(d, d, lines):
				return Missing, -d
			case agree(0, d, lines) && !agree(d, d, lines):
				return Added, d
			case agree(d, d, lines):
				return Changed, 0
			}
		}
	}
	return Changed, 0
}

// findLine compares one line of a log with its leaf. A file that has only the text of that leaf is no
// log, as for an item of the gateway, so the number does not apply to it.
func (c *comparison) findLine(want *Leaf, number uint64) error {
	first := want
	if number > 1 {
		first = nil
	}
	content := bufio.NewReaderSize(c.Content, len(want.Line)+len("\r\n")+1)
	start, err := content.Peek(content.Size())
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("cannot read %s: %w", c.ContentName, err)
	}
	if end, has := bytes.CutPrefix(start, want.Line); has && len(want.Line) > 0 && slices.Contains([]string{"", "\n", "\r\n"}, string(end)) {
		c.onlyText = true
		return nil
	}
	log := linesOf(content, c.ContentName, first)
	for n := uint64(1); ; n++ {
		switch got, err := orEnd(log.Next()); {
		case err != nil:
			return fmt.Errorf("cannot read line %d of %s: %w", n, c.ContentName, err)
		case got == nil:
			c.noteLine(otherLine{Difference{Change: Missing, Line: number}, want, nil})
			return nil
		case n == number && !want.hasContentOf(got):
			c.noteLine(otherLine{Difference{Change: Changed, Line: number}, want, got.clone()})
			return nil
		case n == number:
			return nil
		}
	}
}
