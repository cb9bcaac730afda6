package main

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/cmd/internal/spool"
	"github.com/lp2pnode/lp2pnode/internal/jsonout"
)

// heldListBytes is how much of a list stays in memory. A shorter list is printed only if it is complete.
const heldListBytes = 1 << 20

var (
	recordHeadings         = []string{"TIME", "BLOCK", "FROM", "TRANSACTION", "STATUS", "RECORD"}
	optionalRecordHeadings = []string{"BLOCK", "TRANSACTION"}
)

// statusColumn is the index of STATUS in recordHeadings.
const statusColumn = 4

// recordList prints the records of find, history and records in constant memory. JSON is printed as it
// arrives. The layout of a table depends on all of its rows, so those wait in a spool.
type recordList struct {
	*cli
	first *client.RecordEntry // nil while the list is empty

	text bytes.Buffer // JSON that is not printed yet

	// A row has one more cell at its end, with its status in case that the node turns out to be behind.
	rows *spool.Lines
}

func newRecordList(c *cli) *recordList {
	return &recordList{cli: c, rows: spool.New(heldListBytes)}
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
	if err := jsonout.Write(&l.text, r, jsontext.WithIndentPrefix(indent), jsontext.WithIndent("  ")); err != nil {
		return err
	}
	l.text.Truncate(l.text.Len() - len("\n"))
	if l.text.Len() < heldListBytes {
		return nil
	}
	_, err := l.text.WriteTo(l.out)
	return err
}

func (l *recordList) addRow(r client.RecordEntry) error {
	var texts []string
	for _, cell := range cellsOf(timestampText(r.Timestamp), r.Height, senderText(r.From, r.Organisation), r.ID, statusText(r, false), recordText(r), statusText(r, true)) {
		texts = append(texts, cell.Text)
	}
	l.rows.Add(strings.Join(texts, "\t")) // a cell has no control characters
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

// printTable lays out the rows from the spool.
func (l *recordList) printTable(all *client.RecordPage) error {
	if err := l.out.flush(); err != nil || l.first == nil {
		return err
	}
	var readErr error
	rows := func(yield func([]screen.Cell) bool) {
		for row, err := range l.rows.All() {
			if err != nil {
				readErr = err
				return
			}
			if !yield(spooledCells(row, all.Behind != "")) {
				return
			}
		}
	}
	table := screen.Table{Headings: recordHeadings, IsAbridged: l.out.isAbridged(), Optional: optionalRecordHeadings}
	err := table.Write(l.out, l.out.width(), rows)
	return cmp.Or(err, readErr)
}

// spooledCells returns the cells of a row from the spool, with the status that applies.
func spooledCells(row string, isBehind bool) []screen.Cell {
	texts := strings.Split(row, "\t")
	if isBehind {
		texts[statusColumn] = texts[len(recordHeadings)]
	}
	cells := make([]screen.Cell, len(recordHeadings))
	for i := range cells {
		cells[i].Text = texts[i]
	}
	return cells
}
