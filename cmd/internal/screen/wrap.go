package screen

import "strings"

const (
	// minRoom is the narrowest column in which a text is wrapped.
	minRoom = 20
	// narrowIndent is where a text begins that has no room beside its label.
	narrowIndent = 4
)

// Wrap returns a label followed by a text that is wrapped to a width, with its further lines under its first word.
// If the label leaves too little room, the text begins on the next line. A width of 0 leaves everything on one line.
func Wrap(label, text string, width int) string { return wrapCell(label, Cell{Text: text}, width) }

func wrapCell(label string, c Cell, width int) string {
	if width == 0 || cells(label+c.Text) <= width {
		return label + c.Text
	}
	indent := cells(label)
	if indent > narrowIndent && width-indent < minRoom {
		return strings.TrimRight(label, " ") + "\n" + wrapCell(spaces(narrowIndent), c, width)
	}
	return label + fill(c.pieces(), indent, indent, width)
}

// WrapIndented is like Wrap, but the further lines have an indentation of their own.
func WrapIndented(label, text string, indent, width int) string {
	return label + fill(split(text), cells(label), indent, width)
}

// fill puts as many pieces on each line as fit into a width, unless that is 0. The first line has begun with some used cells.
// A piece that is too wide gets a line of its own, which is left to the terminal.
func fill(pieces []piece, used, indent, width int) string {
	var text strings.Builder
	for i, p := range pieces {
		size := cells(p.text)
		if i > 0 && width > 0 && used+len(p.gap)+size > width {
			text.WriteString("\n" + spaces(indent))
			used = indent
			p.gap = ""
		}
		text.WriteString(p.gap + p.colour.paint(p.text))
		used += len(p.gap) + size
	}
	return text.String()
}
