// Package screen owns the layout of what the command prints, and is the only code that sends escape sequences.
//
// On a terminal, tables, labelled rows and the lines of a log are fitted to its width, which is counted in cells. Free sentences
// are left to the terminal, because a line feed would spoil the copy of a command in them. For the same reason, no layout
// breaks a word, a command, JSON or a [Cell] that is marked as whole. Output to a file or a pipe is aligned, but never wrapped.
//
// Free sentences and errors are not wrapped. Many of them contain a command, and a line feed would spoil its copy,
// whereas a terminal's own wrapping does not.
package screen

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"unicode/utf8"

	"golang.org/x/term"
)

// Terminal says what the device behind a stream can do. Its zero value stands for a file or a pipe.
type Terminal struct {
	Width      int // in cells
	HasColours bool
	CanRedraw  bool // a line can be erased and written again
}

// Stream is standard output or standard error. It is safe for concurrent use.
type Stream struct {
	raw      io.Writer
	terminal Terminal
	measure  func() int // asks for the width again, because a window can be resized; may be nil
	escapes  bool

	mu   sync.Mutex
	rest []byte // the start of a character that the next Write completes; guarded by mu
}

// New returns a stream to a known device. If that is no terminal, it gets the exact bytes.
func New(w io.Writer, t Terminal) *Stream {
	return &Stream{raw: w, terminal: t, escapes: t.Width > 0}
}

// Open returns a stream to w, and finds out what its terminal can do, if it has one. The variables TERM and NO_COLOR
// (no-color.org) come from getenv.
func Open(w io.Writer, getenv func(string) string) *Stream {
	fd, isTerminal := Descriptor(w)
	if !isTerminal {
		return New(w, Terminal{})
	}
	measure := func() int {
		if width, _, err := term.GetSize(fd); err == nil && width > 0 {
			return width
		}
		return 80
	}
	s := New(w, describe(measure(), getenv))
	s.measure = measure
	return s
}

// OpenForMessages is like Open, but the stream escapes control characters even in a file or a pipe, whose reader is a person.
func OpenForMessages(w io.Writer, getenv func(string) string) *Stream {
	s := Open(w, getenv)
	s.escapes = true
	return s
}

func describe(width int, getenv func(string) string) Terminal {
	name := getenv("TERM")
	if name == "dumb" {
		return Terminal{Width: width}
	}
	isKnown := name != "" || getenv("WT_SESSION") != "" // Windows Terminal sets only the second variable.
	return Terminal{Width: width, CanRedraw: true, HasColours: isKnown && getenv("NO_COLOR") == ""}
}

// Descriptor returns the file descriptor of a reader or a writer, and reports whether it is a terminal.
func Descriptor(stream any) (fd int, isTerminal bool) {
	f, ok := stream.(interface{ Fd() uintptr })
	if !ok {
		return 0, false
	}
	return int(f.Fd()), term.IsTerminal(int(f.Fd()))
}

// Terminal returns what the device behind the stream can do now.
func (s *Stream) Terminal() Terminal {
	t := s.terminal
	if s.measure != nil {
		t.Width = s.measure()
	}
	return t
}

// IsTerminal reports whether a person reads the stream, and not a script or a log.
func (s *Stream) IsTerminal() bool { return s.terminal.Width > 0 }

// CanRedraw reports whether Redraw shows anything.
func (s *Stream) CanRedraw() bool { return s.terminal.CanRedraw }

// Unescaped returns the writer below the stream, for a format that does its own quoting.
func (s *Stream) Unescaped() io.Writer { return s.raw }

// Write implements io.Writer. Control characters other than line feeds and tabs become escapes of JSON, so that JSON keeps
// its meaning. That is the last defence: [Printable] also keeps a name on its line.
func (s *Stream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.escapes {
		return s.raw.Write(p)
	}
	var safe bytes.Buffer
	for s.rest = append(s.rest, p...); utf8.FullRune(s.rest); {
		c, size := utf8.DecodeRune(s.rest)
		s.rest = s.rest[size:]
		if MovesCursor(c) && c != '\n' && c != '\t' {
			fmt.Fprintf(&safe, `\u%04x`, c)
		} else {
			safe.WriteRune(c)
		}
	}
	if _, err := safe.WriteTo(s.raw); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Redraw replaces the last line by as much of a text as fits, and leaves the cursor behind it. It does nothing where a line
// cannot be erased.
func (s *Stream) Redraw(text string) {
	if t := s.Terminal(); t.CanRedraw {
		_ = s.writeOwn("\r\x1b[K" + cut(Printable(text), t.Width-1)) // The next result reports a stream that fails.
	}
}

// WriteEvent writes the line of an event.
func (s *Stream) WriteEvent(e Event) error { return s.writeOwn(e.format(s.Terminal())) }

// writeOwn writes a text with escape sequences. The caller has made all other parts of it printable.
func (s *Stream) writeOwn(text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := io.WriteString(s.raw, text)
	return err
}
