package screen

import (
	"bufio"
	"encoding/json"
	"io"
	"iter"
	"regexp"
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

// Table describes rows with aligned columns, of which the last one wraps. A row that cannot fit the terminal in this way
// becomes a paragraph with the headings as labels. Without headings, they are labelled rows, which always stay rows.
type Table struct {
	Headings []string

	// IsAbridged lets a terminal get abbreviated hashes and addresses, and lose the optional columns that do not fit.
	// Text in quotation marks and whole cells are never abbreviated.
	IsAbridged bool
	Optional   []string // headings, in the order in which their columns are left out

	PrefersWhole bool // an abridged table keeps everything if each row fits one line anyway
	CutsLast     bool // an abridged table cuts its last column off instead of wrapping it
	IsUniform    bool // if one row has to become a paragraph, all do
}

// Write lays out the rows for a terminal's width, or for a program if that is 0. It reads them several times, and keeps none
// of them. Each of its writes ends with a whole line.
func (t Table) Write(w io.Writer, width int, rows iter.Seq[[]Cell]) error {
	if t.IsAbridged && t.PrefersWhole {
		t.IsAbridged = !t.fitsWhole(width, rows)
	}
	measured := (&layout{Table: t, width: width}).with(t.headingCells())
	allowsRows := true
	for row := range rows {
		if wider := measured.with(row); wider.fitted() != nil {
			measured = wider
		} else if t.IsUniform {
			allowsRows = false
		}
	}
	l := measured.fitted()
	out := bufio.NewWriter(w) // It keeps the first error.
	write := func(lines string) {
		if len(lines) > out.Available() {
			_ = out.Flush()
		}
		_, _ = out.WriteString(lines)
	}
	separator := ""
	isInTable := false
	for row := range rows {
		fits := allowsRows && measured.with(row).fitted() != nil
		switch {
		case !fits:
			write(separator + t.paragraph(row, width))
		case !isInTable && t.Headings != nil:
			write(separator + l.line(t.headingCells()) + l.line(row))
		default:
			write(l.line(row))
		}
		isInTable = fits
		separator = "\n"
	}
	if isEmpty := separator == ""; isEmpty && l != nil && t.Headings != nil {
		write(l.line(t.headingCells()))
	}
	return out.Flush()
}

// fitsWhole reports whether each row fits one line without any abridgement.
func (t Table) fitsWhole(width int, rows iter.Seq[[]Cell]) bool {
	t.IsAbridged = false
	l := (&layout{Table: t, width: width}).with(t.headingCells())
	for row := range rows {
		l = l.with(row)
	}
	return l.columns[len(l.columns)-1].width <= l.room()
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

// with returns a layout whose columns are wide enough for one more row.
func (l *layout) with(row []Cell) *layout {
	wider := &layout{l.Table, l.width, slices.Clone(l.columns)}
	for i, c := range row {
		if i == len(wider.columns) {
			wider.columns = append(wider.columns, column{index: i})
		}
		c = l.shown(c)
		col := &wider.columns[i]
		col.width = max(col.width, l.size(c.Text))
		if l.width > 0 && i == len(l.Headings)-1 && !l.cutsLast() {
			for _, p := range c.pieces() {
				col.pieceWidth = max(col.pieceWidth, cells(p.text))
			}
		}
	}
	return wider
}

func (l *layout) isAbridged() bool { return l.width > 0 && l.IsAbridged }

func (l *layout) cutsLast() bool { return l.isAbridged() && l.CutsLast }

// size returns the width of a text. Programs get columns that are aligned by characters, which is how they cut a line.
func (l *layout) size(text string) int {
	if l.width == 0 {
		return utf8.RuneCountInString(text)
	}
	return cells(text)
}

// quotedOrNot matches a text in quotation marks, as %q writes it, or the text between two such.
var quotedOrNot = regexp.MustCompile(`"(\\.|[^"\\])*"|[^"]+`)

func (l *layout) shown(c Cell) Cell {
	if l.isAbridged() && !c.IsWhole {
		c.Text = quotedOrNot.ReplaceAllStringFunc(c.Text, func(part string) string {
			if part[0] == '"' {
				return part
			}
			return abbrev.Shorten(part)
		})
	}
	return c
}

// fitted returns the layout without as few optional columns as it has to lose, or nil if it does not fit even then. The last
// column is never optional.
func (l *layout) fitted() *layout {
	if l.width == 0 || l.Headings == nil {
		return l
	}
	fitted := &layout{l.Table, l.width, slices.Clone(l.columns)}
	for _, heading := range l.Optional {
		if l.IsAbridged && !fitted.hasRoom() {
			fitted.columns = slices.DeleteFunc(fitted.columns, func(c column) bool { return l.Headings[c.index] == heading })
		}
	}
	if !fitted.hasRoom() {
		return nil
	}
	return fitted
}

// room returns the cells that the other columns leave for the last one.
func (l *layout) room() int {
	room := l.width
	for _, c := range l.columns[:len(l.columns)-1] {
		room -= c.width + len(columnGap)
	}
	return room
}

// hasRoom reports whether the last column fits as it is, or can be wrapped in the room that the others leave.
func (l *layout) hasRoom() bool {
	last := l.columns[len(l.columns)-1]
	return l.room() >= min(last.width, max(last.pieceWidth, minRoom))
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
	c := l.shown(row[last])
	if l.cutsLast() && cells(c.Text) > l.room() {
		c.Text = cut(c.Text, l.room()-1) + "…"
	}
	return strings.TrimRight(wrapCell(label.String(), c, l.width), " ") + "\n"
}
