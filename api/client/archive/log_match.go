package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// matcher checks that a log begins with the lines of a receipt file, and then adds the others.
type matcher struct {
	lines                *record.LineReader
	logFile, receiptFile string

	number       uint64       // of the last line that was read
	line         *record.Leaf // that line; nil if the log has ended before it
	endsRecorded bool         // it is unended, and the receipt file has all of it
	differs      bool
}

func sameLine(a, b *record.Leaf) bool { return a.SHA256 == b.SHA256 && bytes.Equal(a.Line, b.Line) }

// visit compares the next line of the log with a recorded one. A difference matches ErrExists.
func (m *matcher) visit(recorded *record.Leaf) error {
	l, err := m.lines.Next()
	if m.number, m.line = m.number+1, l; err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("cannot read line %d of %s: %w", m.number, m.logFile, err)
	}
	same := l != nil && (recorded.IsErased() || sameLine(l, recorded))
	goesOn := l != nil && recorded.Unended && l.Extends(recorded)
	if m.endsRecorded = same && l.Unended; same || goesOn && m.number > 1 {
		return nil
	}
	if m.differs = true; goesOn {
		return existsf(m.receiptFile, "has only the start of line 1 of %s, which cannot be continued: choose another name", m.logFile)
	}
	return existsf(m.receiptFile, "%s does not have its line %d: for a new log, choose another name", m.logFile, m.number)
}

// copyRest adds what the log has after the recorded lines. An unended line needs a finished log.
func (m *matcher) copyRest(to *file, finished bool) error {
	if m.line != nil && to.last.Unended && (finished || !m.line.Unended) {
		if err := to.extend(m.line); err != nil {
			return endOfLines(err)
		}
	}
	if m.line != nil && m.line.Unended {
		return nil
	}
	return copyLines(to, m.lines.Next, finished)
}
