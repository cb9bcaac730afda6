package batchfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Matcher checks that a log begins with the lines of a receipt file, and then adds the others.
type Matcher struct {
	Lines                *record.LineReader
	LogFile, ReceiptFile string

	Number       uint64       // of the last line that was read
	Line         *record.Leaf // that line; nil if the log has ended before it
	endsRecorded bool         // it is unended, and the receipt file has all of it
	Differs      bool
}

// SameLine reports whether two leaves have the same text.
func SameLine(a, b *record.Leaf) bool { return a.SHA256 == b.SHA256 && bytes.Equal(a.Line, b.Line) }

// Visit compares the next line of the log with a recorded one. A difference matches ErrExists.
func (m *Matcher) Visit(recorded *record.Leaf) error {
	l, err := m.Lines.Next()
	if m.Number, m.Line = m.Number+1, l; err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("cannot read line %d of %s: %w", m.Number, m.LogFile, err)
	}
	same := l != nil && (recorded.IsErased() || SameLine(l, recorded))
	isLonger := l != nil && recorded.Unended && l.Extends(recorded)
	m.endsRecorded = same && l.Unended
	if same || isLonger && mayGoOn(recorded) && m.Number > 1 {
		return nil
	}
	m.Differs = true
	switch {
	case isLonger && m.Number == 1:
		return Existsf(m.ReceiptFile, "has only the start of line 1 of %s, which cannot be continued: choose another name", m.LogFile)
	case isLonger:
		return Existsf(m.ReceiptFile, "does not prove that line %d of %s was unfinished, and that line has become longer: find out who changed it, and choose another name", m.Number, m.LogFile)
	}
	return Existsf(m.ReceiptFile, "%s does not have its line %d: for a new log, choose another name", m.LogFile, m.Number)
}

// CopyRest adds what the log has after the recorded lines. An unended line needs a finished log.
func (m *Matcher) CopyRest(to *File, finished bool) error {
	if m.Line != nil && to.Last.Unended && (finished || !m.Line.Unended) {
		if err := to.extend(m.Line); err != nil {
			return endOfLines(err)
		}
	}
	if m.Line != nil && m.Line.Unended {
		return nil
	}
	return copyLines(to, m.Lines.Next, finished)
}
