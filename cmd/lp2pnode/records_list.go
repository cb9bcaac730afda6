package main

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/spool"
)

const (
	// heldListBytes is how much of a list stays in memory. A shorter list is printed only if it is complete.
	heldListBytes = 1 << 20
	// rowsPerPart is how many rows of a table are laid out at a time.
	rowsPerPart = 1000
)

var recordHeadings = []any{"TIME", "BLOCK", "FROM", "TRANSACTION", "STATUS", "RECORD"}

// statusColumn is the index of STATUS in recordHeadings.
const statusColumn = 4

// recordList prints the records of find, history and records in constant memory. JSON is printed as it
// arrives. The layout of a table depends on all of its rows, so those wait in a spool.
type recordList struct {
	*cli
	first *client.RecordEntry // nil while the list is empty

	text bytes.Buffer // JSON that is not printed yet

	// A row has one more cell at its end, with its status in case that the node turns out to be behind.
	rows   *spool.Lines
	widths []int // of the widest cell in each column
}

func newRecordList(c *cli) *recordList {
	return &recordList{cli: c, rows: spool.New(heldListBytes), widths: make([]int, len(recordHeadings)+1)}
}

func (l *recordList) close() { l.rows.Close() }

// add takes the next page.
func (l *recordList) add(page *client.RecordPage) error {
	add := l.addRow
	if l.json {
		add = l.addJSON
	}
	for _, r := range page.Records {
		if err := add(r); err != nil {
			return err
		}
		if l.first == nil {
			l.first = new(r)
		}
	}
	return nil
}

// jsonListStart is how printJSON begins an object that has the fields of a client.RecordPage first.
const jsonListStart = "{\n  \"records\": ["

func (l *recordList) addJSON(r client.RecordEntry) error {
	const indent = "    "
	if l.first == nil {
		l.text.WriteString(jsonListStart + "\n" + indent)
	} else {
		l.text.WriteString(",\n" + indent)
	}
	enc := newEncoder(&l.text)
	enc.SetIndent(indent, "  ")
	if err := enc.Encode(r); err != nil {
		return err
	}
	l.text.Truncate(l.text.Len() - len("\n"))
	if l.text.Len() < heldListBytes {
		return nil
	}
	_, err := l.text.WriteTo(l.out)
	return err
}

// cells returns a row as the printer would show it.
func (l *recordList) cells(values ...any) []string {
	scratch := printer{width: l.out.width, wide: l.out.wide}
	scratch.fit()
	return scratch.row(values...).table.rows[0]
}

func (l *recordList) addRow(r client.RecordEntry) error {
	cells := l.cells(timestampText(r.Timestamp), r.Height, senderText(r.From, r.Organisation), r.ID, statusText(r, false), recordText(r), statusText(r, true))
	for i, cell := range cells {
		l.widths[i] = max(l.widths[i], utf8.RuneCountInString(cell))
	}
	l.rows.Add(strings.Join(cells, "\t")) // a cell has no control characters
	return nil
}

// end prints the rest of the list. all is what holds for all pages, and answer is the whole JSON with an
// empty list of records.
func (l *recordList) end(all *client.RecordPage, answer any) error {
	l.hasResult = true
	if !l.json {
		return l.printTable(all)
	}
	var object bytes.Buffer
	if err := printJSON(&object, l.withCutOff(answer)); err != nil {
		return err
	}
	rest := object.Bytes()
	if l.first != nil {
		var ok bool
		if rest, ok = bytes.CutPrefix(rest, []byte(jsonListStart)); !ok {
			return errors.New("the JSON of the list does not begin with its records")
		}
		l.text.WriteString("\n  ")
	}
	l.text.Write(rest)
	_, err := l.text.WriteTo(l.out)
	return err
}

// printTable lays out the rows in parts. Each part has the headings and a row with the widest cells, so
// all parts get the layout of the whole.
func (l *recordList) printTable(all *client.RecordPage) error {
	if l.first == nil {
		return nil
	}
	choose := func(cells []string) []string {
		if all.Behind != "" {
			cells[statusColumn] = cells[len(recordHeadings)]
		}
		return cells[:len(recordHeadings)]
	}
	var widest []string
	for _, width := range l.widths {
		widest = append(widest, strings.Repeat("x", width))
	}
	widest = choose(widest)
	var part [][]string
	hasHeadings := false
	printPart := func() {
		scratch := printer{width: l.out.width, wide: l.out.wide}
		scratch.row(recordHeadings...).fit("BLOCK", "TRANSACTION")
		scratch.table.rows = append(append(scratch.table.rows, slices.Clone(widest)), part...)
		lines := slices.Delete(scratch.table.lines(), 1, 2)
		if hasHeadings {
			lines = lines[1:]
		}
		fmt.Fprintln(l.out, strings.Join(lines, "\n")) // flush returns the error
		hasHeadings = true
		part = nil
	}
	for row, err := range l.rows.All() {
		if err != nil {
			return err
		}
		if len(part) == rowsPerPart {
			printPart()
		}
		part = append(part, choose(strings.Split(row, "\t")))
	}
	printPart()
	return l.out.flush()
}
