// Package spool keeps lines of text until they are read back, in a temporary file if there are many.
package spool

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"iter"
	"os"
)

// Lines is a list of lines. It stays in memory if no temporary file can be written, as in a container
// with a read-only file system.
type Lines struct {
	limit  int
	recent bytes.Buffer // the lines after those in the file

	file       *os.File
	size       int64 // of the lines in the file
	isUnlinked bool
	hasFailed  bool // to make or write the file
}

// New returns a list that keeps about limit bytes in memory. Close it after use.
func New(limit int) *Lines { return &Lines{limit: limit} }

// Add appends a line, which must have no line feed and less than 64 KiB.
func (l *Lines) Add(line string) {
	l.recent.WriteString(line + "\n")
	if l.recent.Len() > l.limit && !l.hasFailed {
		l.hasFailed = l.spill() != nil
	}
}

func (l *Lines) spill() (err error) {
	if l.file == nil {
		if l.file, err = os.CreateTemp("", "lp2pnode-list-"); err != nil {
			return err
		}
		l.isUnlinked = os.Remove(l.file.Name()) == nil // so a kill leaves nothing behind, except on Windows
	}
	if _, err := l.file.Write(l.recent.Bytes()); err != nil {
		return err
	}
	l.size += int64(l.recent.Len())
	l.recent.Reset()
	return nil
}

// All iterates over the lines, up to the last one or an error.
func (l *Lines) All() iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		lines := bufio.NewScanner(io.MultiReader(io.NewSectionReader(l.file, 0, l.size), bytes.NewReader(l.recent.Bytes())))
		for lines.Scan() {
			if !yield(lines.Text(), nil) {
				return
			}
		}
		if err := lines.Err(); err != nil {
			yield("", fmt.Errorf("read the list back from its temporary file: %w", err))
		}
	}
}

// Close removes the temporary file, if there is one.
func (l *Lines) Close() {
	if l.file == nil {
		return
	}
	_ = l.file.Close() // nobody needs its content any more
	if !l.isUnlinked {
		_ = os.Remove(l.file.Name())
	}
}
