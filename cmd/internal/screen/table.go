package screen

import (
	"bufio"
	"encoding/json"
	"io"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

const columnGap = "  "

// Cell is a value in a table. Its text has to be printable.
type Cell struct {
	Text    string
	IsWhole bool // it is never wrapped, like a path that may have spaces
}

func (c Cell) pieces() []piece {
	isJSON := strings.IndexAny(c.Text, "{[") == 0 && json.Valid([]byte(c.Text))
	if c.IsWhole || isJSON {
		return []piece{{text: c.Text}}
	}
	return split(c.Text)
}

// Table describes rows with aligned columns, of which the last one wraps. If they cannot fit the terminal in this way, each row
// becomes a paragraph with the headings as labels. Without headings, they are labelled rows, which always stay rows.
type Table struct {
	Headings []string

	// IsAbridged lets a terminal get abbreviated hashes and addresses, and lose the optional columns that do not fit.
	// Otherwise, the table keeps everything, for values that another command needs.
	IsAbridged bool
	Optional   []string // headings, in the order in which their columns are left out
}

// Write lays out the rows for a terminal's width, or for a program if that is 0. It reads them twice, and keeps none of them.
func (t Table) Write(w io.Writer, width int, rows iter.Seq[[]Cell]) error {
	l := t.measure(width, rows)
	out := bufio.NewWriter(w) // It keeps the first error.
	if l.fit() {
		if t.Headings != nil {
			_, _ = out.WriteString(l.line(t.headingCells()))
		}
		for row := range rows {
			_, _ = out.WriteString(l.line(row))
		}
		return out.Flush()
	}
	separator := ""
	for row := range rows {
		_, _ = out.WriteString(separator + t.paragraph(row, width))
		separator = "\n"
	}
	return out.Flush()
}

func (t Table) headingCells() []Cell {
	row := make([]Cell, len(t.Headings))
	for i, heading := range t.Headings {
		row[i] = Cell{Text: heading, IsWhole: true}
	}
	return row
}

// paragraph returns the cells of a row as labelled rows. They have room for the full values.
func (t Table) paragraph(row []Cell, width int) string {
	var labelWidth int
	for _, heading := range t.Headings {
		labelWidth = max(labelWidth, cells(heading))
	}
	var text strings.Builder
	for i, c := range row {
		if c.Text != "" {
			label := strings.ToLower(t.Headings[i]) + spaces(labelWidth-cells(t.Headings[i])) + columnGap
			text.WriteString(wrapCell(label, c, width) + "\n")
		}
	}
	return text.String()
}

// layout has the columns of a table for one width.
type layout struct {
	Table
	width   int
	columns []column
}

type column struct {
	index      int // in a row
	width      int // of its widest cell
	pieceWidth int // of the widest piece in its cells, if it is the last column of a table on a terminal
}

func (t Table) measure(width int, rows iter.Seq[[]Cell]) *layout {
	l := &layout{Table: t, width: width}
	add := func(row []Cell) {
		for i, c := range row {
			if i == len(l.columns) {
				l.columns = append(l.columns, column{index: i})
			}
			c = l.shown(c)
			col := &l.columns[i]
			col.width = max(col.width, l.size(c.Text))
			if width > 0 && i == len(t.Headings)-1 {
				for _, p := range c.pieces() {
					col.pieceWidth = max(col.pieceWidth, cells(p.text))
				}
			}
		}
	}
	add(t.headingCells())
	for row := range rows {
		add(row)
	}
	return l
}

// size returns the width of a text. Programs get columns that are aligned by characters, which is how they cut a line.
func (l *layout) size(text string) int {
	if l.width == 0 {
		return utf8.RuneCountInString(text)
	}
	return cells(text)
}

func (l *layout) shown(c Cell) Cell {
	if l.width > 0 && l.IsAbridged {
		c.Text = abbrev.Shorten(c.Text)
	}
	return c
}

// fit leaves out as few optional columns as it has to, and reports whether the rows then fit. The last column is never optional.
func (l *layout) fit() bool {
	if l.width == 0 || l.Headings == nil {
		return true
	}
	for _, heading := range l.Optional {
		if !l.IsAbridged || l.hasRoom() {
			break
		}
		l.columns = slices.DeleteFunc(l.columns, func(c column) bool { return l.Headings[c.index] == heading })
	}
	return l.hasRoom()
}

// hasRoom reports whether the last column fits as it is, or can be wrapped in the room that the others leave.
func (l *layout) hasRoom() bool {
	last := len(l.columns) - 1
	room := l.width
	for _, c := range l.columns[:last] {
		room -= c.width + len(columnGap)
	}
	return room >= min(l.columns[last].width, max(l.columns[last].pieceWidth, minRoom))
}

func (l *layout) line(row []Cell) string {
	last := len(row) - 1
	var label strings.Builder
	for _, c := range l.columns {
		if c.index < last {
			text := l.shown(row[c.index]).Text
			label.WriteString(text + spaces(c.width-l.size(text)) + columnGap)
		}
	}
	if row[last].Text == "" {
		return strings.TrimRight(label.String(), " ") + "\n"
	}
	return strings.TrimRight(wrapCell(label.String(), l.shown(row[last]), l.width), " ") + "\n"
}
