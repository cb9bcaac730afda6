package main

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"unicode"
	"unicode/utf8"
)

// movesCursor reports whether a character could move the cursor or reorder the text.
func movesCursor(c rune) bool { return unicode.IsControl(c) || unicode.Is(unicode.Bidi_Control, c) }

// escaper writes control characters other than line feeds and tabs as escapes of JSON, so that
// JSON keeps its meaning. It is the last defence: [printable] also keeps a name on its line.
type escaper struct {
	raw io.Writer

	mu   sync.Mutex
	rest []byte // the start of a character that the next Write completes; guarded by mu
}

// Write implements io.Writer.
func (e *escaper) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var safe bytes.Buffer
	for e.rest = append(e.rest, p...); utf8.FullRune(e.rest); {
		c, size := utf8.DecodeRune(e.rest)
		e.rest = e.rest[size:]
		if movesCursor(c) && c != '\n' && c != '\t' {
			fmt.Fprintf(&safe, `\u%04x`, c)
		} else {
			safe.WriteRune(c)
		}
	}
	if _, err := safe.WriteTo(e.raw); err != nil {
		return 0, err
	}
	return len(p), nil
}

// unescaped returns the stream below an escaper, for this program's own escape sequences.
func unescaped(w io.Writer) io.Writer {
	if e, ok := w.(*escaper); ok {
		return e.raw
	}
	return w
}
