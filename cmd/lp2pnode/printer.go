package main

import (
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// printer writes text and tables for people. Rows that follow each other form a table, which package screen lays
// out. After an error it writes nothing more, and flush returns that error.
type printer struct {
	stream *screen.Stream
	wide   bool            // --wide
	table  screen.Table    // of the rows
	rows   [][]screen.Cell // not written yet
	err    error
}

// newPrinter returns a printer for a stream. It takes any other writer for a file.
func newPrinter(w io.Writer) *printer {
	stream, ok := w.(*screen.Stream)
	if !ok {
		stream = screen.New(w, screen.Terminal{})
	}
	return &printer{stream: stream}
}

// isTerminal reports whether a person reads the output, and not a script or a log.
func (p *printer) isTerminal() bool { return p.stream.IsTerminal() }

// isAbridged reports whether lists may shorten or replace the values that a script would get.
func (p *printer) isAbridged() bool { return p.isTerminal() && !p.wide }

// width returns the columns that the output has to fit, or 0 if it is no terminal.
func (p *printer) width() int {
	if p.wide && p.isTerminal() {
		return math.MaxInt32
	}
	return p.stream.Terminal().Width
}

// Write implements io.Writer.
func (p *printer) Write(b []byte) (n int, err error) {
	if p.flush() == nil {
		n, p.err = p.stream.Write(b)
	}
	return n, p.err
}

// printf is like fmt.Printf, but makes the strings among args printable.
func (p *printer) printf(format string, args ...any) {
	for i, arg := range args {
		if s, ok := arg.(string); ok {
			args[i] = printable(s)
		}
	}
	fmt.Fprintf(p, format, args...)
}

// labelled prints a row at once, without waiting for the widths of later ones. Its label ends with its padding.
func (p *printer) labelled(label, text string) {
	fmt.Fprintln(p, screen.Wrap(printable(label), printable(text), p.width()))
}

// event prints a line like those of the log.
func (p *printer) event(e screen.Event) error {
	if p.flush() == nil {
		p.err = p.stream.WriteEvent(e)
	}
	return p.err
}

// headings begins a table.
func (p *printer) headings(headings ...string) *printer {
	p.table.Headings = slices.Clone(headings)
	return p
}

// abridge lets a terminal get abbreviations in this table, and lose its optional columns if necessary. It is only for commands
// with the flag --wide, which undoes that.
func (p *printer) abridge(optional ...string) {
	p.table.IsAbridged = !p.wide
	p.table.Optional = optional
}

// abridgeIfNeeded is abridge for a list whose addresses other commands need. They stay whole if each row fits one line.
func (p *printer) abridgeIfNeeded(optional ...string) {
	p.abridge(optional...)
	p.table.PrefersWhole = true
}

// whole marks a cell that has to stay on one line even if it has spaces, such as a path.
type whole string

// row adds a row to the table. Without headings, its first cell is a label.
func (p *printer) row(values ...any) { p.rows = append(p.rows, cellsOf(values...)) }

// minorRow adds a row that a terminal gets only with --wide.
func (p *printer) minorRow(values ...any) {
	if !p.isAbridged() {
		p.row(values...)
	}
}

// shortened abbreviates the hashes and addresses in a text on a terminal, unless the user has passed --wide.
func (p *printer) shortened(text string) string {
	if p.isAbridged() {
		return abbrev.Shorten(text)
	}
	return text
}

func cellsOf(values ...any) []screen.Cell {
	cells := make([]screen.Cell, len(values))
	for i, value := range values {
		_, isWhole := value.(whole)
		cells[i] = screen.Cell{Text: printable(fmt.Sprint(value)), IsWhole: isWhole}
	}
	return cells
}

// dropColumns removes the columns with these headings from the table.
func (p *printer) dropColumns(headings ...string) {
	for _, heading := range headings {
		column := slices.Index(p.table.Headings, heading)
		p.table.Headings = slices.Delete(p.table.Headings, column, column+1)
		for i, cells := range p.rows {
			p.rows[i] = slices.Delete(cells, column, column+1)
		}
	}
}

// flush writes the table, and returns the first error of all writes.
func (p *printer) flush() error {
	hasTable := p.rows != nil || p.table.Headings != nil
	if hasTable && p.err == nil {
		p.err = p.table.Write(p.stream, p.width(), slices.Values(p.rows))
	}
	p.table = screen.Table{}
	p.rows = nil
	return p.err
}
