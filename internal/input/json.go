package input

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
)

// Scanner reads JSON Lines from a text as [NewReader] decodes it. It skips blank lines, and joins
// the lines of a value that was indented. It does not check the JSON.
type Scanner struct {
	lines *bufio.Scanner
	limit int
	read  uint64 // lines
	line  uint64 // on which value begins
	value []byte
	err   error
}

// NewScanner returns a Scanner for values of at most limit bytes, with the white space before them.
func NewScanner(r io.Reader, limit int) *Scanner {
	lines := bufio.NewScanner(NewReader(r))
	lines.Buffer(make([]byte, 0, min(limit, 64<<10)), limit+len("\r\n"))
	return &Scanner{lines: lines, limit: limit}
}

// Scan reads the next value, and reports whether there is one.
func (s *Scanner) Scan() bool {
	s.value = nil
	for size, depth := 0, 0; s.err == nil; {
		if s.value == nil {
			s.line = s.read + 1
		}
		more := s.lines.Scan()
		s.read++
		size += len(s.lines.Bytes())
		switch err := s.lines.Err(); {
		case size > s.limit || errors.Is(err, bufio.ErrTooLong):
			s.err = tooLarge(int64(s.limit))
			return false
		case err != nil || !more:
			s.err = err
			return err == nil && s.value != nil // the caller finds that it is cut off
		}
		size++
		line := bytes.TrimSpace(bytes.TrimPrefix(s.lines.Bytes(), []byte(mark))) // files may be joined
		if len(line) == 0 {
			continue
		}
		if s.value == nil && bytes.IndexByte([]byte("{[,:"), line[len(line)-1]) < 0 {
			s.value = line
			return true
		}
		s.value = append(append(s.value, line...), '\n')
		if depth += nesting(line); depth <= 0 {
			return true
		}
	}
	return false
}

// nesting returns how many more brackets a line opens than it closes.
func nesting(line []byte) (depth int) {
	quoted := false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		}
	}
	return depth
}

// Bytes returns the value. It is valid until the next Scan.
func (s *Scanner) Bytes() []byte { return s.value }

// Line returns the number of the line on which the value or the error begins.
func (s *Scanner) Line() uint64 { return s.line }

// Err returns why Scan has stopped before the end. It may match ErrTooLarge.
func (s *Scanner) Err() error { return s.err }

// maxDepth bounds the time that sorting takes.
const maxDepth = 8

// JSON returns a value in the layout of canonical JSON: no white space, sorted fields, and the
// shortest escapes. Numbers stay as they are.
func JSON(raw []byte) ([]byte, error) {
	for dec := jsontext.NewDecoder(bytes.NewBuffer(raw)); ; {
		if _, err := dec.ReadToken(); err != nil {
			break // Format reports it, unless it is the end
		}
		if dec.StackDepth() > maxDepth {
			return nil, fmt.Errorf("want at most %d levels of JSON", maxDepth)
		}
	}
	value := jsontext.Value(bytes.Clone(raw))
	if err := value.Format(jsontext.ReorderRawObjects(true)); err != nil {
		return nil, err
	}
	return value, nil
}
