package screen

import (
	"strings"
	"time"
)

// Colour is the colour of a text on a terminal. The zero value is the terminal's own.
type Colour string

// The colours have the parameters of their escape sequences as values.
const (
	Dim     Colour = "2"
	Red     Colour = "1;31"
	Green   Colour = "32"
	Yellow  Colour = "33"
	Magenta Colour = "35"
	Cyan    Colour = "36"
)

func (c Colour) paint(text string) string {
	if c == "" {
		return text
	}
	return "\x1b[" + string(c) + "m" + text + "\x1b[0m"
}

// Event is a line of a log, which wraps under its time:
//
//	12:03:07  mined block 42              0000de…0d72f9  3.1 s
type Event struct {
	At      time.Time
	Colour  Colour   // of the first column
	Columns []string // at least one
	Hints   []string // free sentences, which follow on lines of their own
}

const eventIndent = len(time.TimeOnly) + len(columnGap)

// firstColumnWidth fits all frequent messages, or on a narrow terminal only those about blocks.
func firstColumnWidth(t Terminal) int {
	if 0 < t.Width && t.Width < 100 {
		return 20
	}
	return 26
}

func (e Event) format(t Terminal) string {
	var timeColour, colour Colour
	if t.HasColours {
		timeColour = Dim
		colour = e.Colour
	}
	var pieces []piece
	gap := ""
	for i, column := range e.Columns {
		column = Printable(column)
		parts := []piece{{text: column}}
		if t.Width > 0 && eventIndent+cells(column) > t.Width && strings.TrimSpace(column) != "" {
			parts = split(column)
		}
		for j := range parts {
			parts[j].colour = colour
		}
		parts[0].gap = gap
		pieces = append(pieces, parts...)
		colour = ""
		gap = columnGap
		if i == 0 {
			gap += spaces(firstColumnWidth(t) - cells(column))
		}
	}
	line := timeColour.paint(e.At.Format(time.TimeOnly)) + columnGap + fill(pieces, eventIndent, eventIndent, t.Width) + "\n"
	for _, hint := range e.Hints {
		line += spaces(eventIndent) + Printable(hint) + "\n"
	}
	return line
}
